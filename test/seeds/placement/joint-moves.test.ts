/** A region that survives the loss of any zone before and after a change also does so during it. */
import * as fc from "fast-check";
import * as assert from "uvu/assert";
import type { RegionInfo } from "../../../engine/placement/catalog/registry.ts";
import { DEFAULT_RULE, type RuleSet, ruleSetOf } from "../../../engine/placement/policy/rules.ts";
import { dispatch } from "../../../engine/placement/schedule/dispatch.ts";
import {
  finishOperator,
  startOperator,
} from "../../../engine/placement/schedule/operators/controller.ts";
import { arrangementOf, stepsTo } from "../../../engine/placement/schedule/operators/operator.ts";
import {
  initialScheduling,
  type ScheduleContext,
} from "../../../engine/placement/schedule/state.ts";
import { suite } from "../../harness.ts";
import {
  carriedOut,
  contextOf,
  nextStep,
  planOf,
  type StoreShape,
  stepOf,
} from "../../rig/placement/checker-kit.ts";
import { learner, reportOf, voter } from "../../rig/placement/region-kit.ts";

const test = suite("placement/joint moves");

const STORES = Array.from({ length: 12 }, (_, i) => i + 1);
const UNLIMITED = { "default-add-peer-limit": 1e6, "default-remove-peer-limit": 1e6 };

const survives = (voters: readonly number[]): boolean =>
  [0, 1, 2].every((zone) => 2 * voters.filter((id) => id % 3 === zone).length < voters.length);

const anyCount = fc.constantFrom(3, 5);
const anyVoters = anyCount
  .chain((count) => fc.shuffledSubarray(STORES, { minLength: count, maxLength: count }))
  .filter(survives);

const shapes = (offline: readonly number[]): readonly StoreShape[] =>
  STORES.map((id) => ({
    location: [`z${id % 3}`, `h${id}`],
    health: offline.includes(id) ? "offline" : "up",
  }));

/**
 * Carries out all orders, and returns the last voters. PD loses its operator at the steps `lost`.
 */
function votersAtRest(
  context: ScheduleContext,
  first: RegionInfo,
  lost: readonly number[],
): readonly number[] {
  for (let info = first, i = 0; ; i++) {
    const { voters, learners } = arrangementOf(info);
    assert.ok(i < 60, "the steps end");
    assert.ok(survives(voters), `one zone has half of the voters ${voters.join()}`);
    if (lost.includes(i)) finishOperator(context, info.region.id, "cancel");
    const step = stepOf(
      info,
      dispatch(context, info, () => 100 + i),
    );
    if (step === undefined) {
      assert.equal(learners, []);
      return voters;
    }
    info = carriedOut(info, step, 100 + i);
  }
}

test("during removals of stores and changes of max-replicas, with any learners left over", async () => {
  const property = fc.property(
    anyVoters,
    anyCount,
    fc.subarray(STORES.slice(0, 6)),
    fc.subarray(STORES, { maxLength: 2 }),
    fc.array(fc.nat(12)),
    (voters, count, offline, others, lost) => {
      const learners = others.filter((id) => !voters.includes(id));
      const peers = [
        ...voters.map((id) => voter(id, id)),
        ...learners.map((id) => learner(id, id)),
      ];
      const context = contextOf(shapes(offline), count, UNLIMITED);
      const last = votersAtRest(context, reportOf({ id: 1, peers }), lost);
      assert.is(last.length, count);
      assert.not(last.some((id) => offline.includes(id)));
    },
  );
  await fc.assert(property, { numRuns: 500 });
});

test("during a move to any other voters and leader", async () => {
  const property = fc.property(anyVoters, anyVoters, (before, voters) => {
    const info = reportOf({ id: 1, peers: before.map((id) => voter(id, id)) });
    const context = contextOf(shapes([]), voters.length, { "replica-schedule-limit": 0 });
    const steps = stepsTo(info, { voters, learners: [] }, voters[0]!);
    fc.pre(steps.length > 0);
    startOperator(context, info, { description: "move", kind: "admin", priority: "urgent", steps });
    assert.equal(new Set(votersAtRest(context, info, [])), new Set(voters));
  });
  await fc.assert(property, { numRuns: 300 });
});

const TWO_IN_B: readonly StoreShape[] = ["a", "b", "b", "c"].map((zone) => ({ location: [zone] }));

test("a learner that may not be removed repairs the region, though another store is better isolated", () => {
  const info = reportOf({ id: 1, peers: [voter(10, 1), voter(11, 2), learner(12, 3)] });
  assert.is(nextStep(info, TWO_IN_B, 3)?.type, "remove");
  assert.is(nextStep(info, TWO_IN_B, 3, { "enable-remove-extra-replica": false })?.type, "promote");
});

test("a new voter replaces all voters on its node", () => {
  const info = reportOf({
    id: 1,
    peers: [voter(10, 1), voter(11, 2), voter(12, 3), learner(13, 4)],
  });
  const removed: StoreShape = { node: "b", health: "offline" };
  const step = nextStep(info, [{ node: "a" }, removed, removed, { node: "b" }], 3);
  assert.equal(step, { type: "joint", voters: [1, 4] });
});

