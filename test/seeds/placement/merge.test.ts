import * as assert from "uvu/assert";
import { Member } from "../../rig/placement/member.ts";
import type { Key } from "../../../engine/base/bytes.ts";
import { LATEST_LEVEL } from "../../../engine/base/features.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import { runningOperators } from "../../../engine/placement/admin/queries.ts";
import { buildTag } from "../../../engine/base/features.ts";
import { DEFAULT_RULE } from "../../../engine/placement/policy/rules.ts";
import { lastAdminOperator } from "../../../engine/placement/schedule/operators/controller.ts";
import type { Settings } from "../../../engine/placement/policy/settings.ts";
import { Peer, PeerRole, Region, Store } from "../../../engine/protocol/gen/metapb.ts";
import * as pdpb from "../../../engine/protocol/gen/pdpb.ts";
import { TOP_BORDER_BYTES } from "../../../engine/region/borders.ts";
import { encodeMemcomparable } from "../../../engine/base/memcomparable.ts";
import { suite } from "../../harness.ts";

const test = suite("placement: merge checker");

const MIB = 2 ** 20;
const STORES = [1, 2, 3, 4];
const BORDERS = ["", encodeKey("g" as Key), encodeKey("p" as Key), ""] as Key[];

/** Regions 10, 20 and 30 in key order, with these sizes in MiB. Stores split at 384 MiB. */
class Fixture extends Member {
  readonly regions: Region[];

  constructor(
    sizes: readonly number[],
    settings: Partial<Settings> = {},
    borders: Key[] = BORDERS,
  ) {
    super({ schedulers: [], schedule: { "split-merge-interval": 3000, ...settings } });
    this.regions = [10, 20, 30].map((id, i) =>
      Region.make({
        id,
        startKey: borders[i]!,
        endKey: borders[i + 1]!,
        regionEpoch: { confVer: 5, version: 5 },
        peers: [1, 2, 3].map((storeId) => Peer.make({ id: id + storeId, storeId })),
      }),
    );
    const { header } = this;
    const stores = STORES.map((id) =>
      Store.make({ id, address: `host${id}:1`, version: "8.5.0", gitHash: buildTag(LATEST_LEVEL) }),
    );
    const region = Region.make({
      id: 10,
      regionEpoch: { confVer: 1, version: 1 },
      peers: [Peer.make({ id: 11, storeId: 1 })],
    });
    this.send("Bootstrap", pdpb.BootstrapRequest.make({ header, store: stores[0], region }));
    this.flush();
    for (const store of stores) this.send("PutStore", pdpb.PutStoreRequest.make({ header, store }));
    this.flush();
    this.run(1000);
    for (const [i, size] of sizes.entries()) this.report(this.regions[i]!, size);
  }

  /** Returns the id of the region to merge into, if that is ordered. */
  report(region: Region, size: number): number | undefined {
    let target: number | undefined;
    const request = pdpb.RegionHeartbeatRequest.make({
      header: this.header,
      region,
      leader: region.peers[0],
      term: 6,
      approximateSize: size * MIB,
      approximateKeys: Math.floor(size),
    });
    this.send("RegionHeartbeat", request, ({ merge }) => (target = merge?.target?.id));
    this.flush();
    return target;
  }

  /** Returns the running operators afterwards, as `region+partner`. */
  run(ms: number, load: Partial<pdpb.StoreStats> = {}): string {
    for (const storeId of STORES) {
      const stats = pdpb.StoreStats.make({
        storeId,
        regionMaxSize: 384 * MIB,
        regionMaxKeys: 1e6,
        ...load,
      });
      this.send("StoreHeartbeat", pdpb.StoreHeartbeatRequest.make({ header: this.header, stats }));
    }
    for (const end = this.nowMs + ms; this.nowMs < end; this.flush()) this.tick();
    return [...runningOperators(this.context)]
      .map(({ region, plan }) => `${region}+${plan.partner}`)
      .join(" ");
  }

