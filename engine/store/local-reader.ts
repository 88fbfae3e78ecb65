/**
 * Transactional reads between two steps, for a client in the store's process, as TiKV's local
 * reader serves them beside its Raft thread. It answers only if a step would return the same at
 * once. Locks, errors and waits for the disk are left to a step.
 */
import { EMPTY_KEY, type Key, keyAfter } from "../base/bytes.ts";
import { allows } from "../base/features.ts";
import { type KeyRange, within } from "../base/range.ts";
import { type Timestamp, ZERO_TIMESTAMP } from "../base/timestamp.ts";
import * as tree from "../base/tree.ts";
import { conflictWith, raise } from "../concurrency/concurrency.ts";
import { footprintOf } from "../mvcc/calls.ts";
import { get } from "../mvcc/command/get.ts";
import { rangeOfScan } from "../mvcc/command/scan.ts";
import { encodeKey } from "../mvcc/keys.ts";
import { snapshotOf } from "../mvcc/read/snapshot.ts";
import type { DirectPairs, DirectRead } from "../protocol/direct-reads.ts";
import { GetRequest, type GetResponse } from "../protocol/gen/kvrpcpb.ts";
import type { BatchGetResponse, ScanResponse } from "../protocol/gen/kvrpcpb.ts";
import type { Region } from "../protocol/gen/metapb.ts";
import { canReadLocally } from "../raft/query.ts";
import { isDetached } from "../region/detached.ts";
import { Registry } from "../region/registry.ts";
import type { Replica } from "../region/replica.ts";
import { stackView } from "../storage/lsm/reading/view.ts";
import { ReadBudget } from "../storage/read-budget.ts";
import { stackOf } from "../storage/state.ts";
import type { TableCache } from "../storage/table/cache.ts";
import { NO_WAIT } from "../storage/table/disk-reads.ts";
import { DEFAULT_STORE } from "./defaults.ts";
import { mvccSlice } from "./reads/mvcc-slices.ts";
import { START } from "./reads/slice.ts";
import { budgetedView, type RegionSnapshot } from "./reads/snapshot.ts";
import type { StoreState } from "./state.ts";
import { isOracleBehind } from "./timestamps/older-oracle.ts";

/**
 * Keeps later commits above the local reads. A read must be at or below a timestamp that the oracle
 * has issued, and the store raises `max_ts` to that timestamp before its next step. It is mutable,
 * so that a read does not copy the store's state.
 */
export class LocalReader {
  #issuedTs: Timestamp = ZERO_TIMESTAMP;

