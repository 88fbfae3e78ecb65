import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { suite } from "../../harness.ts";
import { BUGS } from "../../tools/planted/bugs.ts";
import { FOUND_BUGS } from "../../tools/planted/found.ts";
import { keptOf } from "../../tools/planted/kept.ts";
import { GROUPS, UNIT_TESTS } from "../../tools/planted/unit-tests.ts";
import { problemOf } from "../../tools/planted/plant.ts";
import { isSimulated } from "../../../cli/sim/coverage/simulated.ts";

const test = suite("planted bugs");
const root = fileURLToPath(new URL("../../../..", import.meta.url));

test("every planted bug still finds its place in the engine", () => {
  for (const { edits, id } of [...BUGS, ...FOUND_BUGS]) {
    for (const edit of edits) {
      const problem = problemOf(edit, readFileSync(join(root, edit.file), "utf8"));
      assert.is(problem, undefined, `${id}: ${problem}`);
    }
  }
});

test("every kept schedule has edits that restore its bug", () => {
  const kept = readdirSync(join(root, "scenarios/regressions")).filter((name) =>
    name.endsWith(".schedule"),
  );
  const known = [...BUGS, ...FOUND_BUGS].map(({ id }) => `${id}.schedule`);
  const withoutEdits = kept.filter((name) => !known.includes(name));
  assert.equal(withoutEdits, []);
});

test("each bug has a unit test or a schedule, which is not tied to a feature level", () => {
  for (const bug of [...BUGS, ...FOUND_BUGS]) {
    const kept = keptOf(root, bug);
    assert.is(kept === undefined, UNIT_TESTS.has(bug.id), bug.id);
    if (kept === undefined) continue;
    assert.is(kept.schedule.settings?.["featureLevel"], undefined, bug.id);
  }
});

test("each bug without a schedule has one reason, which fits its edits and its test", () => {
  const bugs = new Map([...BUGS, ...FOUND_BUGS].map((bug) => [bug.id, bug]));
  for (const { kind, reason, tests } of GROUPS) {
    assert.match(reason, /^[A-Z].{20,}\.$/);
    for (const [id, [file]] of Object.entries(tests)) {
      assert.ok(bugs.has(id), `${id} is no bug, or has two reasons`);
      const isOutside = bugs.get(id)!.edits.every((edit) => !isSimulated(edit.file));
      assert.is(isOutside, kind === "not of the engine", id);
      bugs.delete(id);
      if (kind !== "simulated") continue;
      const source = readFileSync(join(root, `test/${file}.test.ts`), "utf8");
      assert.match(source, /\b(runSeed|arbitraryScenario|explore)\(/, id);
    }
  }
});

test.run();
