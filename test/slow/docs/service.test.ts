/**
 * The service of `docs/start/service.md` compiles, and its tests pass and fail as the page says.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";
import {
  blocksOf,
  compileFiles,
  makeFolder,
  type Outcome,
  runNode,
} from "../../rig/docs/examples.ts";

const test = suite("the service of the documentation");

/** Runs the page's tests after `edit` has changed each of its files. */
async function runTests(edit: (text: string) => string): Promise<Outcome> {
  const folder = makeFolder();
  const files = blocksOf("docs/start/service.md", "ts").map((text) => {
    const file = join(folder, /^\/\/ (\S+\.ts)\n/.exec(text)![1]!);
    writeFileSync(file, edit(text));
    return file;
  });
  const options = ["--noEmit", "--allowImportingTsExtensions"];
  assert.equal(await compileFiles(files, options), { status: 0, output: "" });
  const seed = "(await import('fast-check')).configureGlobal({ seed: 1 });";
  const program = `${seed} await import('./tickets.test.ts');`;
  writeFileSync(join(folder, "seeded.js"), program);
  return runNode(folder, ["seeded.js"]);
}

test("both tests pass as printed", async () => {
  const { status, output } = await runTests((text) => text);
  assert.ok(status === 0 && / pass 2$/m.test(output), output);
});

test("under snapshot isolation, only the property test fails", async () => {
  const { status, output } = await runTests((text) =>
    text.replace("{ awaitOutcome", '{ isolation: "snapshot", awaitOutcome'),
  );
  assert.ok(status === 1 && / pass 1$/m.test(output), output);
  assert.match(output, "ada has 3 tickets");
  assert.match(output, "did not see");
});

test.run();
