/** The etcd keys through which TiDB and garbage collection coordinate. */
import { type Key, keyFromBytes, keyToBytes, prefixEnd } from "../../base/bytes.ts";
import * as tree from "../../base/tree.ts";
import { Event_EventType, KeyValue } from "../../protocol/gen/mvccpb.ts";
import type { RunningTransaction, SafePoints } from "../safe-point.ts";
import { boundHistory, emptyStore, type EtcdStore, putKey, withEvent, withPair } from "./store.ts";

/** The transaction safe point as decimal text. Clients read it here. */
export const SAFE_POINT_KEY = "/tidb/store/gcworker/saved_safe_point" as Key;
/** Each TiDB server keeps the start of its oldest transaction below this prefix, under a lease. */
const MIN_START_PREFIX = "/tidb/server/minstartts/" as Key;
/** Written without a lease when the first TiDB server starts. */
const SCHEMA_VERSION_KEY = "/tidb/ddl/global_schema_version" as Key;
const MAX_TIMESTAMP_DIGITS = 20;

interface Source {
  readonly etcd: EtcdStore | undefined;
  readonly safePoints: SafePoints;
}

/**
 * The catalog's etcd store. Until the first etcd command nothing is stored: the safe point is then
 * the only key, and each of its moves was a revision.
 */
export function etcdOf({ etcd, safePoints }: Source): EtcdStore {
  if (etcd !== undefined) return etcd;
  const { moves, transaction } = safePoints;
  if (moves === 0) return emptyStore();
  const kv = KeyValue.make({
    key: SAFE_POINT_KEY,
    createRevision: 2,
    modRevision: 1 + moves,
    version: moves,
    value: decimal(transaction),
  });
  const store = withPair({ ...emptyStore(), compacted: kv.modRevision }, kv);
  return withEvent(store, { type: Event_EventType.PUT, kv, prevKv: undefined });
}

/** The stored etcd store after the safe points have become `next`. */
export function publishSafePoint(
  { etcd, safePoints }: Source,
  next: SafePoints,
  keyspace?: number,
): EtcdStore | undefined {
  if (etcd === undefined || next.transaction === safePoints.transaction) return etcd;
  const pair = {
    key: keyIn(keyspace, SAFE_POINT_KEY),
    value: decimal(next.transaction),
    lease: 0n,
  };
  return boundHistory(putKey(etcd, etcd.revision + 1, pair));
}

/** A value that is no timestamp counts as 0 and stops collection, which loses nothing. */
export function oldestTransaction(
  { etcd }: Source,
  keyspace?: number,
): RunningTransaction | undefined {
  if (etcd === undefined) return undefined;
  let oldest: RunningTransaction | undefined;
  const prefix = keyIn(keyspace, MIN_START_PREFIX);
  for (const [key, { value }] of tree.entries(etcd.keys, prefix, prefixEnd(prefix))) {
    const text = value.length > MAX_TIMESTAMP_DIGITS ? "" : keyFromBytes(value);
    const startTs = /^\d+$/.test(text) ? BigInt(text) : 0n;
    if (oldest === undefined || startTs < oldest.startTs) oldest = { key, startTs };
  }
  return oldest;
}

/** Stays true while TiDB is stopped: its retention settings must hold then too. */
export const isUsedByTidb = ({ etcd }: Source, keyspace?: number): boolean =>
  etcd !== undefined && tree.has(etcd.keys, keyIn(keyspace, SCHEMA_VERSION_KEY));

const decimal = (value: bigint): Uint8Array => keyToBytes(value.toString() as Key);

/** A TiDB with a keyspace keeps its keys below a prefix. */
const keyIn = (keyspace: number | undefined, key: Key): Key =>
  keyspace === undefined ? key : (`/keyspaces/tidb/${keyspace}${key}` as Key);
