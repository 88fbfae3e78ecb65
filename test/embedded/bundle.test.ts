/** The package inside an application's bundle. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "esbuild";
import * as assert from "uvu/assert";
import { runNode } from "../docs/examples.ts";
import { ROOT } from "../docs/pages.ts";
import { suite } from "../harness.ts";
import { scratch } from "./databases.ts";

const test = suite("embedded: bundles");

/** Writes until a compaction has removed a table. */
const PROGRAM = `
import { randomBytes } from "node:crypto";
import { readdirSync } from "node:fs";
import { codecs, subspace } from "rutile/client";
import { open } from "rutile/embedded";

const blobs = subspace("blobs", { key: ["integer"], value: codecs.bytes });
const tables = () => readdirSync("data/store").filter((name) => name.startsWith("table-"));
open("data", { memoryBytes: 16 << 20 }).then(async ({ client, close }) => {
  for (let i = 0, before = []; before.every((name) => tables().includes(name)); i++) {
    before = tables();
    await blobs.put(client, [i % 2], randomBytes(400_000));
  }
  console.log((await blobs.get(client, [0])).length);
  await close();
});
`;

for (const format of ["esm", "cjs"] as const) {
  test(`a bundle in the format ${format} runs both libraries, and compacts`, async () => {
    const folder = scratch();
    const outfile = join(folder, format === "esm" ? "app.mjs" : "app.cjs");
    const stdin = { contents: PROGRAM, resolveDir: ROOT };
    await build({ stdin, outfile, format, bundle: true, platform: "node", logLevel: "error" });
    writeFileSync(join(folder, "job-worker.js"), 'throw new Error("a file of the application");');
    assert.equal(await runNode(folder, [outfile]), { status: 0, output: "400000" });
  });
}

test("rutile/embedded loads few chunks, and neither the coprocessor nor the codecs of RPCs", () => {
  const read = (file: string): string =>
    readFileSync(join(ROOT, "dist/runtime/bundle", file), "utf8");
  const chunks = [...new Set(read("embedded.js").match(/chunk-\w+\.js/g))];
  assert.ok(chunks.length <= 16, `${chunks.length} chunks`);
  const code = chunks.map(read).join("");
  assert.match(code, /^function readRegion\(/m);
  assert.equal(code.match(/^\/\/ engine\/coprocessor\/.*|^function readPrewriteRequest\(/gm), null);
});

test.run();
