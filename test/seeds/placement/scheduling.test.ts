import * as assert from "uvu/assert";
import { borderAt, Model } from "../../rig/placement/model.ts";
import { Key } from "../../../engine/base/bytes.ts";
import * as idMap from "../../../engine/base/id-map.ts";
import { createWire } from "../../../engine/base/wire.ts";
import { TICK_MS } from "../../../engine/placement/config.ts";
import { policyTuple, readPolicy } from "../../../engine/placement/policy/codec.ts";
import {
  bundleEdits,
  DEFAULT_RULE,
  type Rule,
  type RuleRole,
} from "../../../engine/placement/policy/rules.ts";
import { PeerRole } from "../../../engine/protocol/gen/metapb.ts";
import {
  lastAdminOperator,
  lastOperator,
} from "../../../engine/placement/schedule/operators/controller.ts";
import {
  PeerStat,
  ScatterRegionRequest,
  type SplitAndScatterRegionsResponse,
} from "../../../engine/protocol/gen/pdpb.ts";
import { suite } from "../../harness.ts";
import { modelOf } from "../../rig/placement/zoned-model.ts";

const test = suite("placement/scheduling");

const settle = (model: Model): number => model.settle(10_000, 180_000);
const ruleIn = (zone: number, role: RuleRole): Rule => ({
  ...DEFAULT_RULE,
  group: "table",
  id: role,
  role,
  startKey: borderAt(5),
  constraints: [{ key: "zone", op: "in", values: [String(zone)] }],
});

test("3 to 5 to 3 stores end even with the fewest moves, and then nothing moves", () => {
  const model = modelOf(5, 70);
  settle(model);
  assert.equal(model.loads().peers, [42, 42, 42, 42, 42]);
  assert.equal(model.loads().leaders, [14, 14, 14, 14, 14]);
  assert.is(model.counts.added, 84);
  assert.is(settle(model), 0);
  for (const store of [1, 2])
    model.member.order({ type: "set_store_state", store, state: "offline" });
  settle(model);
  assert.equal(model.loads().peers, [0, 0, 70, 70, 70]);
  assert.is(model.counts.added, 168);
});

test("leaders are balanced also when ticks come only every 750 ms", () => {
  const model = modelOf(3, 6);
  const { member } = model;
  const tick = member.tick.bind(member);
  member.tick = () => (member.nowMs % 750 === 0 ? tick() : void (member.nowMs += TICK_MS));
  settle(model);
  assert.equal(model.loads().leaders, [2, 2, 2]);
});

test("a move goes on when the peer that is to leave wins an election", () => {
  const model = modelOf(4, 1, 500);
  const region = model.regions[0]!;
  model.member.order({
    type: "add_operator",
    region: region.region.id,
    request: { type: "transfer-peer", from: 2, to: 4 },
  });
  model.run(3500);
  region.leader = region.region.peers[1]!;
  settle(model);
  assert.equal(model.loads().peers, [1, 0, 1, 1]);
});

test("a silent store is logged as Disconnected and Down, and repaired within the store limit", () => {
  const model = modelOf(3, 20, 100);
  const states: unknown[] = [];
  model.member.onLog = ({ message, fields }) =>
    message === "store state changed" && states.push(fields["to"]);
  model.stores[2]!.alive = false;
  model.run(26_000);
  assert.equal(states, ["Disconnected", "Down"]);
  model.addStore();
  model.run(40_000);
  assert.ok(model.counts.added >= 9 && model.counts.added <= 11, `${model.counts.added} in 40 s`);
});

test("replicas follow capacity and weight", () => {
  const model = modelOf(6, 24);
  model.stores[4]!.stats = () => ({ capacity: 2 ** 43, available: 2 ** 43 });
  model.member.change({ type: "set_store_weight", store: 6, leader: 1, region: 2 });
  settle(model);
  assert.equal(model.loads().peers, [9, 9, 9, 9, 18, 18]);
});

