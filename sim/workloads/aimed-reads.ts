/**
 * Reads of every kind for a key of any workload. They bypass the network, so that they arrive at a
 * chosen moment. Their replies are dropped: the step checks judge them.
 */
import { type Key, keyAfter } from "../../engine/base/bytes.ts";
import { RequestType } from "../../engine/coprocessor/handler.ts";
import { decodeKey } from "../../engine/mvcc/keys.ts";
import * as kv from "../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../engine/protocol/services.ts";
import type { Replica } from "../../engine/region/replica.ts";
import { publishedOf } from "../checkers/published/state.ts";
import { clientState } from "../cluster/client-state.ts";
import { contextOf } from "../cluster/replicas.ts";
import type { World } from "../kernel/world.ts";
import { callOf } from "./calls.ts";

/** `storedKey` lies in the replica's region. None if it is no key that a client could name. */
export function readsOf(
  world: World,
  { region, peer, raft }: Replica,
  storedKey: Key,
): readonly TikvCall[] {
  const context = contextOf(region, peer, { replicaRead: raft.role !== "leader" });
  const key = userKeyOf(world, storedKey);
  if (key === undefined) return [];
  return clientState(world).isTransactional
    ? transactionalReads(context, key, publishedOf(world).issuedTs)
    : rawReads(context, key);
}

export function userKeyOf(world: World, storedKey: Key): Key | undefined {
  if (storedKey === "") return keyAfter(storedKey);
  return clientState(world).isTransactional ? decodeKey(storedKey) : storedKey;
}

function transactionalReads(context: kv.Context, key: Key, version: bigint): readonly TikvCall[] {
  const end = keyAfter(key);
  const range = { startKey: key, endKey: end, limit: 1 };
  const stale = { ...context, replicaRead: false, staleRead: true };
  const checksum = { tp: RequestType.Checksum, ranges: [{ start: key, end }], startTs: version };
  return [
    callOf("KvGet", context, { key, version }),
    callOf("KvGet", stale, { key, version }),
    callOf("KvBatchGet", context, { keys: [key], version }),
    callOf("KvScan", context, { ...range, version }),
    callOf("KvScan", context, { ...range, startKey: end, endKey: key, reverse: true, version }),
    callOf("KvScanLock", context, { ...range, maxVersion: version }),
    callOf("Coprocessor", context, checksum),
    callOf("KvBufferBatchGet", context, { keys: [key], version }),
    callOf("MvccGetByKey", context, { key }),
    callOf("MvccGetByStartTs", context, { startTs: version }),
  ];
}

function rawReads(context: kv.Context, key: Key): readonly TikvCall[] {
  const range = { startKey: key, endKey: keyAfter(key) };
  return [
    callOf("RawGet", context, { key }),
    callOf("RawGetKeyTTL", context, { key }),
    callOf("RawBatchGet", context, { keys: [key] }),
    callOf("RawScan", context, { ...range, limit: 1 }),
    callOf("RawBatchScan", context, { ranges: [range], eachLimit: 1 }),
    callOf("RawChecksum", context, { ranges: [range] }),
  ];
}
