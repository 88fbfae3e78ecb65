import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { statSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";
import { GENERATOR } from "../../rig/protocol/descriptors.ts";

const { generate, GEN_FOLDER } = (await import(new URL("generate.mjs", GENERATOR).href)) as {
  readonly generate: (folder: string) => void;
  readonly GEN_FOLDER: string;
};
const { camelCase } = (await import(new URL("model.mjs", GENERATOR).href)) as {
  readonly camelCase: (name: string) => string;
};

const test = suite("protocol/generated");

test("generating again writes only stale modules, and removes other files", () => {
  const folder = mkdtempSync(join(tmpdir(), "rutile-protoc-"));
  const contentOf = (from: string): string[][] =>
    readdirSync(from).map((name) => [name, readFileSync(join(from, name), "utf8")]);
  try {
    generate(folder);
    for (const name of ["health.ts", "removed.ts"]) writeFileSync(join(folder, name), "stale");
    for (const name of readdirSync(folder)) utimesSync(join(folder, name), 0, 0);
    generate(folder);
    const written = readdirSync(folder).filter((name) => statSync(join(folder, name)).mtimeMs > 0);
    assert.equal(written, ["health.ts"]);
    assert.equal(contentOf(folder), contentOf(GEN_FOLDER));
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test("names of fields become camel case", () => {
  const names = ["region_error", "RecoveryInProgress", "TTL", "GC", "RawGet", "serviceModes", "ID"];
  assert.equal(names.map(camelCase), [
    "regionError",
    "recoveryInProgress",
    "ttl",
    "gc",
    "rawGet",
    "serviceModes",
    "id",
  ]);
});

test.run();
