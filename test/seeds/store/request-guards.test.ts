import * as assert from "uvu/assert";
import type { Key } from "../../../engine/base/bytes.ts";
import { composeTimestamp } from "../../../engine/base/timestamp.ts";
import * as kv from "../../../engine/protocol/gen/kvrpcpb.ts";
import { TIKV_SERVICE, type TikvCall, type TikvReply } from "../../../engine/protocol/services.ts";
import { suite } from "../../harness.ts";
import { commitCall, getCall, LATE, lockCall, prewriteCall, said } from "../../rig/store/calls.ts";
import { RunningCluster } from "../../rig/store/clients.ts";

const test = suite("store: request guards");

test("no write accepts a timestamp ahead of the oracle in any field", () => {
  const cluster = new RunningCluster(1, {
    maxTs: { action: "error", syncMs: 15_000, driftMs: 60_000 },
  });
  const context = cluster.context();
  const [now, future] = [composeTimestamp(1000, 1), composeTimestamp(1e9, 1)];
  assert.is(said(cluster.send(prewriteCall(context, "k", "v", now))), "done");
  const txnInfos = [kv.TxnInfo.make({ txn: now, status: future })];
  const calls: TikvCall[] = [
    prewriteCall(context, "a", "v", future),
    prewriteCall(context, "a", "v", now, { minCommitTs: future, tryOnePc: true }),
    prewriteCall(context, "a", "v", now, { forUpdateTs: future }),
    lockCall(context, "a", now, { forUpdateTs: future }),
    lockCall(context, "a", now, { minCommitTs: future }),
    commitCall(context, "k", now, future),
    {
      method: "KvResolveLock",
      request: kv.ResolveLockRequest.make({ context, startVersion: now, commitVersion: future }),
    },
    { method: "KvResolveLock", request: kv.ResolveLockRequest.make({ context, txnInfos }) },
    {
      method: "KvTxnHeartBeat",
      request: kv.TxnHeartBeatRequest.make({ context, startVersion: now, minCommitTs: future }),
    },
    {
      method: "KvCleanup",
      request: kv.CleanupRequest.make({ context, startVersion: now, currentTs: future }),
    },
    { method: "KvFlush", request: kv.FlushRequest.make({ context, startTs: future }) },
  ];
  for (const call of calls) {
    assert.match(said(cluster.send(call)), /^region: /, call.method);
    assert.match(said(cluster.send(call)), "invalid max_ts update", call.method);
  }
  assert.is(said(cluster.send(commitCall(context, "k", now, now + 1n))), "done");
});

test("a range deletion that reaches beyond its region deletes nothing", () => {
  const cluster = new RunningCluster(1);
  cluster.split(["c", "m"]);
  const [context, startKey] = [cluster.context("e"), "d" as Key];
  cluster.send(prewriteCall(context, "e", "v", LATE, { tryOnePc: true }));
  const deletion = (endKey: Key): TikvCall => ({
    method: "KvDeleteRange",
    request: kv.DeleteRangeRequest.make({ context, startKey, endKey }),
  });
  for (const endKey of ["", "x"] as Key[]) {
    const request = kv.RawDeleteRangeRequest.make({ context, startKey, endKey });
    assert.match(said(cluster.send({ method: "RawDeleteRange", request })), "key is not in region");
    assert.match(said(cluster.send(deletion(endKey))), "key is not in region");
  }
  assert.is(said(cluster.send(getCall(context, "e", LATE + 9n))), "v");
  cluster.send(deletion("m" as Key));
  assert.is(said(cluster.send(getCall(context, "e", LATE + 9n))), "none");
});

test("a write that covers no key is refused, and so is a batch scan of an empty range", () => {
  const cluster = new RunningCluster(1);
  const errorOf = (method: TikvCall["method"], fields: object): string => {
    const request = TIKV_SERVICE.methods[method].request.make({
      context: cluster.context(),
      ...fields,
    });
    const { response } = cluster.send({ method, request } as TikvCall);
    return "kvs" in response
      ? (response.kvs[0]?.error?.abort ?? "")
      : (response as kv.RawPutResponse).error;
  };
  for (const method of ["KvDeleteRange", "RawDeleteRange"] as const) {
    assert.match(errorOf(method, { startKey: "b", endKey: "a" }), "invalid delete range command");
    for (const range of [{ startKey: "b", endKey: "c" }, { startKey: "b" }, {}])
      assert.is(errorOf(method, range), "");
  }
  const empty = { startKey: "b", endKey: "b" };
  assert.match(errorOf("KvDeleteRange", empty), "invalid delete range command");
  assert.is(errorOf("RawDeleteRange", empty), "");
  for (const method of ["RawBatchPut", "RawBatchDelete"] as const)
    assert.match(errorOf(method, {}), "an empty request");
  assert.match(errorOf("RawBatchPut", { ttls: [1n] }), "ttl is not enabled");
  const ranges = [empty];
  for (const reverse of [false, true])
    assert.is(errorOf("RawBatchScan", { ranges, reverse, eachLimit: 1 }), "Invalid KeyRange");
});

test("a split needs a key, and names left and right only if it makes two regions", () => {
  const cluster = new RunningCluster(1);
  const split = (...splitKeys: string[]): TikvReply => {
    const request = kv.SplitRegionRequest.make({
      context: cluster.context(),
      splitKeys: splitKeys as Key[],
    });
    return cluster.send({ method: "SplitRegion", request });
  };
  assert.is(said(split()), "region: no split key is specified");
  const { left, right, regions } = split("x", "y").response as kv.SplitRegionResponse;
  assert.equal([left, right, regions.length], [undefined, undefined, 3]);
});

test("a write that waits for a latch beyond its deadline is not executed", () => {
  const cluster = new RunningCluster(1);
  const [node, context] = [cluster.nodes[0]!, cluster.context()];
  node.stalled = true;
  cluster.ask(node, prewriteCall(context, "k", "v", LATE));
  const late = cluster.ask(
    node,
    commitCall({ ...context, maxExecutionDurationMs: 100 }, "k", LATE, LATE + 1n),
  );
  cluster.run(200);
  cluster.unstall(node);
  cluster.run(100);
  assert.match(said(cluster.replies.get(late)), "deadline is exceeded");
  assert.is(said(cluster.send(getCall(context, "k", LATE + 2n))), `locked by ${LATE}`);
});

test("a file-based transaction is refused", () => {
  const cluster = new RunningCluster(1);
  const call = prewriteCall(cluster.context(), "k", "v", LATE, { txnFileChunks: [1n] });
  assert.match(said(cluster.send(call)), "txn_file_chunks");
});

test.run();
