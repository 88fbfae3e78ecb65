import * as assert from "uvu/assert";
import { Model } from "../../rig/placement/model.ts";
import { nodeLabels } from "../../../engine/base/node-labels.ts";
import { DEFAULT_RULE } from "../../../engine/placement/policy/rules.ts";
import { PeerRole } from "../../../engine/protocol/gen/metapb.ts";
import { suite } from "../../harness.ts";

const test = suite("placement/nodes with several stores");

/** The first store has no labels, as before its node's restart with more stores. */
function addStore(model: Model, node: number, index: number): void {
  const labels = nodeLabels(`host${node}:${20_001 + node}`, index).map(({ key, value }) => [
    key,
    value,
  ]);
  model.addStore(model.stores.length === 0 ? {} : Object.fromEntries(labels), `host${node}`);
}

/** Store n is on node `(n - 1) % nodes`. Fails as soon as a region has two voters on a node. */
function modelOf(
  nodes: number,
  stores: number,
  regions: number,
  storesOf: readonly number[],
): Model {
  const model = new Model({ storeDownMs: 25_000 });
  for (let i = 0; i < stores; i++) addStore(model, i % nodes, Math.floor(i / nodes));
  model.createRegions(
    regions,
    () => 1,
    () => storesOf,
  );
  const tick = model.member.tick.bind(model.member);
  const isIsolated = (voters: readonly number[]): boolean =>
    new Set(voters.map((store) => store % nodes)).size === voters.length;
  if (isIsolated(storesOf))
    model.member.tick = () => {
      for (const voters of votersOf(model)) assert.ok(isIsolated(voters), voters.join(" "));
      tick();
    };
  return model;
}

const votersOf = (model: Model): number[][] =>
  model.regions.map(({ region }) =>
    region.peers
      .filter(({ role }) => role === PeerRole.Voter)
      .map(({ storeId }) => storeId)
      .sort((a, b) => a - b),
  );

const settle = (model: Model): number => model.settle(10_000, 180_000);
/** Regions of a cluster of three nodes whose voters differ in their index. */
const mixed = (model: Model): number =>
  votersOf(model).filter((voters) => new Set(voters.map((id) => Math.ceil(id / 3))).size > 1)
    .length;

test("regions spread over all stores, each on stores of one index", () => {
  const model = modelOf(3, 12, 24, [1, 2, 3]);
  settle(model);
  assert.equal(model.loads().peers, Array(12).fill(6));
  assert.equal(model.loads().leaders, Array(12).fill(2));
  assert.is(mixed(model), 0);
  assert.is(model.counts.added, 54);
});

test("a region that starts on different indexes gets one", () => {
  const model = modelOf(3, 9, 1, [1, 5, 9]);
  settle(model);
  assert.is(mixed(model), 0);
});

test("the replicas of a lost node are not replaced on the other nodes", () => {
  const model = modelOf(3, 6, 4, [1, 2, 3]);
  settle(model);
  const before = votersOf(model);
  for (const id of [3, 6]) model.stores[id - 1]!.alive = false;
  model.run(60_000);
  assert.equal(votersOf(model), before);
});

for (const rules of [1, 2]) {
  test(`a lost store is replaced on its node and gets its regions back, under ${rules} rules`, () => {
    const model = modelOf(3, 6, 8, [1, 2, 3]);
    if (rules === 2) {
      model.member.change({ type: "set_settings", settings: { "max-replicas": 2 } });
      const rule = { ...DEFAULT_RULE, id: "third", count: 1 };
      model.member.change({ type: "edit_rules", edits: [{ type: "set_rule", rule }] });
    }
    settle(model);
    model.stores[5]!.alive = false;
    model.run(60_000);
    assert.equal(model.loads().peers, [4, 4, 8, 4, 4, 0]);
    model.stores[5]!.alive = true;
    settle(model);
    assert.equal(model.loads().peers, [4, 4, 4, 4, 4, 4]);
    assert.is(mixed(model), 0);
  });
}

test("one node balances its stores, although its regions lack replicas", () => {
  const model = modelOf(1, 4, 8, [1]);
  settle(model);
  assert.equal(model.loads().leaders, [2, 2, 2, 2]);
  assert.equal(model.loads().peers, [2, 2, 2, 2]);
});

test("voters that already share a node are separated", () => {
  const model = modelOf(3, 6, 1, [1, 2, 4]);
  settle(model);
  assert.equal(
    votersOf(model)[0]!
      .map((store) => store % 3)
      .sort((a, b) => a - b),
    [0, 1, 2],
  );
});

test("scattering keeps voters on different nodes and on one index", () => {
  const model = modelOf(3, 9, 9, [1, 2, 3]);
  for (const { region } of model.regions)
    model.member.order({
      type: "add_operator",
      region: region.id,
      request: { type: "scatter-region", group: "" },
    });
  settle(model);
  assert.equal(model.loads().peers, Array(9).fill(3));
  assert.is(mixed(model), 0);
});

test("an administrator can move a voter within its node, but not beside another", () => {
  const model = modelOf(3, 6, 1, [1, 2, 3]);
  model.member.change({ type: "set_scheduler", name: "balance-region-scheduler", enabled: false });
  const region = model.regions[0]!.region.id;
  const move = (from: number, to: number): string =>
    model.member.order({
      type: "add_operator",
      region,
      request: { type: "transfer-peer", from, to },
    });
  assert.match(move(2, 4), /stores 4 and 1 share a node/);
  assert.is(move(1, 4), "");
  settle(model);
  assert.equal(votersOf(model), [[2, 3, 4]]);
});

test("a region moves although the stores of all its voters are removed at once", () => {
  const model = modelOf(3, 6, 3, [1, 2, 3]);
  for (const store of [1, 2, 3])
    model.member.order({ type: "set_store_state", store, state: "offline" });
  model.settle(10_000, 180_000);
  assert.equal(model.loads().peers, [0, 0, 0, 3, 3, 3]);
});

test("a slow disk loses the leaders of all stores of its node, unless two nodes are slow", () => {
  const model = modelOf(3, 6, 12, [1, 2, 3]);
  const leadersOfFirstNode = (slow: readonly number[]): number => {
    for (const [i, store] of model.stores.entries())
      store.stats = () => ({ slowScore: slow.includes(i + 1) ? 100 : 1 });
    settle(model);
    const { leaders } = model.loads();
    return leaders[0]! + leaders[3]!;
  };
  assert.equal(
    [[], [1, 4], [], [4], [1, 2]].map((slow) => leadersOfFirstNode(slow) > 0),
    [true, false, true, false, true],
  );
});

test.run();
