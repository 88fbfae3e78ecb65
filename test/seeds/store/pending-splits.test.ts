/** A store that has logged a split keeps the new region's data, whatever happens to the parent. */
import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { SplitRegionRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import {
  MAX_SPLIT_TERMS,
  pendingSplit,
  splitProvenByLaterRegion,
} from "../../../engine/region/pending-split.ts";
import { epochOf } from "../../../engine/region/descriptor.ts";
import { mergingFrom } from "../../../engine/region/merge-state.ts";
import type { StoreMessage } from "../../../engine/region/types.ts";
import { storeId } from "../../../engine/store/query.ts";
import { suite } from "../../harness.ts";
import { contextOf } from "../../rig/store/calls.ts";
import type { Node } from "../../rig/store/harness.ts";
import { MergeCluster, rangesOn, storedOn } from "../../rig/store/merge-cluster.ts";

const test = suite("store: pending splits");

const isRaft = (sent: StoreMessage, type: string): boolean =>
  sent.type === "raft" && sent.message.type === type;

/** The region before "m" is split at "c". So "a" is in the new region, and "l" in the parent. */
class Stores extends MergeCluster {
  readonly leader: Node = this.leaderAt("l").node;
  readonly parent: number = this.leaderAt("l").replica.region.id;
  readonly lagging: Node = this.nodes.find((node) => node !== this.leader)!;
  readonly logging: Node = this.nodes.findLast((node) => node !== this.leader)!;

  /** `logging` logs the split and stops before its commit. Then `lagging` returns. */
  commitSplit(): this {
    const { lagging, logging } = this;
    this.crash(lagging);
    this.put("a", "kept");
    logging.misses = () => this.hasPendingSplit(logging);
    this.split("c");
    this.crash(logging);
    logging.misses = () => false;
    this.start(lagging);
    this.run(8000);
    return this;
  }

  hasPendingSplit(node: Node): boolean {
    return pendingSplit({ wire: this.wire }, this.replicaAt(node, "l")) !== undefined;
  }

  truncateParentLog(): void {
    for (let i = 0; i < 40; i++) this.put("l", "x".repeat(1000));
    this.run(500);
  }

  changeTerm(): void {
    const next = this.leaderAt("l").node === this.leader ? this.lagging : this.leader;
    this.placement.leaders.set(this.parent, storeId(next.state!)!);
    this.run(1500);
    assert.ok(this.leaderAt("l").node === next);
  }

  /** Starts `logging`, which gets no copy of "a" from another store. */
  restart(): void {
    this.logging.misses = (sent) => sent.type === "snapshot_chunk" && sent.region !== this.parent;
    this.start(this.logging);
    assert.ok(this.hasPendingSplit(this.logging));
    this.run(20_000);
  }

  removeFrom(key: string, node: number): void {
    this.placement.shunned.set(this.leaderAt(key).replica.region.id, node);
    this.run(3000);
    assert.is(this.leaderAt(key).replica.region.peers.length, 2);
  }
}

test("a snapshot of the parent from a later term leaves the new region its data", () => {
  const stores = new Stores().commitSplit();
  stores.placement.answersScans = false;
  stores.changeTerm();
  stores.truncateParentLog();
  stores.crash(stores.leader);
  stores.restart();
  assert.equal([rangesOn(stores.logging), storedOn(stores.logging, "a")], ["-c c-m m-", "kept"]);
  assert.is(storedOn(stores.logging, "l").length, 1000);
});

test("the removal of the parent leaves the new region its data", () => {
  const stores = new Stores();
  const id = storeId(stores.logging.state!)!;
  stores.commitSplit().removeFrom("l", id);
  stores.placement.answersScans = false;
  stores.restart();
  assert.equal([rangesOn(stores.logging), storedOn(stores.logging, "a")], ["-c m-", "kept"]);
});

test("PD decides if the parent was merged away", () => {
  const stores = new Stores();
  const id = storeId(stores.logging.state!)!;
  stores.commitSplit();
  for (const key of ["l", "z"]) stores.removeFrom(key, id);
  stores.orderMerge("l", "z");
  stores.until("the merge", () => rangesOn(stores.leader) === "-c c-");
  stores.restart();
  assert.equal([rangesOn(stores.logging), storedOn(stores.logging, "a")], ["-c", "kept"]);
});

test("a leader takes a later region for proof of its split only if a quorum follows it afterwards", () => {
  const stores = new Stores();
  const { leader, lagging, logging } = stores;
  stores.crash(lagging);
  logging.misses = () => stores.hasPendingSplit(logging);
  stores.split("c");
  stores.placement.answersScans = false;
  const isOfParent = (sent: StoreMessage): boolean =>
    "region" in sent && sent.region === stores.parent;
  // The old leader's store only campaigns for the new region, and the third one takes no entries.
  leader.misses = () => true;
  logging.misses = (sent) =>
    !isOfParent(sent) || isRaft(sent, "append_request") || isRaft(sent, "heartbeat_request");
  stores.run(5000);
  lagging.misses = (sent) => !isOfParent(sent) || isRaft(sent, "append_request");
  stores.start(lagging);
  stores.until("the election", () => stores.replicaAt(logging, "l").raft.role === "leader");
  stores.run(500);
  const isTold = (): boolean => stores.replicaAt(logging, "l").outdated !== undefined;
  logging.misses = isTold;
  stores.until("a request of the new region", isTold);
  stores.run(3000);
  assert.ok(stores.hasPendingSplit(logging));
  logging.misses = () => false;
  stores.until("the split", () => rangesOn(logging) === "-c c-m m-");
});

test("a later region proves the split of a merge's source only if a rollback precedes it", () => {
  const stores = new Stores();
  stores.logging.misses = () => stores.hasPendingSplit(stores.logging);
  stores.split("c");
  const replica = stores.replicaAt(stores.logging, "l");
  const other = stores.leaderAt("z").replica.region;
  const source = {
    ...replica,
    merge: mergingFrom({ phase: "prepared", other }, replica.applied, 0),
  };
  const epoch = epochOf(replica.region);
  const region = { ...replica.region, regionEpoch: { ...epoch, version: epoch.version - 1 } };
  const proven = [replica, source, { ...source, region }].map(
    (one) => splitProvenByLaterRegion({ wire: stores.wire }, one) !== undefined,
  );
  assert.equal(proven, [true, false, true]);
});

function splitInManyTerms(stores: Stores): void {
  for (let i = 0; i < MAX_SPLIT_TERMS; i++) {
    stores.changeTerm();
    stores.split(`d${10 + i}`);
  }
  assert.is(stores.leaderAt("l").replica.region.lastSplits.length, MAX_SPLIT_TERMS);
}

test("PD decides if the descriptor has dropped the split's term", () => {
  const stores = new Stores().commitSplit();
  splitInManyTerms(stores);
  stores.truncateParentLog();
  stores.placement.answersScans = false;
  stores.restart();
  assert.ok(stores.hasPendingSplit(stores.logging));
  stores.placement.answersScans = true;
  stores.run(5000);
  assert.equal([storedOn(stores.logging, "a"), storedOn(stores.logging, "l")[0]], ["kept", "x"]);
});

for (const hasRecord of [true, false]) {
  test(`${hasRecord ? "the descriptor" : "PD"} shows that another split has replaced the entry`, () => {
    const stores = new Stores();
    const { logging, leader, lagging } = stores;
    stores.placement.leaders.set(stores.parent, storeId(logging.state!)!);
    stores.run(2000);
    stores.placement.leaders.clear();
    for (const node of [leader, lagging]) node.misses = (sent) => isRaft(sent, "append_request");
    const context = contextOf(stores.leaderAt("l").replica);
    const request = SplitRegionRequest.make({ context, splitKeys: [Key("c")], isRawKv: true });
    stores.ask(logging, { method: "SplitRegion", request });
    stores.crash(logging);
    for (const node of [leader, lagging]) node.misses = () => false;
    stores.run(5000);
    stores.split("c");
    if (!hasRecord) splitInManyTerms(stores);
    stores.truncateParentLog();
    stores.placement.answersScans = !hasRecord;
    stores.restart();
    assert.equal([storedOn(logging, "a"), storedOn(logging, "l")[0]], ["", "x"]);
    logging.misses = () => false;
    stores.run(15_000);
    assert.is(rangesOn(logging), rangesOn(leader));
    assert.is(storedOn(logging, "a"), "left");
  });
}

test.run();
