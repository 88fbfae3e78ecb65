import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import type { Error as RegionError } from "../../../engine/protocol/gen/errorpb.ts";
import type { StoreId, Ticket } from "../../../engine/base/ids.ts";
import {
  Context,
  RawGetRequest,
  RawPutRequest,
  SplitRegionRequest,
  UnsafeDestroyRangeRequest,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import { Peer, RegionEpoch } from "../../../engine/protocol/gen/metapb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import {
  type StoreConfig,
  diskFailure,
  replicas,
  step,
  type StoreMessage,
} from "../../../engine/store/index.ts";
import { HEALTHY_DISK } from "../../../sim/disk/model.ts";
import { suite } from "../../harness.ts";
import { commitCall, LATE, lockCall, prewriteCall, said } from "../../rig/store/calls.ts";
import { Cluster, testConfig } from "../../rig/store/harness.ts";

const test = suite("store refuses");

interface Asked {
  readonly key?: string;
  readonly value?: Uint8Array;
}

/** A cluster of one store, and ways to ask it. */
class Store {
  readonly cluster: Cluster;

  constructor(change: Partial<StoreConfig> = {}) {
    this.cluster = new Cluster(1, change);
    this.cluster.run(3000);
  }

  context(change: Partial<Context> = {}): Context {
    const { region, peer } = this.cluster.leaderAt("").replica;
    return Context.make({
      regionId: region.id,
      regionEpoch: region.regionEpoch,
      peer,
      ...change,
    });
  }

  /** The region error of a get with this context. */
  get(change: Partial<Context>, { key = "k" }: Asked = {}): RegionError {
    const request = RawGetRequest.make({ context: this.context(change), key: key as Key });
    const reply = this.cluster.call(this.node, { method: "RawGet", request });
    if (reply.method !== "RawGet") throw new Error(reply.method);
    assert.ok(reply.response.regionError, "the get was not refused");
    return reply.response.regionError;
  }

  put({ key = "k", value = new Uint8Array(1) }: Asked): {
    error: string;
    regionError: RegionError | undefined;
  } {
    const request = RawPutRequest.make({ context: this.context(), key: key as Key, value });
    const reply = this.cluster.call(this.node, { method: "RawPut", request });
    if (reply.method !== "RawPut") throw new Error(reply.method);
    return reply.response;
  }

  /** The disk refuses what it has not finished. */
  failDisk(): void {
    const { node } = this;
    for (const input of node.unfinished.splice(0)) {
      if (input.type !== "written") continue;
      const { ticket } = input;
      node.inbox.push({ type: "write_failed", ticket, reason: "io_error", file: "log-1" });
    }
    this.cluster.settle();
    assert.is(diskFailure(node.state!)?.reason, "io_error");
  }

  get node(): Cluster["nodes"][number] {
    const [node] = this.cluster.nodes;
    if (node === undefined) throw new Error("no node");
    return node;
  }
}

test("a request for another store, naming both", () => {
  const error = new Store().get({ peer: Peer.make({ id: 1, storeId: 4711 }) });
  assert.is(error.storeNotMatch?.requestStoreId, 4711);
});

test("a request that names no peer", () => {
  assert.is(new Store().get({ peer: undefined }).storeNotMatch?.requestStoreId, 0);
});

test("a request for a region that is not here", () => {
  assert.is(new Store().get({ regionId: 999 }).regionNotFound?.regionId, 999);
});

test("a request for a peer that is not this one", () => {
  const store = new Store();
  const error = store.get({ peer: { ...store.context().peer!, id: 4711 } });
  assert.is(error.mismatchPeerId?.requestPeerId, 4711);
});

test("a request with an old epoch, naming the region of now", () => {
  const store = new Store();
  const error = store.get({ regionEpoch: RegionEpoch.make({ confVer: 1, version: 0 }) });
  const { region } = store.cluster.leaderAt("").replica;
  assert.equal(error.epochNotMatch?.currentRegions, [region]);
});

