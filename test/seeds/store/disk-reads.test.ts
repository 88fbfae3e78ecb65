import * as assert from "uvu/assert";
import { fail } from "../../../engine/base/assert.ts";
import type { Key } from "../../../engine/base/bytes.ts";
import * as idMap from "../../../engine/base/id-map.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall, TikvReply } from "../../../engine/protocol/services.ts";
import { tryRead } from "../../../engine/region/try-read.ts";
import { stackView } from "../../../engine/storage/lsm/reading/view.ts";
import { allTables } from "../../../engine/storage/lsm/version.ts";
import type { ReadView } from "../../../engine/storage/table/cache.ts";
import { tableFile } from "../../../engine/storage/table/file.ts";
import { step } from "../../../engine/store/step.ts";
import { openTurn } from "../../../engine/store/working-copy.ts";
import { suite } from "../../harness.ts";
import { bytes, getCall, LATE, prewriteCall, said } from "../../rig/store/calls.ts";
import { numberedKeys, RunningCluster } from "../../rig/store/clients.ts";
import type { Node } from "../../rig/store/harness.ts";

const test = suite("store: a slow disk");

const KEYS = numberedKeys(2000);
const VALUE = "v".repeat(300);

/** One store whose keys are all in tables, and none in the cache. */
function slow(cacheBytes: number, fill = (c: RunningCluster): unknown => c.put(KEYS, VALUE)) {
  const cluster = new RunningCluster(1);
  fill(cluster);
  cluster.run(500);
  const node = cluster.nodes[0]!;
  cluster.slowDown(node, cacheBytes);
  return { cluster, node, reads: node.tables.reads, context: cluster.context() };
}

const rawGet = (context: kv.Context, key: Key): TikvCall => ({
  method: "RawGet",
  request: kv.RawGetRequest.make({ context, key }),
});

const valueOf = (reply: TikvReply | undefined): string =>
  String.fromCharCode(...(reply!.response as kv.RawGetResponse).value);

const tablesOf = ({ state }: Node): string[] =>
  Array.from(allTables(state!.storage.tree.version), ({ table }) => tableFile(table.number));

/** Completes the reads in rounds, until the call is answered. */
function roundsOf(cluster: RunningCluster, node: Node, call: TikvCall): [number, unknown] {
  cluster.releaseReads(node);
  node.heldReads = [];
  const ticket = cluster.ask(node, call);
  for (let rounds = 0; ; rounds++) {
    if (cluster.replies.has(ticket)) return [rounds, cluster.replies.get(ticket)!.response];
    const reads = node.heldReads;
    assert.ok(reads.length > 0 && rounds < 100, `${call.method} does not end`);
    node.heldReads = undefined;
    cluster.perform(node, reads);
    node.heldReads = [];
    cluster.settle();
  }
}

test("only the requests that lack a block wait, and they share its read", () => {
  const { cluster, node, reads, context } = slow(1 << 20);
  assert.is(valueOf(cluster.send(rawGet(context, KEYS[0]!))), VALUE);
  node.heldReads = [];
  const waiting = [500, 500, 501, 900].map((i) => cluster.ask(node, rawGet(context, KEYS[i]!)));
  assert.is(valueOf(cluster.replies.get(cluster.ask(node, rawGet(context, KEYS[1]!)))), VALUE);
  assert.is((cluster.put(["other"]).response as kv.RawBatchPutResponse).regionError, undefined);
  assert.is(node.heldReads.length, 2);
  assert.not(waiting.some((ticket) => cluster.replies.has(ticket)));
  cluster.releaseReads(node);
  for (const ticket of waiting) assert.is(valueOf(cluster.replies.get(ticket)), VALUE);
  assert.equal([reads.blockingReads, node.state!.waiters.bytes], [0, 0]);
});

test("scans read ahead and batches read at once, also without a cache", () => {
  const { cluster, node, reads, context } = slow(0);
  for (const more of [{}, { reverse: true, startKey: "z" as Key }]) {
    const request = kv.RawScanRequest.make({ context, limit: 5000, ...more });
    const [rounds, response] = roundsOf(cluster, node, { method: "RawScan", request });
    const found = (response as kv.RawScanResponse).kvs.map(({ key }) => key);
    assert.equal(found, request.reverse ? KEYS.toReversed() : KEYS);
    assert.ok(rounds < 25, `150 blocks took ${rounds} rounds`);
  }
  const keys = KEYS.filter((_, i) => i % 50 === 0);
  const request = kv.RawBatchGetRequest.make({ context, keys });
  const [rounds, response] = roundsOf(cluster, node, { method: "RawBatchGet", request });
  assert.equal([rounds, (response as kv.RawBatchGetResponse).pairs.length], [2, keys.length]);
  assert.is(reads.blockingReads, 0);
});

