import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import { Ticket } from "../../../engine/base/ids.ts";
import { EVERYWHERE } from "../../../engine/base/range.ts";
import { Timestamp } from "../../../engine/base/timestamp.ts";
import { answerRead as answerMvcc, type MvccRead } from "../../../engine/mvcc/calls.ts";
import { encodeKey, versionKey } from "../../../engine/mvcc/keys.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall, TikvReply } from "../../../engine/protocol/services.ts";
import { answerRead as answerRaw, type RawRead } from "../../../engine/raw/request.ts";
import { step, view } from "../../../engine/store/index.ts";
import { suite } from "../../harness.ts";
import { bytes, LATE, lockCall, prewriteCall, said } from "../../rig/store/calls.ts";
import { numberedKeys, RunningCluster } from "../../rig/store/clients.ts";
import { testConfig } from "../../rig/store/harness.ts";
import { plant } from "../../rig/store/planting.ts";

const test = suite("store: read budgets");

const READS = { sliceWork: 4096, stepWork: 16_384, resumeWork: 16_384, replyBytes: 1 << 20 };
const KEYS = numberedKeys(200);
const END = "z" as Key;

/** Every write is flushed and nothing is compacted, so deletes leave tombstones. */
function uncompacted(reads = READS): RunningCluster {
  const { storage, throttle } = testConfig(1);
  return new RunningCluster(1, {
    reads,
    memtableBytes: 2048,
    storage: { ...storage, lsm: { ...storage.lsm, compactions: 0 } },
    throttle: { ...throttle, softTables: 1000, hardTables: 2000 },
  });
}

/** Runs a read on a copy of the state. Fails if one step does much more than its budget. */
function sliced(cluster: RunningCluster, call: TikvCall): { reply: TikvReply; steps: number } {
  const { state, tables } = cluster.nodes[0]!;
  let next = step(state!, cluster.now, tables, [{ type: "request", ticket: Ticket(1e6), call }]);
  for (let steps = 1; steps < 5000; steps++) {
    assert.ok(next.readWork < 50_000, `${call.method} did ${next.readWork} in one step`);
    for (const effect of next.effects)
      if (effect.type === "reply") return { reply: effect.reply, steps };
    assert.ok(next.effects.some(({ type }) => type === "yield"));
    next = step(next.state, cluster.now, tables, [{ type: "resume" }]);
  }
  throw new Error(`${call.method} does not end`);
}

const rawScan = (context: kv.Context, more: Partial<kv.RawScanRequest> = {}): RawRead => ({
  method: "RawScan",
  request: kv.RawScanRequest.make({ context, limit: 1000, ...more }),
});

function rawPage(reply: TikvReply | undefined): kv.RawScanResponse {
  if (reply?.method !== "RawScan") throw new Error("no reply to the scan");
  return reply.response;
}

test("a suspended read does the work of its own budget in each step", () => {
  const stepsWith = (resumeWork: number): number => {
    const cluster = uncompacted({ ...READS, resumeWork });
    cluster.put(KEYS);
    return sliced(cluster, rawScan(cluster.context())).steps;
  };
  assert.ok(stepsWith(READS.sliceWork) > 2 * stepsWith(4 * READS.sliceWork));
});

test("raw reads in slices equal the same reads in one piece", () => {
  const cluster = uncompacted();
  cluster.put(KEYS);
  cluster.delete(KEYS.filter((_, i) => i < 90 || i > 150 || i % 3 === 0));
  const context = cluster.context();
  const ranges = [0, 100, 120].map((i) => kv.KeyRange.make({ startKey: KEYS[i]! }));
  const calls: RawRead[] = [
    ...[1, 17, 1000].flatMap((limit) => [
      rawScan(context, { limit }),
      rawScan(context, { limit, reverse: true, startKey: END }),
    ]),
    {
      method: "RawBatchScan",
      request: kv.RawBatchScanRequest.make({ context, ranges, eachLimit: 11 }),
    },
    { method: "RawChecksum", request: kv.RawChecksumRequest.make({ context, ranges }) },
    {
      method: "RawBatchGet",
      request: kv.RawBatchGetRequest.make({ context, keys: KEYS.toReversed() }),
    },
  ];
  const { state, tables } = cluster.nodes[0]!;
  const whole = { data: view(state!, tables), mode: { ttlEnabled: false }, nowSeconds: 0 };
  for (const call of calls) {
    const { reply, steps } = sliced(cluster, call);
    assert.equal(reply, answerRaw(call, whole, EVERYWHERE));
    assert.ok(steps > 3, `${call.method} took ${steps} steps`);
  }
});

