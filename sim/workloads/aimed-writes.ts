/**
 * Writes of every kind that change no value, sent as the reads of `aimed-reads.ts` are. They belong
 * to a transaction that never commits, and use a key of their own beside the given one.
 */
import { Key, keyAfter } from "../../engine/base/bytes.ts";
import { composeTimestamp, physicalOf, Timestamp } from "../../engine/base/timestamp.ts";
import * as kv from "../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../engine/protocol/services.ts";
import type { Replica } from "../../engine/region/replica.ts";
import { isCopy } from "../checkers/backups.ts";
import { publishedOf } from "../checkers/published/state.ts";
import { clientState } from "../cluster/client-state.ts";
import type { World } from "../kernel/world.ts";
import { userKeyOf } from "./aimed-reads.ts";

/** No run draws so many timestamps in a millisecond. */
const UNUSED_LOGICAL = 200_000;

export function writesOf(
  world: World,
  { region, peer }: Replica,
  storedKey: Key,
): readonly TikvCall[] {
  const context = kv.Context.make({ regionId: region.id, regionEpoch: region.regionEpoch, peer });
  const beside = userKeyOf(world, storedKey);
  if (beside === undefined || isCopy(beside)) return [];
  const key = Key(`${beside}\0aimed`);
  if (!clientState(world).isTransactional) return rawWrites(context, key);
  const issuedMs = physicalOf(Timestamp(publishedOf(world).issuedTs));
  if (issuedMs === 0) return [];
  return transactionalWrites(context, key, composeTimestamp(issuedMs - 1, UNUSED_LOGICAL));
}

function transactionalWrites(context: kv.Context, key: Key, ts: bigint): readonly TikvCall[] {
  const common = { context, startVersion: ts };
  const keys = { ...common, keys: [key] };
  const primary = { ...common, primaryLock: key };
  const status = { context, primaryKey: key, lockTs: ts, currentTs: ts, rollbackIfNotExist: true };
  // None of these leaves a lock, because the key has no value.
  const lock = kv.PessimisticLockRequest.make({
    ...primary,
    mutations: [kv.Mutation.make({ op: kv.Op.PessimisticLock, key })],
    forUpdateTs: ts,
    returnValues: true,
    lockOnlyIfExists: true,
  });
  const mutations = [kv.Mutation.make({ op: kv.Op.CheckNotExists, key })];
  return [
    { method: "KvPessimisticLock", request: lock },
    { method: "KvPrewrite", request: kv.PrewriteRequest.make({ ...primary, mutations }) },
    {
      method: "KvFlush",
      request: kv.FlushRequest.make({
        context,
        mutations,
        primaryKey: key,
        startTs: ts,
        minCommitTs: ts + 1n,
        generation: 1,
      }),
    },
    {
      method: "KVPessimisticRollback",
      request: kv.PessimisticRollbackRequest.make({ ...keys, forUpdateTs: ts }),
    },
    { method: "KvTxnHeartBeat", request: kv.TxnHeartBeatRequest.make(primary) },
    { method: "KvCommit", request: kv.CommitRequest.make({ ...keys, commitVersion: ts + 1n }) },
    { method: "KvCheckTxnStatus", request: kv.CheckTxnStatusRequest.make(status) },
    { method: "KvCheckSecondaryLocks", request: kv.CheckSecondaryLocksRequest.make(keys) },
    { method: "KvBatchRollback", request: kv.BatchRollbackRequest.make(keys) },
    { method: "KvCleanup", request: kv.CleanupRequest.make({ ...common, key }) },
    { method: "KvResolveLock", request: kv.ResolveLockRequest.make(keys) },
  ];
}

function rawWrites(context: kv.Context, key: Key): readonly TikvCall[] {
  const value = Uint8Array.of(1);
  const range = { context, startKey: key, endKey: keyAfter(key) };
  return [
    { method: "RawDelete", request: kv.RawDeleteRequest.make({ context, key }) },
    { method: "RawBatchDelete", request: kv.RawBatchDeleteRequest.make({ context, keys: [key] }) },
    { method: "RawDeleteRange", request: kv.RawDeleteRangeRequest.make(range) },
    {
      method: "RawCompareAndSwap",
      request: kv.RawCASRequest.make({ context, key, value, previousValue: value }),
    },
  ];
}