test("a transactional write finds a conflict that is on disk, and holds only its own keys", () => {
  const { cluster, node, reads, context } = slow(0, (c) => {
    const mutations = KEYS.map((key) => kv.Mutation.make({ key, value: bytes(VALUE) }));
    c.send(prewriteCall(c.context(), KEYS[0]!, "", LATE, { mutations }));
    const times = { startVersion: LATE, commitVersion: LATE + 5n };
    const request = kv.CommitRequest.make({ context: c.context(), keys: KEYS, ...times });
    c.send({ method: "KvCommit", request });
  });
  node.heldReads = [];
  const late = cluster.ask(node, prewriteCall(context, KEYS[7]!, "x", LATE + 1n));
  assert.is(said(cluster.send(prewriteCall(context, "other", "x", LATE + 2n))), "done");
  assert.not(cluster.replies.has(late));
  cluster.releaseReads(node);
  const { errors } = cluster.replies.get(late)!.response as kv.PrewriteResponse;
  assert.is(errors[0]?.conflict?.conflictCommitTs, LATE + 5n);
  assert.is(said(cluster.send(getCall(context, KEYS[7]!, LATE + 9n))), VALUE);
  assert.is(reads.blockingReads, 0);
});

test("a compare-and-swap waits for its block, and later entries wait behind it", () => {
  const { cluster, node, reads, context } = slow(0);
  const key = KEYS[700]!;
  const swap = (from: string, to: string): TikvCall => ({
    method: "RawCompareAndSwap",
    request: kv.RawCASRequest.make({ context, key, previousValue: bytes(from), value: bytes(to) }),
  });
  node.heldReads = [];
  const tickets = [swap(VALUE, "a"), swap("a", "b")].map((call) => cluster.ask(node, call));
  cluster.run(200);
  assert.not(tickets.some((ticket) => cluster.replies.has(ticket)));
  cluster.releaseReads(node);
  for (const ticket of tickets)
    assert.ok((cluster.replies.get(ticket)!.response as kv.RawCASResponse).succeed);
  assert.is(valueOf(cluster.send(rawGet(context, key))), "b");
  assert.is(reads.blockingReads, 0);
});

test("a region without writes is measured again when its indexes have arrived", () => {
  const { cluster, node, reads } = slow(0);
  cluster.split([KEYS[1001]!]);
  const { regionId } = cluster.context();
  const edit = (): number | undefined => idMap.get(node.state!.sizes.known, regionId)?.edit;
  const before = edit();
  cluster.put(
    KEYS.slice(0, 300).map((key) => `z${key}`),
    VALUE,
  );
  // At production's interval, a round no longer finds the bytes that the last one has read.
  const { config } = node.state!;
  node.state = {
    ...node.state!,
    config: { ...config, split: { ...config.split, checkMs: 10_000 } },
  };
  cluster.run(22_000);
  assert.is.not(edit(), before);
  const { readBytes } = reads.io.sampling;
  cluster.run(22_000);
  assert.is(reads.io.sampling.readBytes, readBytes);
});

test("a waiting read keeps its snapshot's files through a compaction", () => {
  const { cluster, node, context } = slow(0);
  const before = tablesOf(node);
  node.heldReads = [];
  const ticket = cluster.ask(node, rawGet(context, KEYS[900]!));
  for (let i = 0; i < 8; i++) cluster.put(KEYS, `${VALUE} ${i}`);
  cluster.run(500);
  assert.not(before.some((file) => tablesOf(node).includes(file)));
  cluster.releaseReads(node);
  assert.is(valueOf(cluster.replies.get(ticket)), VALUE);
  assert.not(before.some((file) => node.disk.list().includes(file)));
});

test("a read error is damage only for a read of that block", () => {
  const { cluster, node, context } = slow(1 << 20);
  node.disk.spoil(tablesOf(node)[0]!, 20_000);
  const request = kv.RawScanRequest.make({ context, limit: 40 });
  const { response } = cluster.send({ method: "RawScan", request });
  assert.is((response as kv.RawScanResponse).kvs.length, 40);
  assert.is(cluster.replicaAt(node, "").damaged, undefined);
  const failed = cluster.send({ method: "RawScan", request: { ...request, limit: 100 } });
  assert.ok((failed.response as kv.RawScanResponse).regionError?.regionNotFound);
  assert.is(cluster.replicaAt(node, "").damaged?.detail, "read failed: io_error");
});

