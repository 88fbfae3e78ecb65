/** Requests that change nothing, with keys at and beside the boundaries of a grant. */
import { type Key, keyAfter, prefixEnd } from "../../engine/base/bytes.ts";
import * as kv from "../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../engine/protocol/services.ts";
import { below, between, pick, type Random, shuffled } from "../base/random.ts";
import { callOf } from "./calls.ts";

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
  const range = { startKey, endKey, limit: 1 };
  return pick<TikvCall>(random, [
    callOf("KvGet", context, { key, version }),
    callOf("KvBatchGet", context, { keys, version }),
    callOf("KvBufferBatchGet", context, { keys, version }),
    callOf("MvccGetByKey", context, { key }),
    callOf("KvScan", context, { ...range, version }),
    callOf("KvScan", context, {
      limit: 1,
      startKey: endKey,
      endKey: startKey,
      reverse: true,
      version,
    }),
    callOf("KvScanLock", context, { ...range, maxVersion: version }),
    callOf("KvTxnHeartBeat", context, { startVersion: version, primaryLock: key }),
    callOf("KVPessimisticRollback", context, { startVersion: version, keys, forUpdateTs: version }),
  ]);
}