  /** The oracle has issued `ts`. */
  noteIssued(ts: Timestamp): void {
    if (ts > this.#issuedTs) this.#issuedTs = ts;
  }

  /** False if a read at `version` needs a newer timestamp from the oracle first. */
  covers(version: bigint): boolean {
    return version <= this.#issuedTs;
  }

  /** The value is a view of stored bytes. */
  get(
    state: StoreState,
    nowMs: number,
    tables: TableCache,
    key: Key,
    version: Timestamp,
  ): GetResponse | undefined {
    return this.covers(version) ? getLocally(state, nowMs, tables, key, version) : undefined;
  }

  /** A batch get or a scan within one region. The values are views of stored bytes. */
  read(
    state: StoreState,
    nowMs: number,
    tables: TableCache,
    call: DirectRead,
  ): DirectPairs | undefined {
    return this.covers(call.request.version) ? readLocally(state, nowMs, tables, call) : undefined;
  }

  /** The state with which the next step must begin. */
  beforeStep(state: StoreState): StoreState {
    const { timestamps } = state;
    if (this.#issuedTs <= timestamps.concurrency.maxTs) return state;
    const concurrency = raise(timestamps.concurrency, this.#issuedTs);
    return { ...state, timestamps: { ...timestamps, concurrency } };
  }
}

function getLocally(
  state: StoreState,
  nowMs: number,
  tables: TableCache,
  key: Key,
  version: Timestamp,
): GetResponse | undefined {
  const encoded = encodeKey(key);
  if (regionFor(state, nowMs, encoded, version) === undefined) return undefined;
  if (tree.get(state.timestamps.concurrency.locks, encoded) !== undefined) return undefined;
  const budget = new ReadBudget((state.config.reads ?? DEFAULT_STORE.reads).sliceWork);
  const stack = stackOf(state.storage);
  const request = GetRequest.make({ key, version, needCommitTs: true });
  const read = tables.attempt(NO_WAIT, 0, (view) => get(stackView(stack, view, budget), request));
  if (read.type !== "value" || budget.interrupted) return undefined;
  const { response } = read.value;
  return response.error === undefined ? response : undefined;
}

/** Runs the first slice of a step's read, with the budget that a step has for all new reads. */
function readLocally(
  state: StoreState,
  nowMs: number,
  tables: TableCache,
  call: DirectRead,
): DirectPairs | undefined {
  const { config } = state;
  const { version } = call.request;
  const range = encodedRangeOf(call);
  const region = regionFor(state, nowMs, range.start, version);
  if (region === undefined) return undefined;
  const bounds = { start: region.startKey, end: region.endKey };
  if (within(range, bounds).end !== range.end) return undefined;
  const { concurrency } = state.timestamps;
  const isLocked =
    concurrency.locks.size > 0 &&
    conflictWith(concurrency, snapshotOf(undefined, version), footprintOf(call)) !== undefined;
  if (isLocked) return undefined;
  const snapshot: RegionSnapshot = {
    stack: stackOf(state.storage),
    // Pessimistic locks conflict with no read.
    locks: undefined,
    emptyRanges: state.emptyRanges.ranges,
    bounds,
    mode: config.region.raw,
    // The two clocks matter only to raw reads, and to reads at `MAX_TIMESTAMP`.
    nowSeconds: 0,
    oracleMs: 0,
    mayCount: allows(state.storage.log.level, "range_calls"),
  };
  const budget = new ReadBudget((config.reads ?? DEFAULT_STORE.reads).stepWork, "lock");
  const read = tables.attempt(NO_WAIT, 0, (reader) => {
    const view = budgetedView(snapshot, reader, budget);
    return mvccSlice(call, { snapshot, view, budget, at: START });
  });
  if (read.type !== "value") return undefined;
  const { fragment, next, emptyRanges = [] } = read.value;
  // Only a step can record an empty range, which later scans skip.
  if (fragment === undefined || emptyRanges.length > 0) return undefined;
  const scanned = fragment.response as BatchGetResponse & Partial<ScanResponse>;
  const { pairs, error } = scanned;
  if (error !== undefined || pairs.some((pair) => pair.error !== undefined)) return undefined;
  const hasMore = next !== undefined || scanned.hasMore === true;
  return hasMore && (call.method !== "KvScan" || pairs.length === 0)
    ? undefined
    : { pairs, hasMore, omitted: scanned.omitted ?? 0 };
}

/** A range that has all keys of the read. */
function encodedRangeOf({ method, request }: DirectRead): KeyRange {
  if (method === "KvScan") return rangeOfScan(request);
  let least = request.keys[0] ?? EMPTY_KEY;
  let greatest = least;
  for (const key of request.keys) {
    if (key < least) least = key;
    else if (key > greatest) greatest = key;
  }
  return { start: encodeKey(least), end: keyAfter(encodeKey(greatest)) };
}

/** The region of an encoded key, if this store may read it at `version` now. */
function regionFor(
  state: StoreState,
  nowMs: number,
  key: Key,
  version: bigint,
): Region | undefined {
  if (isOracleBehind(state)) return undefined;
  const { config, disk, safePoint } = state;
  if (!disk.opened || disk.failure !== undefined || config.region.raw.ttlEnabled) return undefined;
  if (safePoint === undefined || version < safePoint) return undefined;
  const replica = new Registry(state.replicas).at(key);
  return replica !== undefined && servesReads(replica, nowMs) ? replica.region : undefined;
}

const servesReads = (replica: Replica, nowMs: number): boolean =>
  (replica.damaged ?? replica.merge) === undefined &&
  !replica.region.isInFlashback &&
  !isDetached(replica) &&
  canReadLocally(replica.raft, nowMs);
