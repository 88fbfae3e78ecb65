/**
 * Resolved timestamps. A leader gets a timestamp T from the oracle, raises `max_ts` to it and scans
 * the locks of its region. A transaction without a lock by then commits above T: its commit
 * timestamp is drawn after all its locks exist, or calculated above `max_ts`. So no new commit
 * falls at or below the minimum of T and the bounds of the locks, and all earlier commits are
 * applied when the scan ends. Any replica that has applied that index can read at that timestamp,
 * under any leader. This holds for the keys, so it outlasts splits and merges of their region.
 */
import { type Key, keyAfter } from "../base/bytes.ts";
import type { LogIndex } from "../base/ids.ts";
import type { KeyRange } from "../base/range.ts";
import { type Timestamp, ZERO_TIMESTAMP, maxTimestamp } from "../base/timestamp.ts";
import * as tree from "../base/tree.ts";
import { isExpired } from "../mvcc/key/rollback.ts";
import { decodeKey } from "../mvcc/keys.ts";
import { scanLocks } from "../mvcc/read/locks.ts";
import { MvccReader } from "../mvcc/read/reader.ts";
import type { Lock } from "../mvcc/record/lock.ts";
import { lockInfoOf } from "../mvcc/refusal.ts";
import type { LockInfo } from "../protocol/gen/kvrpcpb.ts";
import type { KvView } from "../storage/view.ts";
import type { Concurrency } from "./concurrency.ts";

/** No entry after `index` commits at or below `ts` while the region has this version. */
export interface ResolvedTs {
  readonly version: number;
  readonly index: LogIndex;
  readonly ts: Timestamp;
}

/** The greatest timestamp at which the lock blocks no read. */
export const boundOf = ({ startTs, minCommitTs }: Lock): Timestamp =>
  (maxTimestamp(startTs, minCommitTs) - 1n) as Timestamp;

/** Only puts and deletes affect readers. */
const changes = ({ type }: Lock): boolean => type === "put" || type === "delete";

const lesser = (a: Timestamp, b: Timestamp): Timestamp => (a < b ? a : b);

/** The minimum of `ts` and the bounds of the in-memory locks in `range`. */
export function boundInMemory(
  { locks }: Concurrency,
  { start, end }: KeyRange,
  ts: Timestamp,
): Timestamp {
  let bound = ts;
  for (const [, { lock }] of tree.entries(locks, start, end)) bound = lesser(bound, boundOf(lock));
  return bound;
}

export interface ScannedLocks {
  readonly bound: Timestamp;
  /** Where the scan continues; undefined at its end. */
  readonly next: Key | undefined;
  readonly count: number;
  /** Whether every record could be read. */
  readonly isSound: boolean;
  /**
   * One lock of each asynchronous commit that had expired at `abandonedAt`. Its `secondaries` are
   * all other keys of the commit that the scan has seen.
   */
  readonly abandoned: readonly LockInfo[];
}

/** The most abandoned commits that one scan reports. The next round finds the others. */
const MAX_ABANDONED = 64;

/** A lock and all known keys of its commit, by start timestamp and primary key. */
type Abandoned = Map<string, { readonly info: LockInfo; readonly keys: Set<Key> }>;

function addAbandoned(found: Abandoned, lock: Lock, user: Key | undefined): void {
  const name = `${lock.startTs} ${lock.primary}`;
  if (user === undefined || (!found.has(name) && found.size >= MAX_ABANDONED)) return;
  const commit = found.getOrInsertComputed(name, () => ({
    info: lockInfoOf(lock, user),
    keys: new Set(),
  }));
  for (const key of [user, ...(lock.secondaries ?? [])])
    if (key !== commit.info.key) commit.keys.add(key);
}

/** The minimum of `ts` and the bounds of the first `limit` stored locks in `range`. */
export function boundInData(
  view: KvView,
  range: KeyRange,
  ts: Timestamp,
  limit: number,
  abandonedAt: Timestamp,
): ScannedLocks {
  const reader = new MvccReader(view);
  const found: Abandoned = new Map();
  let bound = ts;
  let count = 0;
  let next: Key | undefined;
  for (const { key, lock } of scanLocks(reader, range, () => true)) {
    if (changes(lock)) bound = lesser(bound, boundOf(lock));
    if (lock.secondaries !== undefined && isExpired(lock, abandonedAt))
      addAbandoned(found, lock, decodeKey(key));
    count += 1;
    if (count < limit) continue;
    next = keyAfter(key);
    break;
  }
  const abandoned = [...found.values()].map(({ info, keys }) => ({
    ...info,
    secondaries: [...keys],
  }));
  return { bound, next, count, isSound: reader.damage === undefined, abandoned };
}

/**
 * Adds an update and keeps at most three: the greatest of the latest version that is applied, and
 * the first and last that are not applied.
 */
export function remember(
  known: readonly ResolvedTs[],
  update: ResolvedTs,
  applied: LogIndex,
): readonly ResolvedTs[] {
  // The usual case, once per idle region and round.
  const only = known.length === 1 ? known[0]! : undefined;
  if (only !== undefined && only.index <= applied && update.index <= applied)
    return supersedes(update, only) ? [update] : known;
  const all = [...known, update];
  const reached = all.filter(({ index }) => index <= applied);
  const ahead = all.filter(({ index }) => index > applied).sort((a, b) => a.index - b.index);
  const best = reached.reduce<ResolvedTs | undefined>(
    (one, other) => (one === undefined || supersedes(other, one) ? other : one),
    undefined,
  );
  const [next] = ahead;
  const last = ahead.at(-1);
  const kept = [best, next, last === next ? undefined : last];
  return kept.filter((one) => one !== undefined);
}

const supersedes = (a: ResolvedTs, b: ResolvedTs): boolean =>
  a.version === b.version ? a.ts > b.ts : a.version > b.version;

/** The safe ts: the greatest resolved timestamp whose index is applied, or 0. */
export function safeTs(
  known: readonly ResolvedTs[],
  version: number,
  applied: LogIndex,
): Timestamp {
  let greatest = ZERO_TIMESTAMP;
  for (const resolved of known) {
    if (resolved.version !== version || resolved.index > applied) continue;
    greatest = maxTimestamp(greatest, resolved.ts);
  }
  return greatest;
}