test("full stores give their only region to new stores that accept replicas", () => {
  const model = modelOf(6, 1);
  const leave = (old: number, added: number): number[] => {
    for (const [i, store] of model.stores.entries())
      store.stats = () => ({ capacity: 100 << 20, available: (i < 3 ? old : added) << 20 });
    model.settle(20_000, 180_000);
    return [...model.loads().peers];
  };
  assert.equal(leave(40, 25), [1, 1, 1, 0, 0, 0]);
  assert.equal(leave(40, 10), [1, 1, 1, 0, 0, 0]);
  assert.equal(leave(0, 10), [1, 1, 1, 0, 0, 0]);
  assert.equal(leave(0, 25), [0, 0, 0, 1, 1, 1]);
});

test("stores on one host do not share a region where another host is available", () => {
  const model = new Model();
  for (const host of ["a", "a", "b", "c"]) model.addStore({}, host);
  model.createRegions(
    8,
    () => 1,
    () => [1, 2, 3],
  );
  settle(model);
  assert.equal(model.loads().peers, [4, 4, 8, 8]);
});

test("a repair avoids a full store, and isolation improves once that store has space", () => {
  const model = modelOf(6, 1);
  const settleWith = (available: number): number[] => {
    model.stores[5]!.stats = () => ({ capacity: 100, available });
    settle(model);
    return model.loads().peers;
  };
  model.member.change(
    { type: "set_settings", settings: { "location-labels": ["zone"] } },
    { type: "set_scheduler", name: "balance-region-scheduler", enabled: false },
  );
  settleWith(0);
  model.member.order({ type: "set_store_state", store: 3, state: "offline" });
  assert.equal(settleWith(0), [1, 1, 0, 1, 0, 0]);
  assert.equal(settleWith(10), [1, 1, 0, 1, 0, 0]);
  assert.is(settleWith(50)[5], 1);
});

test("an empty store that takes no leaders does not stop the balancing of single replicas", () => {
  const model = new Model({ maxReplicas: 1 });
  for (let i = 0; i < 4; i++) model.addStore();
  model.member.change(
    { type: "evict_leader", store: 2, evict: true },
    { type: "evict_leader", store: 3, evict: true },
  );
  model.createRegions(
    12,
    () => 1,
    (i) => [i === 0 ? 4 : 1],
  );
  settle(model);
  assert.equal(model.loads().peers, [6, 0, 0, 6]);
});

test("a leader's replica moves although both followers are evicted", () => {
  const model = new Model();
  for (const zone of ["a", "b", "c", "a"]) model.addStore({ zone });
  model.member.change(
    { type: "set_settings", settings: { "location-labels": ["zone"] } },
    { type: "evict_leader", store: 2, evict: true },
    { type: "evict_leader", store: 3, evict: true },
  );
  model.createRegions(
    12,
    () => 96,
    () => [1, 2, 3],
  );
  settle(model);
  assert.equal(model.loads().peers, [6, 12, 12, 6]);
  assert.equal(model.loads().leaders, [6, 0, 0, 6]);
});

test("an evicted store and a slow one lose their leaders, and get them back", () => {
  const model = modelOf(3, 9);
  model.member.change({ type: "evict_leader", store: 1, evict: true });
  model.stores[1]!.stats = () => ({ slowScore: 100 });
  settle(model);
  assert.equal(model.loads().leaders, [0, 0, 9]);
  model.member.change({ type: "evict_leader", store: 1, evict: false });
  // The cluster is overloaded: no store is to blame.
  model.stores[2]!.stats = () => ({ slowScore: 40 });
  settle(model);
  assert.equal(model.loads().leaders, [3, 3, 3]);
});

test("a store with a full disk is given no leaders", () => {
  const model = modelOf(3, 8);
  model.stores[2]!.stats = () => ({ available: 0 });
  model.run(4000);
  model.member.change({ type: "evict_leader", store: 1, evict: true });
  const before = model.loads().leaders[2]!;
  settle(model);
  assert.equal(model.loads().leaders, [0, 8 - before, before]);
});

test("an eviction tries another target after a transfer has timed out", () => {
  for (const unreachable of [1, 2]) {
    const model = modelOf(3, 1);
    // The model ignores transfers to a dead store, as a leader does to one that it cannot reach.
    model.storeOf = ({ storeId }) => ({
      ...model.stores[storeId - 1]!,
      alive: storeId !== unreachable + 1,
    });
    model.member.change({ type: "evict_leader", store: 1, evict: true });
    model.run(25_000);
    assert.is(model.loads().leaders[3 - unreachable], 1);
  }
});

