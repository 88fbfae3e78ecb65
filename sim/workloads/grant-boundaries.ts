/** Requests that change nothing, with keys at and beside the boundaries of a grant. */
import { type Key, keyAfter, prefixEnd } from "../../engine/base/bytes.ts";
import * as kv from "../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../engine/protocol/services.ts";
import { below, between, pick, type Random, shuffled } from "../base/random.ts";

/** `version` is a timestamp that no transaction has. */
export function boundaryCall(
  random: Random,
  prefix: Key,
  version: bigint,
  context: kv.Context,
): TikvCall {
  const end = prefixEnd(prefix);
  const ascending = [
    prefix.slice(0, -1),
    prefix,
    keyAfter(prefix),
    `${prefix}\xff`,
    end,
    keyAfter(end),
  ] as Key[];
  const first = below(random, ascending.length - 1);
  const [startKey, endKey] = [
    ascending[first]!,
    ascending[between(random, first + 1, ascending.length - 1)]!,
  ];
  const keys = shuffled(random, [startKey, endKey]);
  const key = keys[0]!;
  const range = { context, startKey, endKey, limit: 1 };
  const own = { context, startVersion: version };
  return pick<TikvCall>(random, [
    { method: "KvGet", request: kv.GetRequest.make({ context, key, version }) },
    { method: "KvBatchGet", request: kv.BatchGetRequest.make({ context, keys, version }) },
    {
      method: "KvBufferBatchGet",
      request: kv.BufferBatchGetRequest.make({ context, keys, version }),
    },
    { method: "MvccGetByKey", request: kv.MvccGetByKeyRequest.make({ context, key }) },
    { method: "KvScan", request: kv.ScanRequest.make({ ...range, version }) },
    {
      method: "KvScan",
      request: kv.ScanRequest.make({
        ...range,
        startKey: endKey,
        endKey: startKey,
        reverse: true,
        version,
      }),
    },
    { method: "KvScanLock", request: kv.ScanLockRequest.make({ ...range, maxVersion: version }) },
    {
      method: "KvTxnHeartBeat",
      request: kv.TxnHeartBeatRequest.make({ ...own, primaryLock: key }),
    },
    {
      method: "KVPessimisticRollback",
      request: kv.PessimisticRollbackRequest.make({ ...own, keys, forUpdateTs: version }),
    },
  ]);
}