test("a key above the limit, with both sizes in the text", () => {
  const { error, regionError } = new Store().put({ key: "k".repeat(9000) });
  assert.is(regionError, undefined);
  assert.match(error, /9000.*8192/);
});

test("a lock on a key above the limit", () => {
  const store = new Store();
  const long = "k".repeat(9000);
  const calls = [
    prewriteCall(store.context(), long, "v", LATE),
    lockCall(store.context(), long, LATE),
  ];
  for (const call of calls) {
    assert.match(said(store.cluster.call(store.node, call)), /max key size exceeded.*8192/);
  }
  // Whoever has locked such a key while the limit was higher can still commit it.
  const commit = commitCall(store.context(), long, LATE, LATE + 1n);
  assert.not.match(said(store.cluster.call(store.node, commit)), /max key size/);
});

test("a value above the limit, as an entry that is too large", () => {
  const { regionError } = new Store().put({ value: new Uint8Array(9 << 20) });
  assert.ok((regionError?.raftEntryTooLarge?.entrySize ?? 0) > 9 << 20);
});

test("locks that a leader with a higher entry limit has accepted can be committed", () => {
  const store = new Store();
  const { cluster, node } = store;
  const key = "k".repeat(2000);
  assert.is(said(cluster.call(node, prewriteCall(store.context(), key, "v", LATE))), "done");
  node.config = { ...node.config, region: { ...node.config.region, maxEntryBytes: 1000 } };
  // A store starts to serve only once the oracle has passed its locks.
  cluster.placement.oracleMs! += 1;
  cluster.start(node);
  cluster.run(5000);
  const other = prewriteCall(store.context(), `${key}2`, "v", LATE);
  assert.match(said(cluster.call(node, other)), /too large/i);
  assert.is(said(cluster.call(node, commitCall(store.context(), key, LATE, LATE + 1n))), "done");
});

/** What calls are told in the end, in their order. */
const answersTo = ({ cluster }: Store, tickets: readonly Ticket[]): readonly string[] =>
  tickets.map((ticket) => said(cluster.replies.get(ticket)));

test("everybody once its disk has failed: who waits, and who comes later", () => {
  const store = new Store();
  const { cluster, node } = store;
  const context = store.context();
  const ask = (call: TikvCall): Ticket => cluster.ask(node, call);
  assert.is(said(cluster.call(node, lockCall(context, "held", LATE))), "done");
  const locks = [
    // Answered when it is in the log, and not again.
    ask(lockCall(context, "free", LATE + 1n)),
    ask(lockCall(context, "held", LATE + 1n)),
  ];
  node.stalled = true;
  const put = RawPutRequest.make({ context, key: "k" as Key });
  const destroy = UnsafeDestroyRangeRequest.make({ startKey: "x" as Key, endKey: "y" as Key });
  const split = SplitRegionRequest.make({ context, splitKeys: ["m" as Key] });
  const written = [
    ask({ method: "RawPut", request: put }),
    ask(prewriteCall(context, "a", "v", LATE)),
    ask({ method: "SplitRegion", request: split }),
  ];
  const behind = ask(prewriteCall(context, "a", "w", LATE + 1n));
  const destroyed = ask({ method: "UnsafeDestroyRange", request: destroy });
  assert.equal(answersTo(store, [...written, behind, destroyed]), Array(5).fill("nothing"));
  store.failDisk();

  const busy = "region: server is busy, reason: the disk has failed at log-1";
  const unknown = "region: a disk write failed before the entry was applied";
  assert.equal(answersTo(store, locks), ["done", busy]);
  assert.equal(answersTo(store, written), Array(3).fill(unknown));
  assert.equal(answersTo(store, [behind]), [busy]);
  const reply = cluster.replies.get(destroyed);
  assert.ok(reply?.method === "UnsafeDestroyRange" && reply.response.error !== "");

  const get = RawGetRequest.make({ context, key: "k" as Key });
  const later = [
    ask({ method: "RawPut", request: put }),
    ask({ method: "RawGet", request: get }),
    ask(prewriteCall(context, "a", "v", LATE)),
    ask(lockCall(context, "a", LATE)),
  ];
  assert.equal(answersTo(store, later), Array(4).fill(busy));
});

