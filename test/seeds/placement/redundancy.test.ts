/** The check before a change that lowers redundancy, with generated clusters and faults. */
import * as fc from "fast-check";
import { equal, is, match, ok } from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { NODE_LABEL } from "../../../engine/base/node-labels.ts";
import { gatherEvidence, type Probes } from "../../../client/core/redundancy.ts";
import {
  moveProblems,
  storedSize,
  storeShortages,
} from "../../../engine/placement/admin/redundancy/capacity.ts";
import { checkRedundancy } from "../../../engine/placement/admin/redundancy/check.ts";
import { rulesInForce } from "../../../engine/placement/admin/redundancy/rules.ts";
import type {
  Change,
  Decision,
  Layout,
  Objection,
} from "../../../engine/placement/admin/redundancy/types.ts";
import {
  DEFAULT_RULE,
  type Rule,
  type RuleSet,
  ruleSetOf,
} from "../../../engine/placement/policy/rules.ts";
import { DEFAULT_SETTINGS } from "../../../engine/placement/policy/settings.ts";
import { RawBatchGetResponse } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { Peer, PeerRole, Region, Store } from "../../../engine/protocol/gen/metapb.ts";
import { epochNotMatch } from "../../../engine/region/errors.ts";
import { suite } from "../../harness.ts";
import { StoredBytes, UncompressedBytes } from "../../../engine/base/sizes.ts";

const test = suite("placement/redundancy");

const { Voter, Learner, IncomingVoter, DemotingVoter } = PeerRole;
const THREE = { ...DEFAULT_RULE, count: 3 };

/** Stores and members have the numbers 1, 2, … */
interface Faults {
  readonly down?: readonly number[];
  readonly lagging?: readonly number[];
  readonly cuts?: readonly (readonly [from: number, to: number])[];
  /** What the replicas have applied, if the placement leader knows another descriptor. */
  readonly actual?: () => Region;
}

const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i + 1);
const rulesOf = (...rules: readonly Rule[]): RuleSet => ruleSetOf(rules, new Map()) as RuleSet;
const regionOf = (roles: readonly PeerRole[], confVer = 5): Region =>
  Region.make({
    id: 9,
    regionEpoch: { confVer, version: 1 },
    peers: roles.map((role, i) => Peer.make({ id: 10 + i, storeId: i + 1, role })),
  });
const storesOf = (key: string, ...values: readonly string[]): Store[] =>
  values.map((value, i) => Store.make({ id: i + 1, labels: [{ key, value }] }));
const layoutOf = (roles: readonly PeerRole[], stores = roles.length): Layout => ({
  stores: upTo(stores).map((id) => Store.make({ id })),
  rules: rulesOf(THREE),
  regions: [{ region: regionOf(roles), isReported: true }],
  members: roles.map((role, i) => ({ name: String(i + 1), isLearner: role === Learner })),
  room: new Map(),
  sizes: new Map(),
});
const votersOf = (count: number): PeerRole[] => upTo(count).map(() => Voter);

function probesOf(layout: Layout, { down = [], lagging = [], cuts = [], actual }: Faults): Probes {
  const isCut = (from: number, to: number): boolean =>
    cuts.some(([a, b]) => a === from && b === to);
  const each = (names: readonly string[], fails: (id: number) => boolean) =>
    Promise.resolve(
      new Map(names.map((name) => [name, fails(Number(name)) ? "fails" : undefined])),
    );
  const read = (
    to: number,
    isForDescriptor: boolean,
    via?: number,
  ): RawBatchGetResponse | string => {
    if (down.includes(to) || (via !== undefined && isCut(via, to))) return "no answer";
    if (!isForDescriptor) return lagging.includes(to) && !via ? "late" : RawBatchGetResponse.make();
    const regionError = epochNotMatch([actual?.() ?? layout.regions[0]!.region]);
    return RawBatchGetResponse.make({ regionError });
  };
  return {
    clusterId: () => Promise.resolve(1n),
    store: (id) =>
      Promise.resolve({
        isServing: !down.includes(id),
        problem: down.includes(id) ? "is down" : undefined,
      }),
    read: (to, { context }, via) =>
      Promise.resolve(read(to, context?.regionEpoch?.confVer === 0, via)),
    members: (names) => each(names, (id) => down.includes(id) || lagging.includes(id)),
    memberLinks: (from, to) => each(to, (id) => isCut(Number(from), id)),
  };
}