test("a better isolated learner replaces a pending follower rather than a live one", () => {
  const info = reportOf({
    id: 1,
    peers: [voter(10, 1), voter(11, 2), voter(12, 3), learner(13, 4)],
  });
  const step = nextStep({ ...info, pendingPeers: [voter(12, 3)] }, TWO_IN_B, 3);
  assert.equal(step, { type: "joint", voters: [1, 2, 4] });
});

test("if extra replicas are kept, a replaced voter stays as a learner", async () => {
  const settings = { ...UNLIMITED, "enable-remove-extra-replica": false };
  const property = fc.property(anyVoters, fc.subarray(STORES.slice(0, 6)), (before, offline) => {
    const context = contextOf(shapes(offline), before.length, settings);
    let info = reportOf({ id: 1, peers: before.map((id) => voter(id, id)) });
    for (let i = 0; ; i++) {
      assert.ok(i < 60, "the steps end");
      const order = dispatch(context, info, () => 100 + i);
      if (order === undefined) break;
      const step = stepOf(info, order)!;
      assert.is.not(step.type, "remove");
      info = carriedOut(info, step, 100 + i);
    }
    const { voters } = arrangementOf(info);
    assert.is(voters.length, before.length);
    assert.not(voters.some((id) => offline.includes(id)));
  });
  await fc.assert(property);
});

test("only its own setting stops the replacement of a voter on a removed store", () => {
  const stores: StoreShape[] = [{ health: "offline" }, { health: "down" }, {}, {}];
  const down = voter(11, 2);
  const alone = reportOf({ id: 1, peers: [voter(10, 1)] });
  const besideDown = {
    ...reportOf({ id: 1, peers: [voter(10, 1), down, voter(12, 3)] }),
    pendingPeers: [down],
  };
  for (const info of [alone, besideDown]) {
    const settings = { "enable-make-up-replica": false, "enable-remove-down-replica": false };
    const plan = planOf(contextOf(stores, 3, settings), info);
    assert.is(plan?.description, "replace-rule-offline-peer");
  }
  assert.is(nextStep(alone, stores, 3, { "enable-replace-offline-replica": false }), undefined);
});

test("a removal waits while the next quorum would need a pending voter", () => {
  const info = reportOf({ id: 1, peers: [voter(10, 1), voter(11, 2), voter(12, 3)] });
  const context = contextOf([{}, {}, {}], 2);
  const steps = [{ type: "remove", store: 3 }] as const;
  startOperator(context, info, { description: "remove", kind: "admin", priority: "urgent", steps });
  assert.is(
    dispatch(context, { ...info, pendingPeers: [voter(11, 2)] }, () => 100),
    undefined,
  );
  assert.is(
    stepOf(
      info,
      dispatch(context, info, () => 100),
    )?.type,
    "remove",
  );
});

test("a leader is not demoted for a remaining voter to which it cannot hand over", () => {
  const info = reportOf({ id: 1, peers: [voter(10, 1), voter(11, 2), voter(12, 3)] });
  const context = contextOf([{}, {}, { health: "disconnected" }], 1);
  const steps = [{ type: "change_roles", voters: [3], learners: [1, 2] }] as const;
  startOperator(context, info, { description: "shrink", kind: "replica", priority: "high", steps });
  const order = dispatch(context, info, () => 100);
  assert.equal(stepOf(info, order), { type: "joint", voters: [1] });
});

test("a leader that leaves waits for the new voter's snapshot only in a scheduler's move", () => {
  const peers = [voter(10, 1), voter(11, 2), voter(12, 3), learner(13, 4)];
  const info = { ...reportOf({ id: 1, peers }), pendingPeers: [learner(13, 4)] };
  const steps = stepsTo(info, { voters: [2, 3, 4], learners: [] }, 4);
  for (const kind of ["admin", "replica", "region"] as const) {
    const context = contextOf([{}, {}, {}, {}], 3);
    startOperator(context, info, { description: "move", kind, priority: "high", steps });
    assert.is(
      stepOf(
        info,
        dispatch(context, info, () => 100),
      )?.type,
      kind === "region" ? undefined : "transfer_leader",
    );
  }
});

