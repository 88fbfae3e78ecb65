/** The picture and the debugger show a run in the terms of the application. */
import { setImmediate as drain } from "node:timers/promises";
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import { debuggerOf } from "../../../../sim/frontends/debug/branches.ts";
import { answer } from "../../../../sim/frontends/debug/commands.ts";
import { sessionOf } from "../../../../sim/frontends/debug/session.ts";
import { recorderOf, recordTimeline } from "../../../../sim/runs/timeline/recorder.ts";
import { develop } from "../../../../sim/runs/timeline/assemble.ts";
import { transactionsOf } from "../../../../sim/runs/timeline/transactions.ts";
import { compileScenario } from "../../../../proptest/scenarios/compile.ts";
import { codecs, defineScenario, subspace } from "../../../../proptest/index.ts";
import { commitsOf, labelsOf } from "../../../../web/picture/commits.ts";
import { suite } from "../../../harness.ts";
import { smallTimeline } from "../../../rig/web/timelines.ts";

const test = suite("an application's run");

const stock = subspace("stock", { key: ["string"], value: codecs.text });

/** Two transactions of one process overlap, and the second one conflicts. */
const SHOP = compileScenario(
  defineScenario({
    cluster: { stores: 1, members: 1 },
    duration: "100ms",
    workload: {
      clients: 1,
      async setup({ txn }) {
        const both = [await txn.begin(), await txn.begin()];
        for (const t of both) await stock.get(t, ["ring"]);
        for (const t of both) await stock.put(t, ["ring"], "sold");
        for (const t of both) await t.commit().catch(() => undefined);
      },
      operations: { nothing: () => undefined },
    },
    invariants: { wrong: () => false },
  }),
);

test("the debugger names keys as tuples, finds commits, and lists processes first", async () => {
  const debug = await debuggerOf(() => sessionOf(SHOP, "1", drain));
  const say = (line: string): Promise<string> => answer(debug, line);
  assert.match(
    await say('next ["stock","ring"]'),
    /KvGet from checker to store 1: \["stock","ring"\]/,
  );
  assert.match(
    await say("nodes"),
    /^checker +waits for KvGet of \["stock","ring"\]\nclient1 .*\nstore 1 /,
  );
  assert.match(
    await say("next commit of"),
    /\nchecker: commit of \["stock","ring"\] has succeeded/,
  );
  assert.match(await say("nodes"), /^checker .*, commit of \["stock","ring"\] has succeeded\n/);
  assert.match(
    await say("next commit of"),
    'has failed (conflict): another transaction wrote ["stock","ring"]',
  );
  assert.match(await say("nodes"), /^client1 +has no open call$/m);
  assert.not.match(await say("pending"), "wake of checker", "the commits cancelled their timers");
  assert.match(await say("prev commit of"), "has succeeded");
  await say("back");
  assert.not.match(await say("nodes"), "commit");
});

test("the picture has each commit, and one bar for each of two overlapping transactions", async () => {
  const timeline = recorderOf();
  const session = await sessionOf(SHOP, "1", drain);
  recordTimeline(session.world, timeline);
  await session.reach(Infinity);
  const picture = develop(session.world, timeline, "shop");
  assert.equal(
    commitsOf(picture).map(({ node, outcome, keys }) => [picture.nodes[node]?.name, outcome, keys]),
    [
      ["checker", "succeeded", '["stock","ring"]'],
      ["checker", "failed", '["stock","ring"]'],
    ],
  );
  const bars = transactionsOf(session.world, timeline.transactions).filter(
    ({ client }) => client === "checker",
  );
  assert.equal(
    bars.map(({ text }) => text.split(";")[0]),
    ['put ["stock","ring"]', 'put ["stock","ring"]'],
  );
});

test("the picture marks an undetermined commit, and no other line", () => {
  const timeline = smallTimeline();
  const nodes = timeline.nodes.map((one) => ({ ...one, isApplication: one.kind === "client" }));
  const lines = [
    `${nodes[3]?.name}: commit of a, b is undetermined: no answer`,
    `${nodes[3]?.name}: no answer from store 1 to KvCommit of a`,
    "store 1: commit of a has succeeded",
  ].map((text) => ({ timeUs: 5, topic: "client" as const, text }));
  assert.equal(commitsOf({ ...timeline, nodes, lines }), [
    { node: 3, timeUs: 5, outcome: "undetermined", keys: "a, b", isRelated: true },
  ]);
});

test("labels of commits never overlap, count those without one, and prefer related commits", async () => {
  const anyCommit = fc.record({
    node: fc.constant(0),
    timeUs: fc.nat(800),
    outcome: fc.constantFrom("succeeded", "failed"),
    keys: fc.string({ maxLength: 40 }),
  });
  const property = fc.property(fc.array(anyCommit), anyCommit, fc.nat(2), (others, one, rows) => {
    const related = { ...one, isRelated: true } as const;
    const labels = labelsOf([...others, related], {
      xOf: ({ timeUs }) => timeUs,
      widthOf: (text) => 6 * text.length,
      right: 800,
      rows: rows + 1,
    });
    assert.ok(labels.some(({ commit }) => commit === related));
    assert.is(
      labels.reduce((sum, label) => sum + 1 + label.others, 0),
      others.length + 1,
    );
    for (const a of labels) {
      for (const b of labels.filter((label) => label !== a && label.row === a.row))
        assert.ok(a.left + a.width <= b.left || b.left + b.width <= a.left);
    }
  });
  await fc.assert(property);
});

test.run();
