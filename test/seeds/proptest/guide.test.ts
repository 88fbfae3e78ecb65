/** The worked example of `docs/simulate/testing.md` does what is told there. */
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import * as fc from "fast-check";
import { blocksOf, promisedBy, runNode } from "../../rig/docs/examples.ts";
import { suite } from "../../harness.ts";
import { neverOversold } from "../../rig/proptest/guide/oversell.ts";
import { detailsOf } from "../../rig/proptest/run-details.ts";

const test = suite("simulation/guide");

const [checkout, fixed] = ["./checkout.js", "./fixed.js"];
const root = fileURLToPath(new URL("../../../../", import.meta.url));
const read = (path: string): string => readFileSync(`${root}${path}`, "utf8");

test("the programs in docs/simulate/testing.md are those of the guide", () => {
  const blocks = [...read("docs/simulate/testing.md").matchAll(/^```ts\n([\s\S]*?)^```$/gm)];
  const text = blocks.map(([, block]) => block).join("");
  for (const name of ["checkout", "fixed", "oversell"]) {
    const program = read(`test/rig/proptest/guide/${name}.ts`).replace(/^\/\*\*.*\*\/\n/, "");
    assert.ok(text.includes(program), name);
  }
});

test("rings are sold that are not there, and what shows it shows it again", async () => {
  const found = await detailsOf(neverOversold(checkout), { seed: 2, numRuns: 200 });
  assert.ok(found.failed);
  const general = (text: string): string =>
    text
      .replaceAll(/\([^()]*:\d+\)/g, "()")
      .replaceAll(/ *\d+/g, "#")
      .trim();
  const report = String(found.errorInstance);
  const shown = /^SimulationError: [^`]*/m.exec(read("docs/simulate/testing.md"))![0];
  // Several faults can show the bug.
  for (const part of shown.split(/[\n…]/).filter((line) => !line.includes(" fault ")))
    assert.ok(general(report).includes(general(part)), `${part} is not in ${report}`);
  const { counterexample, counterexamplePath } = found;
  const path = counterexamplePath ?? "";
  const again = await detailsOf(neverOversold(checkout), { seed: 2, path, endOnFailure: true });
  assert.equal(again.counterexample, counterexample);
});

test("the corrected service sells nothing twice", async () => {
  await fc.assert(neverOversold(fixed), { numRuns: 20 });
});

test("the programs in JavaScript pass", async () => {
  const programs = ["testing", "coverage", "faults", "rules"]
    .flatMap((page) => blocksOf(`docs/simulate/${page}.md`, "js"))
    .map((text) => text.replace("./app.js", "./test/rig/proptest/guide/app.js"));
  assert.is(programs.length, 5);
  const seeded = '(await import("fast-check")).configureGlobal({ seed: 1, numRuns: 40 });';
  for (const program of programs.map((text) => seeded + text)) {
    const { status, output } = await runNode(root, ["--input-type=module", "--eval", program]);
    assert.is(status, 0, output);
    for (const line of promisedBy(program)) assert.ok(output.split("\n").includes(line), output);
  }
});

test.run();