test("balancing pauses while most stores are overloaded, but an eviction does not", () => {
  const model = modelOf(4, 12);
  for (const store of model.stores) store.stats = () => ({ isBusy: true });
  model.run(4000);
  settle(model);
  const { leaders, peers } = model.loads();
  assert.ok(leaders[0]! > 3 && peers[3]! < 9, JSON.stringify(model.loads()));
  model.member.change({ type: "evict_leader", store: 1, evict: true });
  settle(model);
  assert.is(model.loads().leaders[0], 0);
  model.member.change({ type: "evict_leader", store: 1, evict: false });
  for (const store of model.stores) store.stats = () => ({});
  settle(model);
  assert.equal(model.loads(), { ...model.loads(), leaders: [3, 3, 3, 3], peers: [9, 9, 9, 9] });
});

test("idle stores take replicas and leaders while all the others are overloaded", () => {
  for (const utilizationPercent of [90, 5]) {
    const model = modelOf(3, 12);
    settle(model);
    for (const store of model.stores) store.stats = () => ({ isBusy: true });
    model.run(4000);
    for (let i = 0; i < 3; i++) model.addStore({ zone: String(i) });
    for (const store of model.stores.slice(3)) store.stats = () => ({ utilizationPercent });
    settle(model);
    const { peers, leaders } = model.loads();
    assert.equal(peers.slice(3), utilizationPercent === 5 ? [6, 6, 6] : [0, 0, 0]);
    assert.is(leaders.slice(3).includes(0), utilizationPercent !== 5);
  }
});

test("a store that waits for 1 GiB of snapshots gets no further replica", () => {
  const model = modelOf(4, 24, 1000);
  model.member.order({ type: "set_store_state", store: 1, state: "offline" });
  let most = 0;
  for (let ms = 0; ms < 120_000; ms += 500) {
    model.run(500);
    const activity = idMap.get(model.member.context.scheduling.activity, 4);
    most = Math.max(most, activity?.snapshotSize ?? 0);
  }
  assert.is(most, 2000);
});

test("hot regions of one store are spread, and stay so", () => {
  const model = modelOf(3, 9);
  settle(model);
  const hot = model.regions.filter(({ leader }) => leader.storeId === 1);
  for (const store of model.stores) {
    store.stats = () => ({
      interval: { startTimestamp: 0, endTimestamp: 3 },
      peerStats: hot
        .filter(({ leader }) => leader.storeId === store.id)
        .map(({ region }) => PeerStat.make({ regionId: region.id, readBytes: 1e7 })),
    });
  }
  model.settle(20_000, 60_000);
  assert.is(new Set(hot.map(({ leader }) => leader.storeId)).size, 3);
  assert.equal(model.loads().leaders, [3, 3, 3]);
});

test("SplitAndScatterRegions answers after the splits, and spreads the new regions", () => {
  const model = modelOf(6, 1);
  const { member } = model;
  member.change({ type: "set_settings", settings: { "halt-scheduling": true } });
  const splitKeys = Array.from({ length: 12 }, (_, i) => borderAt(i + 1));
  const replies: SplitAndScatterRegionsResponse[] = [];
  member.send(
    "SplitAndScatterRegions",
    { header: member.header, splitKeys, group: "", retryLimit: 0 },
    (reply) => replies.push(reply),
  );
  settle(model);
  assert.is(replies[0]?.regionsId.length, 12);
  assert.is(replies[0]?.scatterFinishedPercentage, 100);
  assert.equal(model.loads().peers, [7, 7, 7, 6, 6, 6]);
});

test("a scatter succeeds where the stores are too few for all replicas", () => {
  const model = modelOf(3, 2);
  const { member } = model;
  member.change({ type: "set_settings", settings: { "max-replicas": 5 } });
  const regionId = model.regions[0]!.region.id;
  member.send("ScatterRegion", ScatterRegionRequest.make({ header: member.header, regionId }));
  settle(model);
  assert.is(lastOperator(member.context, regionId)?.status, "success");
});