test("a read that is cancelled while it waits is answered and releases its bytes", () => {
  const { cluster, node, context } = slow(0);
  node.heldReads = [];
  const ticket = cluster.ask(node, rawGet(context, KEYS[3]!));
  node.inbox.push({ type: "cancelled", ticket });
  cluster.settle();
  assert.ok(cluster.replies.has(ticket));
  cluster.releaseReads(node);
  assert.is(node.state!.waiters.bytes, 0);
});

test("transactional reads tolerate any missing block, and answer as on a fast disk", () => {
  const cluster = new RunningCluster(1);
  const [node, context] = [cluster.nodes[0]!, cluster.context()];
  const some = KEYS.slice(0, 120);
  for (let round = 0; round < 12; round++) {
    const keys = some.filter((_, i) => i % ((round % 3) + 1) === 0);
    const mutations = keys.map((key, i) => {
      const op = [kv.Op.Put, kv.Op.Lock, kv.Op.Put, kv.Op.Del][(i + round) % 4]!;
      return kv.Mutation.make({ op, key, value: bytes(VALUE.slice(i % 100)) });
    });
    const startVersion = LATE + BigInt(10 * round);
    cluster.send(prewriteCall(context, keys[0]!, "", startVersion, { mutations }));
    const commit = { context, keys, startVersion, commitVersion: startVersion + 5n };
    if (round < 11) cluster.send({ method: "KvCommit", request: kv.CommitRequest.make(commit) });
    cluster.run(100);
  }
  const calls = [7n, 57n, 200n].flatMap((after): TikvCall[] => {
    const at = { context, version: LATE + after };
    const scan = kv.ScanRequest.make({ ...at, limit: 500 });
    const key = some[Number(after) % 100]!;
    return [
      { method: "KvScan", request: scan },
      { method: "KvScan", request: { ...scan, reverse: true, startKey: "z" as Key } },
      { method: "KvBatchGet", request: kv.BatchGetRequest.make({ ...at, keys: some }) },
      {
        method: "KvScanLock",
        request: kv.ScanLockRequest.make({ context, maxVersion: at.version }),
      },
      { method: "MvccGetByKey", request: kv.MvccGetByKeyRequest.make({ context, key }) },
    ];
  });
  const answers = (): unknown[] =>
    calls.map((call) => ({ ...cluster.send(call).response, execDetailsV2: undefined }));
  const expected = answers();
  for (const cacheBytes of [0, 20_000, 50_000]) {
    cluster.slowDown(node, cacheBytes);
    assert.equal(answers(), expected);
    assert.ok(node.tables.reads.asyncReads > calls.length);
  }
});

test("stepping one state twice gives equal effects, also while readers wait", () => {
  const { cluster, node, context } = slow(0);
  const swap = { context, key: KEYS[700]!, previousValue: bytes(VALUE), value: bytes("a") };
  const calls: TikvCall[] = [
    ...[500, 500, 900].map((i) => rawGet(context, KEYS[i]!)),
    { method: "RawScan", request: kv.RawScanRequest.make({ context, limit: 300 }) },
    { method: "RawCompareAndSwap", request: kv.RawCASRequest.make(swap) },
  ];
  node.heldReads = [];
  const tickets = calls.map((call) => cluster.ask(node, call));
  const held = node.heldReads;
  node.heldReads = undefined;
  cluster.perform(node, held);
  const repeats: (() => void)[] = [];
  while (node.inbox.length > 0) {
    const [state, inputs] = [node.state!, node.inbox.splice(0, 1)];
    const first = step(state, cluster.now, node.tables, inputs);
    const repeat = (): void =>
      assert.equal(step(state, cluster.now, node.tables, inputs).effects, first.effects);
    repeat();
    repeats.push(repeat);
    node.state = first.state;
    cluster.perform(node, first.effects);
  }
  assert.ok(repeats.length > 5 && tickets.every((ticket) => cluster.replies.has(ticket)));
  // Old states need nothing from the cache that they were first stepped with.
  for (const repeat of repeats.toReversed()) {
    cluster.slowDown(node, 0);
    repeat();
  }
});

test("an assertion that fails in a pending read is not swallowed", () => {
  const { cluster, node } = slow(0);
  const turn = openTurn(node.state!, cluster.now, node.tables, false);
  const get = (view: ReadView): unknown =>
    stackView(turn.data.current(), view).get("default", KEYS[0]!);
  assert.equal(tryRead(turn, "gc", 0, get), { type: "pending" });
  assert.throws(() => tryRead(turn, "gc", 0, (view) => [get(view), fail("a bug")]), /a bug/);
  assert.throws(
    () => tryRead(turn, "gc", 0, () => turn.effects.push({ type: "yield" })),
    /a reader emits no effect/,
  );
  assert.equal(tryRead(turn, "blocking", 0, get), { type: "value", value: bytes(VALUE) });
});

test.run();
