/** Explores the small spaces completely, and shows that they reveal bugs. */
import * as assert from "uvu/assert";
import { suite } from "../../../harness.ts";
import { explore, type Model, Violation } from "../../../tools/explore/search.ts";
import { SMALL } from "../../../tools/explore/spaces.ts";
import { exploreWithBug } from "../../../tools/explore/with-bug.ts";

const test = suite("explore: small spaces");

/** Two counters that count to 9, in any order. */
const counters = (forbidden: string): Model<readonly number[]> => ({
  initial: [0, 0],
  reached: new Set(),
  keyOf: String,
  check(state) {
    if (String(state) === forbidden) throw new Violation("counters", forbidden);
  },
  transitions(state, offer) {
    for (const [at, count] of state.entries())
      offer(
        () => `counter ${at}`,
        () => state.with(at, (count + 1) % 10),
      );
  },
});

test("the search visits each state once, and reports a shortest trace", () => {
  assert.equal(explore(counters("none")), { states: 100, reached: [] });
  assert.equal(explore(counters("1,2")).violation, {
    problem: "counters: 1,2",
    trace: ["counter 0", "counter 1", "counter 1"],
  });
});

const MUST_REACH: Readonly<Record<string, readonly string[]>> = {
  promotion: ["a change is undone"],
  changes: ["a learner is elected", "a peer is elected in a joint configuration"],
  "joint-learner": ["a learner is elected in a joint configuration"],
  hibernation: ["a lease rests on keepalives alone", "a peer is elected"],
  "earlier-start": ["a lease rests on keepalives alone", "a peer is elected"],
  conflicts: ["all commit", "a resolver commits"],
  reader: ["a reader pushes a commit", "a resolver meets a fallback"],
  gc: ["all commit", "GC removes a record"],
};

for (const [name, space] of Object.entries(SMALL)) {
  test(`all states of ${name} are safe, and can make progress`, () => {
    const { violation, reached } = space();
    assert.is(violation && [violation.problem, ...violation.trace].join("\n"), undefined);
    for (const situation of MUST_REACH[name] ?? [])
      assert.ok(reached.includes(situation), situation);
  });
}

for (const [bug, space, rule] of [
  ["replaced-promotion", "promotion", "progress"],
  ["R03", "changes", "progress"],
  ["R17", "slow-disk", "durability"],
  ["R23", "hibernation", "leases"],
  ["D08", "hibernation", "leases"],
  ["LS1", "earlier-start", "leases"],
  ["LS2", "earlier-start", "leases"],
  ["T07", "conflicts", "final outcomes"],
  ["T12", "conflicts", "repeated requests"],
  ["T32", "reader", "final outcomes"],
  ["T30", "gc", "commit timestamps"],
  ["collected-rollback", "gc", "final outcomes"],
] as const) {
  test(`with the bug ${bug}, ${space} violates ${rule}`, async () => {
    const { output, status } = await exploreWithBug(bug, [space]);
    assert.match(output, `${space}: violates ${rule}:`);
    assert.is(status, 1);
  });
}

test.run();