test("the outcome of an administrator's operator outlasts those of the schedulers", () => {
  const model = modelOf(4, 1);
  const { member } = model;
  const region = model.regions[0]!.region.id;
  settle(model);
  const request = { type: "transfer-peer", from: 3, to: 4 } as const;
  member.order({ type: "add_operator", region, request });
  assert.is(lastAdminOperator(member.context, region)?.status, "running");
  member.order({ type: "cancel_operator", region });
  for (const store of [1, 2]) {
    member.change({ type: "evict_leader", store, evict: true });
    settle(model);
  }
  const last = lastOperator(member.context, region)!;
  assert.equal([last.plan.kind === "admin", last.status], [false, "success"]);
  const ordered = lastAdminOperator(member.context, region)!;
  assert.equal([ordered.plan.description, ordered.status], ["admin-transfer-peer", "cancel"]);
});

test("a bundle splits off its range and places each role; an empty one restores the default", () => {
  const model = modelOf(6, 1);
  const post = (rules: readonly Rule[]): void => {
    model.member.change({
      type: "edit_rules",
      edits: bundleEdits({ id: "table", index: 40, override: true, rules }),
    });
    settle(model);
  };
  post([ruleIn(2, "leader"), { ...ruleIn(1, "follower"), count: 2 }, ruleIn(0, "learner")]);
  const table = model.regions.find(({ region }) => region.startKey === borderAt(5))!;
  const zones = (role: PeerRole): number[] =>
    table.region.peers
      .filter((peer) => peer.role === role)
      .map(({ storeId }) => (storeId - 1) % 3)
      .sort((a, b) => a - b);
  assert.equal([zones(PeerRole.Voter), zones(PeerRole.Learner)], [[1, 1, 2], [0]]);
  assert.is(model.storeOf(table.leader).labels["zone"], "2");
  const wire = createWire();
  const { policy } = model.member.state.catalog;
  const decoded = wire.decodeWith(wire.encode(policyTuple(policy)), readPolicy);
  assert.equal(decoded.ok && decoded.value.rules.rules, policy.rules.rules);
  post([]);
  assert.equal([zones(PeerRole.Voter).length, zones(PeerRole.Learner)], [3, []]);
});

test("an isolation level leaves a replica missing rather than put two in a zone", () => {
  const model = modelOf(5, 1);
  model.member.change({
    type: "set_settings",
    settings: { "location-labels": ["zone"], "isolation-level": "zone" },
  });
  model.member.order({ type: "set_store_state", store: 3, state: "offline" });
  assert.is(settle(model), 0);
  model.member.change({ type: "set_settings", settings: { "isolation-level": "" } });
  settle(model);
  assert.is(model.loads().peers[2], 0);
});

test("schedule=deny stops balancing until its TTL ends", () => {
  const model = modelOf(3, 6);
  const labels = [{ key: "schedule", value: "deny", ttlMs: 12_000, startMs: 0 }];
  model.member.change({
    type: "edit_label_rules",
    set: [{ id: "import", index: 0, labels, ranges: [DEFAULT_RULE] }],
    remove: [],
  });
  assert.is(settle(model), 0);
  settle(model);
  assert.equal(model.loads().leaders, [2, 2, 2]);
  assert.equal(model.member.state.catalog.policy.labels.rules, []);
});

test("a bad rule is refused with its cause, and changes nothing", () => {
  const { member } = modelOf(3, 1);
  const { policy } = member.state.catalog;
  for (const [rule, cause] of [
    [ruleIn(7, "voter"), "can not match any store"],
    [{ ...DEFAULT_RULE, role: "learner" }, "at least one leader or voter"],
    [{ ...DEFAULT_RULE, startKey: borderAt(1) }, "no rule"],
    [{ ...DEFAULT_RULE, startKey: Key("a") }, "encoded"],
    [{ ...DEFAULT_RULE, index: Number.NaN }, "not a number"],
  ] as const) {
    assert.match(
      member.order({
        type: "change_policy",
        changes: [{ type: "edit_rules", edits: [{ type: "set_rule", rule }] }],
      }),
      cause,
    );
    assert.is(member.state.catalog.policy, policy);
  }
});

test.run();
