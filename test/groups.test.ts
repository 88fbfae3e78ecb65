import { existsSync } from "node:fs";
import * as assert from "uvu/assert";
import { readCpuTimes } from "./cpu-times.ts";
import { groupOf, isReleaseOnly, LONG, PATHS, RELEASE_ONLY, TIMEOUT_SECONDS } from "./groups.ts";
import { suite } from "./harness.ts";

const test = suite("test groups");

const isMissing = (path: string): boolean =>
  !existsSync(
    new URL(`../../test/${path}${path.endsWith("/") ? "" : ".test.ts"}`, import.meta.url),
  );

test("each listed path exists, and is in one group", () => {
  const paths = Object.values(PATHS).flat();
  assert.equal(paths.filter(isMissing), []);
  assert.is(new Set(paths).size, paths.length);
});

test("npm test has Hermitage, the storage models, the crash tests and a backup's round trip", () => {
  const models = ["storage/model", "storage/tree/model"];
  const crashes = ["storage/crash", "storage/tree/crash", "store/crash"];
  for (const name of ["client/hermitage", ...models, ...crashes, "backup/round-trip"])
    assert.equal([isMissing(name), groupOf(name)], [false, "quick"], name);
});

test("a file's own entry overrides its folder's, and matches no longer name", () => {
  assert.equal(["web/live", "web/lively", "other"].map(groupOf), ["browser", "slow", "quick"]);
});

test("CI keeps the quick group, real clusters and the data of old releases", () => {
  assert.equal(
    RELEASE_ONLY.filter((path) => isMissing(path) || groupOf(path) === "quick"),
    [],
  );
  for (const name of ["cluster/partitions", "cluster/upgrade", "upgrade/directories"])
    assert.equal([isMissing(name), isReleaseOnly(name)], [false, false], name);
});

test("no quick or medium file has a recorded CPU time above a tenth of its timeout", () => {
  const quick = Object.entries(readCpuTimes()).filter(([name]) =>
    ["quick", "medium"].includes(groupOf(name)),
  );
  assert.equal(
    quick.filter(([, seconds]) => seconds > TIMEOUT_SECONDS.quick / 10),
    [],
  );
});

test("the long series exist, and are in the one group that the check batches runs", () => {
  assert.equal(
    LONG.filter((path) => isMissing(path) || groupOf(path) !== "seeds"),
    [],
  );
});

test.run();