const decide = async (change: Change, layout: Layout, faults: Faults = {}): Promise<Decision> =>
  checkRedundancy(change, layout, await gatherEvidence(change, layout, probesOf(layout, faults)));
const objections = async (...question: Parameters<typeof decide>): Promise<readonly Objection[]> =>
  (await decide(...question)).objections;
const textOf = async (...question: Parameters<typeof objections>): Promise<string> =>
  (await objections(...question)).map(({ text }) => text).join();

/** Tries every subset of the nodes that are well. */
function hasQuorum(
  voterSets: readonly (readonly number[])[],
  without: number,
  faults: Required<Omit<Faults, "actual">>,
): boolean {
  const well = upTo(7).filter((id) => ![without, ...faults.down, ...faults.lagging].includes(id));
  return upTo(2 ** well.length).some((bits) => {
    const some = well.filter((_, i) => (bits >> i) % 2 === 1);
    return (
      voterSets.every(
        (voters) => 2 * voters.filter((id) => some.includes(id)).length > voters.length,
      ) && !faults.cuts.some(([a, b]) => a !== b && some.includes(a) && some.includes(b))
    );
  });
}

const node = fc.integer({ min: 1, max: 7 });
const anyFaults = fc.record({
  down: fc.array(node, { maxLength: 2 }),
  lagging: fc.array(node, { maxLength: 1 }),
  cuts: fc.array(fc.tuple(node, node), { maxLength: 8 }),
});
const STOP: Change = { type: "stop", stores: [1], members: [] };
const REMOVE: Change = { type: "remove_stores", stores: [1], isLost: false };

test("a node or replica may go exactly if a connected majority remains", async () => {
  await fc.assert(
    fc.property(node, anyFaults, async (count, faults) => {
      const [layout, all] = [layoutOf(votersOf(count)), upTo(count)];
      const approves = async (change: Change): Promise<boolean> =>
        (await objections(change, layout, faults)).length === 0;
      is(await approves(STOP), hasQuorum([all], 1, faults));
      is(await approves({ ...STOP, stores: [], members: ["1"] }), hasQuorum([all], 1, faults));
      const isDown = faults.down.includes(1);
      is(await approves({ ...REMOVE, isLost: true }), isDown && hasQuorum([all], 1, faults));
      const remains = hasQuorum([all.slice(1)], 1, faults);
      is(await approves({ type: "move_replicas", region: 9, removed: [1], added: [] }), remains);
      const removal = await decide({ type: "remove_member", member: "1" }, layout, faults);
      is(removal.objections.length === 0, remains);
      if (isDown || faults.lagging.includes(1)) is(removal.losses.length, 0);
      else ok(removal.losses.length > 0 || (count >= 4 && count % 2 === 0), "fewer may fail");
    }),
    { numRuns: 300 },
  );
});

test("a move names its loss if fewer working voters remain than the rules ask for", async () => {
  const lossOf = async (voters: number, move: object, faults?: Faults): Promise<string> => {
    const change: Change = { type: "move_replicas", region: 9, removed: [1], added: [], ...move };
    return (await decide(change, layoutOf(votersOf(voters), 4), faults)).losses.join();
  };
  match(await lossOf(3, {}), "keep 2 of its 3");
  match(await lossOf(3, { removed: "all", added: [4] }), "keep 1 of its 3");
  is(await lossOf(3, { added: [4] }), "");
  is(await lossOf(4, {}), "");
  is(await lossOf(3, {}, { down: [1] }), "");
});

