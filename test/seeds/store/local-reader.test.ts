/** A read between two steps returns what a request would, or nothing. */
import * as assert from "uvu/assert";
import { Key } from "../../../engine/base/bytes.ts";
import { Timestamp } from "../../../engine/base/timestamp.ts";
import type { DirectRead } from "../../../engine/protocol/direct-reads.ts";
import {
  BatchGetRequest,
  ScanRequest,
  SplitRegionRequest,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import { LocalReader } from "../../../engine/store/index.ts";
import { suite } from "../../harness.ts";
import { contextOf, prewriteCall, said } from "../../rig/store/calls.ts";
import { Cluster } from "../../rig/store/harness.ts";

const test = suite("store: local reader");

const VERSION = 1000n;
const scan = (startKey: string, endKey: string, more = {}): DirectRead => ({
  method: "KvScan",
  request: ScanRequest.make({
    startKey: Key(startKey),
    endKey: Key(endKey),
    limit: 10,
    version: VERSION,
    ...more,
  }),
});
const batchGet = (...keys: string[]): DirectRead => ({
  method: "KvBatchGet",
  request: BatchGetRequest.make({ keys: keys.map(Key), version: VERSION }),
});

/** The keys a, b and c are committed, and d is locked. */
function story() {
  const cluster = new Cluster(3);
  cluster.run(8000);
  const leader = cluster.leaderAt("").node;
  const context = contextOf(cluster.replicaAt(leader, ""));
  for (const key of "abcd") {
    const call = prewriteCall(context, key, key.repeat(300), 10n, { tryOnePc: key !== "d" });
    assert.is(said(cluster.call(leader, call)), "done");
  }
  const reader = new LocalReader();
  const read = (call: DirectRead, { state, tables } = leader) =>
    reader.read(state!, cluster.nowMs, tables, call);
  return { cluster, leader, context, reader, read };
}

test("it returns the pairs of a request", () => {
  const { cluster, leader, context, reader, read } = story();
  const version = leader.state!.timestamps.concurrency.maxTs + 1000n;
  reader.noteIssued(Timestamp(version));
  const calls = [scan("", "d"), scan("d", "a", { reverse: true }), scan("", "", { limit: 2 })];
  for (const { method, request } of [...calls, batchGet("c", "x", "a")]) {
    const call = { method, request: { ...request, version } } as DirectRead;
    const sent = { method, request: { ...call.request, context } } as DirectRead;
    const found = read(call)!;
    assert.ok(found.pairs.length >= 2);
    assert.equal(found.pairs, (cluster.call(leader, sent).response as typeof found).pairs);
  }
});

test("it leaves locks, followers and unconfirmed timestamps to a step", () => {
  const { cluster, leader, reader, read } = story();
  assert.is(read(scan("a", "b")), undefined);
  reader.noteIssued(Timestamp(VERSION));
  assert.ok(read(scan("a", "b")));
  assert.is(read(scan("a", "")), undefined);
  assert.is(read(batchGet("a", "d")), undefined);
  const follower = cluster.nodes.find((node) => node !== leader)!;
  assert.is(read(scan("a", "b"), follower), undefined);
});

test("it does not pass the in-memory lock of a commit in progress", () => {
  const { cluster, leader, context, reader, read } = story();
  const version = leader.state!.timestamps.concurrency.maxTs + 1000n;
  reader.noteIssued(Timestamp(version));
  const isServed = ({ method, request }: DirectRead): boolean =>
    read({ method, request: { ...request, version } } as DirectRead) !== undefined;
  for (const node of cluster.nodes) if (node !== leader) cluster.crash(node);
  cluster.ask(leader, prewriteCall(context, "bb", "new", 20n, { tryOnePc: true }));
  assert.is(leader.state!.timestamps.concurrency.locks.size, 1);
  assert.not.ok(isServed(scan("a", "c")) || isServed(batchGet("a", "bb")));
  assert.ok(isServed(scan("a", "bb")) && isServed(batchGet("a", "c")));
});

test("it reads within one region", () => {
  const { cluster, leader, context, reader, read } = story();
  reader.noteIssued(Timestamp(VERSION));
  const request = SplitRegionRequest.make({ context, splitKeys: [Key("b")] });
  cluster.call(leader, { method: "SplitRegion", request });
  cluster.run(3000);
  assert.ok(read(scan("", "b")));
  assert.ok(read(batchGet("a", "az")));
  for (const call of [scan("", "c"), scan("c", "", { reverse: true }), batchGet("b", "a")])
    assert.is(read(call), undefined);
});

test.run();