const HOT = KEYS[100]!;
const READ_TS = LATE + 1000n;

/** Deleted keys, tombstones of locks and of versions, live locks, and a hot key that GC emptied. */
function withHistory(): RunningCluster {
  const cluster = uncompacted();
  const context = cluster.context();
  const write = (keys: readonly Key[], op: kv.Op, startVersion: bigint, commits = true): void => {
    const mutations = keys.map((key, i) =>
      kv.Mutation.make({ op, key, value: bytes(key.repeat(i % 5 === 0 ? 60 : 1)) }),
    );
    assert.is(
      said(cluster.send(prewriteCall(context, keys[0]!, "", startVersion, { mutations }))),
      "done",
    );
    const request = kv.CommitRequest.make({
      context,
      keys,
      startVersion,
      commitVersion: startVersion + 1n,
    });
    if (commits) assert.is(said(cluster.send({ method: "KvCommit", request })), "done");
  };
  write(KEYS, kv.Op.Put, LATE);
  write(KEYS.slice(0, 40), kv.Op.Del, LATE + 2n);
  write(
    KEYS.filter((_, i) => i % 23 === 22),
    kv.Op.Put,
    LATE + 4n,
    false,
  );
  const stored = (key: Key, offset: number): Key =>
    versionKey(encodeKey(key), Timestamp(LATE + BigInt(offset)));
  plant(
    cluster,
    "write",
    KEYS.slice(120, 190).map((key) => stored(key, 1)),
  );
  plant(
    cluster,
    "write",
    KEYS.map((_, i) => stored(HOT, i + 1)),
  );
  return cluster;
}

test("transactional reads in slices equal the same reads in one piece", () => {
  const cluster = withHistory();
  const [context, version] = [cluster.context(), READ_TS];
  const calls: MvccRead[] = [
    { method: "KvGet", request: kv.GetRequest.make({ context, version, key: HOT }) },
    { method: "KvBatchGet", request: kv.BatchGetRequest.make({ context, version, keys: KEYS }) },
    {
      method: "KvBufferBatchGet",
      request: kv.BufferBatchGetRequest.make({ context, version: LATE + 4n, keys: KEYS }),
    },
    { method: "MvccGetByKey", request: kv.MvccGetByKeyRequest.make({ context, key: HOT }) },
    {
      method: "MvccGetByStartTs",
      request: kv.MvccGetByStartTsRequest.make({ context, startTs: 1n }),
    },
  ];
  for (const limit of [0, 3]) {
    calls.push({
      method: "KvScanLock",
      request: kv.ScanLockRequest.make({ context, maxVersion: version, limit }),
    });
  }
  for (const limit of [12, 50, 1000]) {
    for (const more of [{}, { sampleStep: 3 }, { reverse: true, startKey: END }]) {
      calls.push({
        method: "KvScan",
        request: kv.ScanRequest.make({ context, version, limit, ...more }),
      });
    }
  }
  const { state, tables } = cluster.nodes[0]!;
  for (const call of calls) {
    const { reply, steps } = sliced(cluster, call);
    const whole = answerMvcc(view(state!, tables), call, EVERYWHERE).response;
    // Only the read pool adds statistics.
    const statistics = { execDetailsV2: undefined };
    assert.equal({ ...reply.response, ...statistics }, { ...whole.response, ...statistics });
    assert.ok(steps > 3, `${call.method} took ${steps} steps`);
  }
});

