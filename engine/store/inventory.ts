/**
 * What a store contributes to rebuilding a lost PD, in pages of bounded work. A position is one
 * letter and a key: `r` for replicas, then `l` and `w` for the timestamps in `lock` and `write`.
 * Timestamps move from the Raft log to locks and on to versions, so this order misses none.
 */
import { idKey, readSafeU64 } from "../base/big-endian.ts";
import { EMPTY_KEY, type Key, keyToBytes } from "../base/bytes.ts";
import { nextIndex } from "../base/ids.ts";
import type { Now } from "../base/time.ts";
import { ZERO_TIMESTAMP, maxTimestamp } from "../base/timestamp.ts";
import * as idMap from "../base/id-map.ts";
import * as tree from "../base/tree.ts";
import { decodeLock, holdersOf } from "../mvcc/record/lock.ts";
import type { Region } from "../protocol/gen/metapb.ts";
import { StoreInventory } from "../protocol/gen/recoverypb.ts";
import { slice } from "../raft/log.ts";
import { decodeWrite } from "../mvcc/record/write.ts";
import { keyOfVersion, decodeKey } from "../mvcc/keys.ts";
import { isInitialized } from "../region/descriptor.ts";
import type { TableReader } from "../storage/lsm/memtable/stack.ts";
import { stackView } from "../storage/lsm/reading/view.ts";
import { ReadBudget } from "../storage/read-budget.ts";
import { stackOf } from "../storage/state.ts";
import type { ColumnFamily } from "../storage/types.ts";
import { describeStore } from "./pd/registration.ts";
import { issuedMs, putsOf, recordMs } from "./timestamps/record-times.ts";
import type { StoreState } from "./state.ts";

export const REPLICAS_START = "r" as Key;
export const RECORDS_START = "l" as Key;

const REPLICAS_PER_PAGE = 512;
const PAGE_WORK = 8 << 20;

/** Undefined if the store has never joined a cluster. Corrupt blocks read as empty. */
export function inventoryPage(
  state: StoreState,
  tables: TableReader,
  now: Now,
  position: Key,
): StoreInventory | undefined {
  const { identity, safePoint } = state;
  if (identity === undefined) return undefined;
  const from = position.slice(1) as Key;
  const page = position.startsWith(REPLICAS_START)
    ? replicaPage(state, from)
    : recordPage(state, tables, position.startsWith(RECORDS_START) ? "lock" : "write", from);
  const {
    oracle: { sample },
    concurrency,
  } = state.timestamps;
  const oracleMs = sample === undefined ? 0 : sample.ms + now.monotonicMs - sample.askedAt;
  const recordedMs = Math.max(
    1,
    page.latestMs,
    state.pd.marks.last?.windowEnd ?? 0,
    issuedMs(concurrency.maxTs),
  );
  return {
    ...page,
    clusterId: identity.cluster,
    store: describeStore({ storeConfig: state.config, pd: state.pd, store: identity.store }),
    featureLevel: state.storage.log.level,
    maxId: Math.max(page.maxId, identity.store),
    latestMs: Math.ceil(Math.max(recordedMs, now.wallMs, oracleMs)),
    recordedMs,
    oracleMs: Math.ceil(oracleMs),
    synced: sample !== undefined && safePoint !== undefined,
    txnSafePoint: [...state.keyspaceSafePoints.values()].reduce(
      (a, b) => maxTimestamp(a, b),
      safePoint ?? ZERO_TIMESTAMP,
    ),
    gcSafePoint: state.gc.safePoint,
    policy: position === REPLICAS_START ? state.pd.access.policy : undefined,
  };
}

function replicaPage({ replicas, wire }: StoreState, from: Key): StoreInventory {
  const regions: Region[] = [];
  let maxId = 0;
  let latestMs = 0;
  let lastExpiryMs = 0;
  let work = 0;
  const first = from.length === 8 ? readSafeU64(keyToBytes(from), 0) : undefined;
  for (const [id, { region, peer, raft, applied }] of idMap.entries(replicas.byId, first)) {
    if (regions.length === REPLICAS_PER_PAGE || work > PAGE_WORK)
      return StoreInventory.make({
        regions,
        maxId,
        latestMs,
        lastExpiryMs,
        next: (REPLICAS_START + idKey(id)) as Key,
      });
    if (isInitialized(region)) regions.push(region);
    maxId = Math.max(
      maxId,
      region.id,
      peer.id,
      ...region.peers.flatMap((other) => [other.id, other.storeId]),
    );
    for (const logged of slice(raft.log, nextIndex(applied), raft.log.last)) {
      work += logged.data.length;
      for (const { cf, key, value } of putsOf(logged, wire)) {
        latestMs = Math.max(latestMs, recordMs(cf, key, value));
        lastExpiryMs = Math.max(lastExpiryMs, expiryMs(cf, key, value) ?? 0);
      }
    }
  }
  for (const [, { region, peer }] of tree.entries(replicas.tombstones))
    maxId = Math.max(maxId, region, peer);
  return StoreInventory.make({ regions, maxId, latestMs, lastExpiryMs });
}

function recordPage(
  { storage }: StoreState,
  tables: TableReader,
  cf: "lock" | "write",
  from: Key,
): StoreInventory {
  const budget = new ReadBudget(PAGE_WORK, cf);
  const cursor = stackView(stackOf(storage), tables, budget).cursor(cf, {
    lower: from,
    upper: EMPTY_KEY,
  });
  let latestMs = 0;
  let lastExpiryMs = 0;
  /** The key whose newest value has been seen. */
  let seen: Key | undefined;
  for (cursor.seek(from); cursor.valid; cursor.next()) {
    const { key, value } = cursor;
    latestMs = Math.max(latestMs, recordMs(cf, key, value));
    const expiresAtMs = keyOfVersion(key) === seen ? undefined : expiryMs(cf, key, value);
    if (expiresAtMs === undefined) continue;
    lastExpiryMs = Math.max(lastExpiryMs, expiresAtMs);
    if (cf === "write") seen = keyOfVersion(key);
  }
  const following = cf === "lock" ? "w" : "";
  const next = budget.stoppedAt === undefined ? following : cf.charAt(0) + budget.stoppedAt;
  return StoreInventory.make({ latestMs, lastExpiryMs, next: next as Key });
}

/** When a record's value expires, 0 for never; undefined if it neither puts nor deletes one. */
function expiryMs(cf: ColumnFamily, key: Key, value: Uint8Array): number | undefined {
  if (cf === "lock" && decodeKey(key) !== undefined) {
    const decoded = decodeLock(value);
    return decoded.ok ? holdersOf(decoded.lock)[0]?.expiresAtMs : undefined;
  }
  if (cf !== "write" || decodeKey(keyOfVersion(key)) === undefined) return undefined;
  const decoded = decodeWrite(value);
  if (!decoded.ok) return undefined;
  const { type, expiresAtMs } = decoded.write;
  return type === "put" || type === "delete" ? expiresAtMs : undefined;
}