test("writes in line once its disk has failed, and those that would join them", () => {
  const { throttle } = testConfig(1);
  const store = new Store({ throttle: { ...throttle, softFrozenBytes: -1, bytesPerSecond: 1 } });
  const { cluster, node } = store;
  const ask = (key: string): Ticket =>
    cluster.ask(node, prewriteCall(store.context(), key, "v", LATE));
  const tickets = ["a", "b", "c"].map(ask);
  node.stalled = true;
  const destroy = UnsafeDestroyRangeRequest.make();
  cluster.ask(node, { method: "UnsafeDestroyRange", request: destroy });
  assert.is(answersTo(store, tickets).at(-1), "nothing");
  store.failDisk();
  const busy = "region: server is busy, reason: the disk has failed at log-1";
  assert.equal(answersTo(store, [tickets[2]!, ask("d")]), [busy, busy]);
});

test("writes while its disk has no room for the log, and goes on by itself when it has", () => {
  const store = new Store();
  assert.is(store.put({ key: "a" }).regionError, undefined);
  const { disk } = store.node;
  disk.become({ ...HEALTHY_DISK, capacityBytes: disk.usedBytes + 20 });
  const request = RawPutRequest.make({ context: store.context(), key: "b" as Key });
  const waiting = store.cluster.ask(store.node, { method: "RawPut", request });
  store.cluster.run(200);
  assert.is(diskFailure(store.node.state!), undefined);
  assert.not(store.cluster.replies.has(waiting), "a write that is not durable was acknowledged");
  assert.ok(store.put({ key: "c" }).regionError?.diskFull);
  const get = RawGetRequest.make({ context: store.context(), key: "a" as Key });
  const reply = store.cluster.call(store.node, { method: "RawGet", request: get });
  assert.ok(reply.method === "RawGet" && reply.response.regionError === undefined);
  disk.become(HEALTHY_DISK);
  store.cluster.run(2000);
  assert.ok(store.cluster.replies.has(waiting), "what waited is done");
  assert.is(store.put({ key: "c" }).regionError, undefined);
});

test("what was acknowledged before the disk refused is there after a restart", () => {
  const store = new Store();
  assert.is(store.put({ key: "a" }).regionError, undefined);
  store.node.refuses = "no_space";
  const request = RawPutRequest.make({ context: store.context(), key: "b" as Key });
  store.cluster.ask(store.node, { method: "RawPut", request });
  store.cluster.run(200);
  store.node.refuses = undefined;
  store.cluster.crash(store.node);
  store.cluster.start(store.node);
  store.cluster.run(4000);
  const get = RawGetRequest.make({ context: store.context(), key: "a" as Key });
  const reply = store.cluster.call(store.node, { method: "RawGet", request: get });
  if (reply.method !== "RawGet") throw new Error(reply.method);
  assert.is(reply.response.value.length, 1);
});

test("a store without an identity ignores messages for the store that had its address", () => {
  const cluster = new Cluster(3);
  const messages: StoreMessage[] = [];
  cluster.nodes[1]!.misses = (message) => messages.push(message) < 0;
  cluster.run(3000);
  assert.ok(messages.some(({ type }) => type === "raft"));
  const empty = new Cluster(1);
  const { state, tables, inbox } = empty.nodes[0]!;
  const opened = step(state!, empty.now, tables, inbox).state;
  assert.is(opened.identity, undefined);
  const inputs = messages.map(
    (message) => ({ type: "received", from: 1 as StoreId, message }) as const,
  );
  assert.equal([...replicas(step(opened, empty.now, tables, inputs).state)], []);
});

test.run();