test("writes that cross tombstones take several steps, and miss no lock", () => {
  const cluster = withHistory();
  const context = cluster.context();
  for (const i of [3, 60, 199])
    assert.is(said(cluster.send(lockCall(context, KEYS[i]!, READ_TS))), "done");
  const locks = (): number => {
    const request = kv.ScanLockRequest.make({ context, maxVersion: READ_TS });
    const { reply } = sliced(cluster, { method: "KvScanLock", request });
    return reply.method === "KvScanLock" ? reply.response.locks.length : -1;
  };
  assert.is(locks(), 11);
  const rollback = kv.PessimisticRollbackRequest.make({
    context,
    startVersion: READ_TS,
    forUpdateTs: READ_TS,
  });
  const writes: [TikvCall, number][] = [
    [
      {
        method: "KvResolveLock",
        request: kv.ResolveLockRequest.make({ context, startVersion: LATE + 4n }),
      },
      3,
    ],
    [{ method: "KVPessimisticRollback", request: rollback }, 0],
    [prewriteCall(context, HOT, "v", READ_TS), 1],
  ];
  for (const [call, left] of writes) {
    const ticket = cluster.ask(cluster.nodes[0]!, call);
    assert.not(cluster.replies.has(ticket), call.method);
    cluster.run(5000);
    assert.is(said(cluster.replies.get(ticket)), "done");
    assert.is(locks(), left);
  }
});

test("a reverse scan continues below a last key that has only rollback records", () => {
  const cluster = new RunningCluster(1);
  const context = cluster.context();
  cluster.send(prewriteCall(context, "a", "v", LATE, { tryOnePc: true }));
  for (let i = 10n; i < 22n; i++) {
    const request = kv.CleanupRequest.make({ context, key: "b" as Key, startVersion: LATE + i });
    cluster.send({ method: "KvCleanup", request });
  }
  const request = kv.ScanRequest.make({
    context,
    version: READ_TS,
    limit: 5,
    reverse: true,
    startKey: END,
  });
  const reply = cluster.send({ method: "KvScan", request });
  assert.equal(reply.method === "KvScan" && reply.response.pairs.map(({ key }) => key), ["a"]);
});

test("a suspended scan keeps its snapshot while its tables are compacted away", () => {
  const cluster = new RunningCluster(1, { reads: READS, memtableBytes: 2048, cacheBytes: 0 });
  const node = cluster.nodes[0]!;
  cluster.put(KEYS, "old");
  const ticket = cluster.ask(node, rawScan(cluster.context()));
  for (let i = 0; i < 12; i++) cluster.put(KEYS, "newer");
  assert.not(cluster.replies.has(ticket));
  assert.ok(node.state!.storage.tree.obsolete.length > 0);
  cluster.run(1000);
  assert.equal(
    rawPage(cluster.replies.get(ticket)).kvs.map(({ value }) => value),
    KEYS.map(() => bytes("old")),
  );
  assert.equal(node.state!.storage.tree.obsolete, []);
});

test("a read ends at its deadline, or when it is cancelled", () => {
  const cluster = uncompacted();
  const node = cluster.nodes[0]!;
  cluster.put(KEYS);
  const late = cluster.send(rawScan({ ...cluster.context(), maxExecutionDurationMs: 100 }));
  assert.match(said(late), "deadline is exceeded");
  const ticket = cluster.ask(node, rawScan(cluster.context()));
  assert.is(node.state!.readPool.tasks.length, 1);
  node.inbox.push({ type: "cancelled", ticket });
  cluster.settle();
  assert.is(node.state!.readPool.tasks.length, 0);
});

test("an oversized reply is an error, unless the client asked for pages", () => {
  const cluster = uncompacted({ ...READS, replyBytes: 50_000 });
  cluster.put(KEYS, "v".repeat(1000));
  const refused = rawPage(cluster.send(rawScan(cluster.context())));
  assert.match(refused.regionError?.message ?? "", "reply is too large");
  assert.equal(refused.kvs, []);
  const page = rawPage(cluster.send(rawScan(cluster.context(), { pageBytes: 10_000 })));
  assert.ok(page.hasMore);
  assert.equal(
    page.kvs.map(({ key }) => key),
    KEYS.slice(0, 12),
  );
  const last = rawScan(cluster.context(), { pageBytes: 10_000, startKey: KEYS[195]! });
  assert.not(rawPage(cluster.send(last)).hasMore);
});

test.run();