test("a joint configuration needs one connected majority of the old and the new voters", async () => {
  const roles = fc.array(fc.constantFrom(Voter, Voter, IncomingVoter, DemotingVoter), {
    minLength: 2,
    maxLength: 6,
  });
  await fc.assert(
    fc.property(roles, anyFaults, async (others, faults) => {
      const all = [Voter, ...others];
      const sets = [IncomingVoter, DemotingVoter].map((out) =>
        upTo(all.length).filter((id) => all[id - 1] !== out),
      );
      is((await objections(STOP, layoutOf(all), faults)).length === 0, hasQuorum(sets, 1, faults));
    }),
  );
});

test("only stores that are down are given as the cause, which leads to unsafe recovery", async () => {
  await fc.assert(
    fc.property(anyFaults, fc.boolean(), async (faults, isMoving) => {
      let confVer = 5;
      const actual = (): Region => regionOf(votersOf(3), isMoving ? ++confVer : confVer);
      const found = await objections(REMOVE, layoutOf(votersOf(3), 4), { ...faults, actual });
      const isLost = upTo(3).filter((id) => faults.down.includes(id)).length >= 2;
      is(
        found.some(({ cause }) => cause === "stores_down"),
        isLost,
      );
      const serving = upTo(4).filter((id) => !faults.down.includes(id));
      if (faults.cuts.some(([a, b]) => a !== b && serving.includes(a) && serving.includes(b)))
        ok(found.some(({ cause }) => cause === "unreachable"));
    }),
  );
});

test("outdated or missing knowledge of regions is no permission", async () => {
  const layout = layoutOf(votersOf(3));
  is(await textOf(STOP, layout, { actual: () => regionOf(votersOf(3), 6) }), "");
  match(await textOf(STOP, layout, { actual: () => regionOf(votersOf(2), 6) }), "1 of 2 voters");
  match(await textOf(STOP, layout, { actual: () => regionOf(votersOf(3), 4) }), "is changing");
  const regions = [{ region: { ...regionOf(votersOf(3)), endKey: Key("m") }, isReported: true }];
  match(await textOf(STOP, { ...layout, regions }), "does not know the regions of all keys");
});

test("a learner does not count, and one that may be promoted needs a majority without it", async () => {
  match(
    await textOf(STOP, layoutOf([Voter, Voter, Learner])),
    "1 of 2 voters (with fewer than three, every stop is an outage)",
  );
  const growing = layoutOf([Learner, Voter]);
  match(await textOf(STOP, growing), "1 of 2 voters");
  const rules = rulesOf(DEFAULT_RULE, { ...DEFAULT_RULE, id: "copy", role: "learner" });
  is(await textOf(STOP, { ...growing, rules }), "");
});

test("rules name their loss of voters, and need stores unless they are settings", async () => {
  const key = fc.constantFrom("", "b", "d").map(Key);
  const rule = fc.record({
    count: fc.integer({ min: 1, max: 3 }),
    startKey: key,
    role: fc.constantFrom("voter", "follower", "learner"),
  });
  const anyRules = fc.tuple(fc.integer({ min: 1, max: 5 }), fc.array(rule, { maxLength: 2 }));
  const setOf = ([count, more]: typeof anyRules extends fc.Arbitrary<infer T>
    ? T
    : never): RuleSet => {
    const stored = rulesOf(
      DEFAULT_RULE,
      ...more.map((one, i) => ({ ...DEFAULT_RULE, ...one, id: `r${i}` })),
    );
    return rulesInForce(stored, { ...DEFAULT_SETTINGS, "max-replicas": count }) as RuleSet;
  };
  const countAt = ({ rules }: RuleSet, at: string, roles: RegExp): number =>
    rules.reduce(
      (sum, one) => sum + (one.startKey <= at && roles.test(one.role) ? one.count : 0),
      0,
    );
  await fc.assert(
    fc.property(anyRules.map(setOf), anyRules.map(setOf), node, async (before, rules, count) => {
      const layout = { ...layoutOf([Voter], count), rules: before };
      const change = { type: "set_rules", rules, stores: layout.stores } as const;
      const decision = await decide(change, layout);
      const ofSetting = await decide({ ...change, isSetting: true }, layout);
      is(ofSetting.objections.length, 0);
      is(ofSetting.warnings.length, decision.objections.length);
      const keeps = ["a", "c", "e"].every(
        (at) =>
          countAt(rules, at, /voter|follower/) >=
          Math.min(count, countAt(before, at, /voter|follower/)),
      );
      const fits = ["a", "c", "e"].every((at) => countAt(rules, at, /./) <= count);
      const fitsAsWell = ["a", "c", "e"].every(
        (at) => countAt(rules, at, /./) <= Math.max(count, countAt(before, at, /./)),
      );
      ok(decision.objections.length === 0 ? fitsAsWell : !fits);
      is(decision.losses.length === 0, keeps);
    }),
    { numRuns: 300 },
  );
});