  merge(region: number, target: number): string {
    return this.order({ type: "add_operator", region, request: { type: "merge-region", target } });
  }
}

const at = (region: Region, version: number): Region => ({
  ...region,
  regionEpoch: { confVer: 5, version },
});

test("after the interval, a small region merges into its smaller neighbour", () => {
  const pd = new Fixture([100, 5, 200]);
  const [target, source] = pd.regions as [Region, Region];
  assert.is(pd.run(2500), "");
  assert.is(pd.run(2000), "10+20 20+10");
  assert.is(pd.report(source, 5), 10);
  assert.is(pd.report(target, 100), undefined);
  pd.report({ ...at(target, 7), endKey: source.endKey }, 105);
  assert.is(pd.run(100), "");
});

test("a paused merge checker starts no merge until its pause ends", () => {
  const pd = new Fixture([100, 5, 200]);
  assert.is(pd.order({ type: "pause_checker", checker: "merge", ms: 6000 }), "");
  assert.is(pd.run(5500), "");
  assert.is(pd.run(2000), "10+20 20+10");
});

test("hot regions merge only if their stores are lightly loaded, and PD would split them again", () => {
  const interval = { startTimestamp: 0, endTimestamp: 3 };
  const peerStats = [10, 20].map((regionId) => pdpb.PeerStat.make({ regionId, writtenKeys: 150 }));
  const pd = new Fixture([100, 5, 200]);
  for (let i = 0; i < 6; i++) assert.is(pd.run(1000, { interval, peerStats }), "");
  const light = { interval, peerStats, isLightlyLoaded: true };
  assert.is(pd.run(2000, light), "");
  pd.change({ type: "set_scheduler", name: "balance-hot-region-scheduler", enabled: true });
  assert.is(pd.run(2000, light), "10+20 20+10");
});

test("a rollback ends both operators and restarts the interval", () => {
  const pd = new Fixture([100, 5, 200]);
  pd.run(4500);
  pd.report(pd.regions[1]!, 5);
  pd.report(at(pd.regions[1]!, 7), 5);
  assert.is(pd.run(2500), "");
  assert.is(pd.run(2000), "10+20 20+10");
});

test("an ordered merge is cancelled when its source gains a peer or no longer adjoins", () => {
  const learner = Peer.make({ id: 24, storeId: 4, role: PeerRole.Learner });
  for (const change of [
    (one: Region) => ({
      ...one,
      regionEpoch: { confVer: 6, version: 5 },
      peers: [...one.peers, learner],
    }),
    (one: Region) => ({ ...at(one, 6), startKey: encodeKey("h" as Key) }),
  ]) {
    const pd = new Fixture([100, 5, 200]);
    pd.merge(20, 10);
    assert.is(pd.report(pd.regions[1]!, 5), 10);
    assert.is(pd.report(change(pd.regions[1]!), 5), undefined);
    assert.ok([...runningOperators(pd.context)].every(({ plan }) => plan.partner === undefined));
  }
});

test("sizes and settings decide whether and where a region merges", () => {
  assert.is(new Fixture([100, 55, 200]).run(4500), "");
  assert.is(new Fixture([100, 0, 200]).run(4500), "", "the size is unknown");
  assert.is(new Fixture([350, 40, 360]).run(4500), "", "the store would split the result");
  const under = (settings: Partial<Settings>): string =>
    new Fixture([100, 5, 200], settings).run(4500);
  assert.is(under({ "enable-one-way-merge": true }), "20+30 30+20");
  assert.is(under({ "max-merge-region-keys": 4 }), "");
  assert.is(under({ "merge-schedule-limit": 0 }), "");
});

