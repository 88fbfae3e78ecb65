import { existsSync } from "node:fs";
import * as assert from "uvu/assert";
import { groupOf, isReleaseOnly, TIMEOUT_SECONDS } from "../../groups.ts";
import { suite } from "../../harness.ts";
import { readCpuTimes } from "../../rig/runner/cpu-times.ts";

const test = suite("test groups");

const exists = (name: string): boolean =>
  existsSync(new URL(`../../../../test/${name}.test.ts`, import.meta.url));

test("a file's first folder is its group, also below release/", () => {
  const names = ["slow/web/a", "release/browser/a", "cluster/release/a"];
  assert.equal(names.map(groupOf), ["slow", "browser", "cluster"]);
  assert.equal(names.map(isReleaseOnly), [false, true, false]);
});

test("a file outside the groups' folders is an error", () => {
  for (const name of ["other", "rig/quick/a", "release/a"])
    assert.throws(() => groupOf(name), /lies in none of the groups' folders/);
});

test("npm test has Hermitage, the storage models, the crash tests and a backup's round trip", () => {
  const models = ["storage/model", "storage/tree/model"];
  const crashes = ["storage/crash", "storage/tree/crash", "store/crash"];
  for (const name of ["client/hermitage", ...models, ...crashes, "backup/round-trip"])
    assert.ok(exists(`quick/${name}`), name);
});

test("CI keeps the quick group, real clusters and the data of old releases", () => {
  assert.not.ok(existsSync(new URL("../../../../test/release/quick", import.meta.url)));
  for (const name of ["cluster/partitions", "cluster/upgrade", "slow/upgrade/directories"])
    assert.ok(exists(name), name);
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

test("every recorded CPU time belongs to a test file", () => {
  assert.equal(
    Object.keys(readCpuTimes()).filter((name) => !exists(name)),
    [],
  );
});

test.run();