test("fewer voters are approved exactly if any choice of them has a quorum", async () => {
  const layout = { ...layoutOf(votersOf(7)), rules: rulesOf({ ...THREE, count: 7 }) };
  for (const count of upTo(6)) {
    const rules = rulesOf({ ...THREE, count });
    for (const down of [0, 1, 2, 3].map(upTo)) {
      const faults = { down, lagging: [], cuts: [] };
      const text = await textOf(
        { type: "set_rules", rules, stores: layout.stores },
        layout,
        faults,
      );
      is(text === "", hasQuorum([upTo(count)], 0, faults));
    }
  }
});

test("rules that move voters need the links between stores, and other rules do not", async () => {
  const layout = layoutOf(votersOf(3), 4);
  const textFor = (rule: Rule): Promise<string> =>
    textOf({ type: "set_rules", rules: rulesOf(rule), stores: layout.stores }, layout, {
      cuts: [[2, 4]],
    });
  match(await textFor({ ...THREE, count: 4 }), "store 2 does not reach store 4");
  is(await textFor({ ...THREE, locationLabels: ["zone"] }), "");
});

test("the remaining stores must differ in node and isolation level, and have space", () => {
  const isolated = { ...THREE, locationLabels: ["zone"], isolationLevel: "zone" };
  match(storeShortages([THREE], storesOf(NODE_LABEL, "a", "a", "b"))[0]!.text, "3 matching nodes");
  match(
    storeShortages([isolated], storesOf("zone", "a", "a", "b"))[0]!.text,
    "3 matching values of zone",
  );
  const [from, ...rest] = storesOf("zone", "a", "b", "c", "a");
  const moves = [{ region: regionOf(votersOf(3)), from: from!, bytes: StoredBytes(100) }];
  const problems = (room: number): string[] =>
    moveProblems(
      moves,
      rulesOf(isolated),
      rest,
      new Map<number, StoredBytes>().set(2, StoredBytes(1000)).set(4, StoredBytes(room)),
    );
  equal(problems(100), []);
  match(problems(99).join(), "lack space for 1 replica");
});

test("a store's replicas need what it uses, and no more than their size without compression", async () => {
  const size = fc.integer({ min: 1, max: 2 ** 30 });
  const stores = fc.property(fc.array(size, { minLength: 1 }), size, (sizes, used) => {
    const all = UncompressedBytes(sizes.reduce((sum, one) => sum + one, 0));
    const needed = (reported: StoredBytes | undefined): number =>
      sizes.reduce((sum, one) => sum + storedSize(UncompressedBytes(one), all, reported), 0);
    const rounding = Math.min(all, used) - needed(StoredBytes(used));
    const isSafeWithoutReport = needed(undefined) === all && needed(StoredBytes(0)) === all;
    return rounding >= 0 && rounding <= sizes.length && isSafeWithoutReport;
  });
  await fc.assert(stores);
});

test.run();
