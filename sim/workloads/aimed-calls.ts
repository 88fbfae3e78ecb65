/**
 * Reads and writes of every kind for a key of any workload. They bypass the network, so that they
 * arrive at a chosen moment. Their replies are dropped: the step checks judge them. The writes
 * change no value: they belong to a transaction that never commits, and use a key of their own
 * beside the given one.
 */
import { Key, keyAfter } from "../../engine/base/bytes.ts";
import { composeTimestamp, physicalOf, Timestamp } from "../../engine/base/timestamp.ts";
import { RequestType } from "../../engine/coprocessor/handler.ts";
import { decodeKey } from "../../engine/mvcc/keys.ts";
import * as kv from "../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../engine/protocol/services.ts";
import type { Replica } from "../../engine/region/replica.ts";
import { isCopy } from "../checkers/backups.ts";
import { publishedOf } from "../checkers/published-state.ts";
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

function userKeyOf(world: World, storedKey: Key): Key | undefined {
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

/** No run draws so many timestamps in a millisecond. */
const UNUSED_LOGICAL = 200_000;

export function writesOf(
  world: World,
  { region, peer }: Replica,
  storedKey: Key,
): readonly TikvCall[] {
  const context = contextOf(region, peer);
  const beside = userKeyOf(world, storedKey);
  if (beside === undefined || isCopy(beside)) return [];
  const key = Key(`${beside}\0aimed`);
  if (!clientState(world).isTransactional) return rawWrites(context, key);
  const issuedMs = physicalOf(Timestamp(publishedOf(world).issuedTs));
  if (issuedMs === 0) return [];
  return transactionalWrites(context, key, composeTimestamp(issuedMs - 1, UNUSED_LOGICAL));
}

function transactionalWrites(context: kv.Context, key: Key, ts: bigint): readonly TikvCall[] {
  const keys = { startVersion: ts, keys: [key] };
  const primary = { startVersion: ts, primaryLock: key };
  const status = { primaryKey: key, lockTs: ts, currentTs: ts, rollbackIfNotExist: true };
  // None of these leaves a lock, because the key has no value.
  const locks = [kv.Mutation.make({ op: kv.Op.PessimisticLock, key })];
  const lock = { mutations: locks, forUpdateTs: ts, returnValues: true, lockOnlyIfExists: true };
  const mutations = [kv.Mutation.make({ op: kv.Op.CheckNotExists, key })];
  const flush = { mutations, primaryKey: key, startTs: ts, minCommitTs: ts + 1n, generation: 1 };
  return [
    callOf("KvPessimisticLock", context, { ...primary, ...lock }),
    callOf("KvPrewrite", context, { ...primary, mutations }),
    callOf("KvFlush", context, flush),
    callOf("KVPessimisticRollback", context, { ...keys, forUpdateTs: ts }),
    callOf("KvTxnHeartBeat", context, primary),
    callOf("KvCommit", context, { ...keys, commitVersion: ts + 1n }),
    callOf("KvCheckTxnStatus", context, status),
    callOf("KvCheckSecondaryLocks", context, keys),
    callOf("KvBatchRollback", context, keys),
    callOf("KvCleanup", context, { startVersion: ts, key }),
    callOf("KvResolveLock", context, keys),
  ];
}

function rawWrites(context: kv.Context, key: Key): readonly TikvCall[] {
  const value = Uint8Array.of(1);
  return [
    callOf("RawDelete", context, { key }),
    callOf("RawBatchDelete", context, { keys: [key] }),
    callOf("RawDeleteRange", context, { startKey: key, endKey: keyAfter(key) }),
    callOf("RawCompareAndSwap", context, { key, value, previousValue: value }),
  ];
}