test("a voter makes room for a rule's learner, unless the voters would lose isolation", () => {
  const constraints = [{ key: "zone", op: "in", values: ["c"] }] as const;
  const copy = { ...DEFAULT_RULE, id: "copy", role: "learner", count: 1, constraints } as const;
  const rules = ruleSetOf([DEFAULT_RULE, copy], new Map()) as RuleSet;
  const result = (spare: StoreShape, settings = {}, isInterrupted = false): object => {
    const stores = [...["a", "b", "c"].map((zone) => ({ location: [zone] })), spare];
    const base = contextOf(stores, 3, { ...UNLIMITED, ...settings });
    const context = {
      ...base,
      catalog: { ...base.catalog, policy: { ...base.catalog.policy, rules } },
    };
    let info = reportOf({ id: 1, peers: [voter(10, 1), voter(11, 2), voter(12, 3)] });
    for (let i = 0; ; i++) {
      assert.ok(i < 10, "the steps end");
      if (isInterrupted) context.scheduling = initialScheduling();
      const order = dispatch(context, info, () => 100 + i);
      if (order === undefined) return arrangementOf(info);
      info = carriedOut(info, stepOf(info, order)!, 100 + i);
      assert.is(arrangementOf(info).voters.length, 3);
    }
  };
  for (const isInterrupted of [false, true])
    assert.equal(result({ location: ["d"] }, {}, isInterrupted), {
      voters: [1, 2, 4],
      learners: [3],
    });
  const unchanged = { voters: [1, 2, 3], learners: [] };
  assert.equal(result({ location: ["a"] }), unchanged);
  assert.equal(result({ location: ["d"], isFull: true }), unchanged);
  assert.equal(result({ location: ["d"] }, { "enable-make-up-replica": false }), unchanged);
});

test("the learners of rules come to rest, within the voters' isolation level", () => {
  const result = (zones: string, isolationLevel: string, ...wanted: string[][]): object => {
    const copies = wanted.map((values, i) => {
      const constraints = [{ key: "zone", op: "in", values }] as const;
      return { ...DEFAULT_RULE, id: `copy${i}`, role: "learner", count: 1, constraints } as const;
    });
    const voters = {
      ...DEFAULT_RULE,
      id: "voters",
      count: 3,
      locationLabels: ["zone"],
      isolationLevel,
    };
    const rules = ruleSetOf([voters, ...copies], new Map()) as RuleSet;
    const stores = zones.split(" ").map((zone, i): StoreShape => ({
      location: [zone.split("/")[0]!],
      node: zone.split("/")[1] ?? "",
      size: 100 * i,
      health: zone === "down" ? zone : "up",
    }));
    const base = contextOf(stores, 3, UNLIMITED);
    const catalog = { ...base.catalog, policy: { ...base.catalog.policy, rules } };
    const context = { ...base, catalog };
    let info = reportOf({ id: 1, peers: [voter(10, 1), voter(11, 2), voter(12, 3)] });
    for (let i = 0; ; i++) {
      assert.ok(i < 20, "the steps end");
      const order = dispatch(context, info, () => 100 + i);
      if (order === undefined) return arrangementOf(info);
      info = carriedOut(info, stepOf(info, order)!, 100 + i);
    }
  };
  for (const level of ["", "zone"])
    assert.equal(result("a b c a d", level, ["a"], ["c"]), { voters: [1, 2, 5], learners: [3, 4] });
  // Two voters share a node, so the fit gives one of them the place of a learner.
  assert.equal(result("a/n a/n b b", "zone", ["a", "b"], ["a"]), {
    voters: [1, 2, 3],
    learners: [4],
  });
  assert.equal(result("a b down a", "zone", ["a"]), { voters: [1, 2, 3], learners: [4] });
  assert.equal(result("a b c a", "zone", ["a"], ["c"]), { voters: [1, 2, 3], learners: [4] });
});

test("a store that accepts no leaders leads during a move only if no other voter can", () => {
  const peers = [voter(10, 1), voter(11, 2), voter(12, 3), learner(13, 4)];
  const info = reportOf({ id: 1, peers });
  const steps = stepsTo(info, { voters: [2, 3, 4], learners: [] }, 4);
  for (const isFull of [false, true]) {
    const context = contextOf([{}, { isFull: true }, { isFull }, {}], 3);
    startOperator(context, info, { description: "move", kind: "admin", priority: "high", steps });
    const order = dispatch(context, info, () => 100);
    assert.equal(order, { type: "transfer_leader", peer: peers[isFull ? 1 : 2] });
  }
});

test("an ordered change whose next quorum has failed since gives way to the repair", () => {
  const info = reportOf({ id: 1, peers: [voter(10, 1), voter(11, 2), voter(12, 3)] });
  const steps = [{ type: "change_roles", voters: [1, 2], learners: [3] }] as const;
  const after = (shape: StoreShape, pendingPeers = [voter(11, 2)]): unknown => {
    const context = contextOf([{}, {}, {}, {}], 3);
    startOperator(context, info, { description: "move", kind: "admin", priority: "high", steps });
    dispatch(context, info, () => 100);
    const later = { ...contextOf([{}, shape, {}, {}], 3), scheduling: context.scheduling };
    return stepOf(
      info,
      dispatch(later, { ...info, pendingPeers }, () => 100),
    )?.type;
  };
  assert.is(after({ health: "offline" }), "add_learner");
  assert.is(after({ health: "down" }), "add_learner");
  assert.is(after({ health: "offline" }, []), "joint");
  assert.is(after({}), "joint");
});

test.run();
