import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import * as assert from "uvu/assert";
import { LATEST_LEVEL } from "../../engine/base/features.ts";
import { afterRun, suite } from "../harness.ts";
import { BUGS } from "./bugs.ts";
import { FOUND_BUGS } from "./found.ts";
import { bugCalled } from "./entries.ts";
import { candidatesOf, COMPATIBILITY, levelOf } from "./raise-level.ts";
import { keptOf, replayerOf } from "./kept.ts";
import { problemOf } from "./plant.ts";

const test = suite("planted bugs");
const root = fileURLToPath(new URL("../../..", import.meta.url));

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

test("schedules of both released levels are kept, and their candidates have the current one", () => {
  const kept = COMPATIBILITY.map((id) => keptOf(root, bugCalled(id))!);
  assert.equal(new Set(kept.map(levelOf)), new Set([1, 2]));
  for (const old of kept) {
    const candidates = candidatesOf(old, 2);
    assert.equal(new Set(candidates.map(levelOf)), new Set([LATEST_LEVEL]));
    assert.equal(candidates[0]?.schedule.strikes, old.schedule.strikes);
  }
});

/**
 * Should a check ever look at nothing, runs without violations prove nothing. One bug for each way
 * in which a cluster is judged from outside, by what it does and not by how.
 */
const CANARIES: readonly (readonly [check: string, id: string])[] = [
  ["linearizability", "R14"],
  ["durability", "S01"],
  ["whole transfers", "T21"],
  ["isolation by timestamps", "T01"],
  ["convergence", "R06"],
];

const replayer = await replayerOf(
  root,
  CANARIES.map(([, id]) => bugCalled(id)),
);
afterRun(() => replayer.end());

for (const [check, id] of CANARIES) {
  test(`a bug that violates ${check} is caught by that check`, async () => {
    const bug = bugCalled(id);
    assert.is(keptOf(root, bug)?.check, check);
    assert.is(await replayer.replay(bug), undefined, bug.name);
  });
}

test.run();