test("a border stays if a rule ends there, or if it encloses a raw border", () => {
  const pd = new Fixture([100, 5, 200]);
  const rule = {
    ...DEFAULT_RULE,
    id: "left",
    index: 1,
    override: true,
    count: 3,
    endKey: BORDERS[1]!,
  };
  pd.change({ type: "edit_rules", edits: [{ type: "set_rule", rule }] });
  assert.is(pd.run(4500), "20+30 30+20");
  const raw = new Fixture([100, 5, 200], {}, BORDERS.with(2, "session/x" as Key));
  assert.match(raw.merge(20, 10), "cannot decode");
  assert.is(raw.run(4500), "20+30 30+20");
});

test("the border that ends the last region stays, so that no scan has to split it again", () => {
  const border = encodeMemcomparable("\xff".repeat(TOP_BORDER_BYTES) as Key);
  const pd = new Fixture([100, 200, 5], {}, BORDERS.with(2, border));
  assert.is(pd.run(4500), "");
  assert.is(new Fixture([100, 200, 5]).run(4500), "20+30 30+20");
});

test("an administrator merges adjacent regions of any size; the source moves first", () => {
  const pd = new Fixture([100, 100, 100]);
  const target = pd.regions[2]!;
  const peers = target.peers.with(2, Peer.make({ id: 34, storeId: 4 }));
  pd.report({ ...target, peers, regionEpoch: { confVer: 9, version: 5 } }, 100);
  assert.is(pd.merge(10, 30), "regions 10 and 30 are not adjacent");
  assert.is(pd.merge(10, 10), "regions 10 and 10 are not adjacent");
  assert.is(pd.merge(10, 99), "region 99 not found");
  assert.is(pd.merge(20, 30), "");
  assert.match(pd.merge(10, 20), "already has the operator admin-merge-region");
  const [source] = runningOperators(pd.context);
  assert.equal(
    source?.plan.steps.map(({ type }) => type),
    ["add_learner", "change_roles", "remove", "merge"],
  );
});

test("a region that reports no keys does not merge into one at the split threshold", () => {
  assert.is(new Fixture([383, 0.5, 383]).run(4500), "");
  assert.is(new Fixture([380, 0.5, 383]).run(4500), "10+20 20+10");
});

test("a merge is cancelled when a replica's store is lost", () => {
  const pd = new Fixture([100, 5, 200]);
  pd.merge(20, 10);
  assert.is(pd.report(pd.regions[1]!, 5), 10);
  pd.order({ type: "set_store_state", store: 3, state: "offline", destroyed: true });
  assert.is(pd.report(pd.regions[1]!, 5), undefined);
  pd.report(pd.regions[1]!, 5);
  const kinds = [...runningOperators(pd.context)]
    .filter(({ region }) => region === 20)
    .map(({ plan }) => plan.kind);
  assert.equal(kinds, ["replica"]);
});

test("a split that the store ignores gives way to a repair, and only to that", () => {
  const pd = new Fixture([100, 100, 100]);
  const operatorAfter = (seconds: number): string | undefined => {
    for (let i = 0; i < seconds; i++) pd.run(1000);
    for (let i = 0; i < 2; i++) pd.report(pd.regions[1]!, 100);
    return [...runningOperators(pd.context)].find(({ region }) => region === 20)?.plan.description;
  };
  const split = (...keys: Key[]) =>
    pd.order({ type: "add_operator", region: 20, request: { type: "split-region", keys } });
  split();
  assert.is(operatorAfter(0), "admin-split-region");
  assert.is(operatorAfter(20), "admin-split-region");
  pd.order({ type: "set_store_state", store: 3, state: "offline", destroyed: true });
  assert.is(operatorAfter(0), "replace-rule-offline-peer");
  split();
  assert.is(operatorAfter(0), "admin-split-region");
  assert.is(operatorAfter(9), "admin-split-region");
  assert.is(operatorAfter(2), "replace-rule-offline-peer");
  assert.is(lastAdminOperator(pd.context, 20)?.status, "cancel");
  split("h" as Key);
  assert.is(operatorAfter(0), "admin-split-region");
  assert.is(operatorAfter(20), "admin-split-region", "a split at a key has its full time");
});

test.run();
