/**
 * The GC sweep: scans the versions of a range for garbage at a safe point. It covers what
 * compactions do not reach, and what the compaction filter must keep.
 */
import type { Key } from "../base/bytes.ts";
import type { KeyRange } from "../base/range.ts";
import { maxTimestamp, type Timestamp, ZERO_TIMESTAMP } from "../base/timestamp.ts";
import type { KvOperation } from "../storage/types.ts";
import type { KvCursor, KvView } from "../storage/view.ts";
import type { ReadBudget } from "../storage/read-budget.ts";
import { Draft } from "./draft.ts";
import { earlierExpiry } from "./expiry.ts";
import { collectGarbage, drop, GcFilter, isNeededRollback } from "./gc.ts";
import { afterVersions, decodeKey, keyOfVersion, timestampOfVersion, versionKey } from "./keys.ts";
import { decodeWrite } from "./record/write.ts";
import { type KeyspaceSafePoints, NO_KEYSPACE_SAFE_POINTS, safePointOf } from "../base/keyspace.ts";

/** After this many steps over entries that it does not need, the sweep seeks past the rest. */
const NEAR_STEPS = 8;

export interface WithinKey {
  /** The first record not yet examined. */
  readonly from: Key;
  readonly isOlder: boolean;
}

export interface Swept {
  /** The deletes that remove the garbage. */
  readonly operations: readonly KvOperation[];
  /** Where to continue once the operations are applied; undefined at the end of the range. */
  readonly next: Key | undefined;
  /** Present if the next batch continues among the versions of the key `next`. */
  readonly within?: WithinKey;
  /** The number of records examined. */
  readonly looked: number;
  /** Whether there are versions that a later safe point may make garbage, without a write. */
  readonly newer: boolean;
  /** The earliest expiry among the puts that stay; absent or 0 if none expires. */
  readonly expiresAtMs?: number;
  /** The highest `collectedTs` of its keys (`gc.ts`); absent or 0 if there is none. */
  readonly collectedTs?: Timestamp;
}

export interface SweepOptions {
  readonly keyspaces?: KeyspaceSafePoints;
  /** The budget of the view, which also counts tombstones. */
  readonly budget?: ReadBudget;
  /** `within` of the previous batch, whose `next` is the start of the range. */
  readonly within?: WithinKey | undefined;
  /** Has a version of each key that may have garbage. Other keys are not examined. */
  readonly candidates?: KvView | undefined;
}

/** Sweeps [start, end) until about `limit` records are examined. An empty end is unbounded. */
export function sweep(
  view: KvView,
  { start, end }: KeyRange,
  unified: Timestamp,
  limit: number,
  { keyspaces = NO_KEYSPACE_SAFE_POINTS, budget, within, candidates }: SweepOptions = {},
): Swept {
  if (within !== undefined)
    return sweepKey(view, start, safePointOf(start, unified, keyspaces), limit, within);
  const cursor = view.cursor("write", { lower: start, upper: end });
  const operations: KvOperation[] = [];
  let looked = 0;
  let newer = false;
  let expiresAtMs = 0;
  let collectedTs = ZERO_TIMESTAMP;
  const upTo = (next: Key | undefined): Swept => ({
    operations,
    next,
    looked,
    newer,
    expiresAtMs,
    collectedTs,
  });
  const outOfBudgetAt = (key: Key): Swept => {
    if (key > start) return upTo(key);
    // Starting at this key again would never end.
    const from = versionKey(key, safePointOf(key, unified, keyspaces));
    return { ...upTo(key), within: { from, isOlder: false } };
  };
  const candidate = candidates?.cursor("write", { lower: start, upper: end });
  candidate?.seek(start);
  const first = candidateFrom(candidate, start);
  if (first === undefined) return upTo(undefined);
  for (cursor.seek(first); cursor.valid;) {
    const stored = cursor.key;
    const key = keyOfVersion(stored);
    if (looked >= limit) return upTo(key);
    const next = candidateFrom(candidate, key);
    if (next === undefined) return upTo(undefined);
    if (next > stored) {
      looked += advance(cursor, next);
      continue;
    }
    if (decodeKey(key) === undefined) {
      looked += 1;
      cursor.next();
      continue;
    }
    const safePoint = safePointOf(key, unified, keyspaces);
    const seen = findGarbage(cursor, key, safePoint);
    looked += seen.looked;
    newer ||= seen.newer;
    expiresAtMs = earlierExpiry(expiresAtMs, seen.expiresAtMs);
    if (!seen.garbage) continue;
    const collected = collectGarbage(view, key, safePoint, Math.max(limit - looked, 1));
    if (budget?.interrupted === true) return outOfBudgetAt(key);
    for (const operation of collected.operations) operations.push(operation);
    looked += collected.found;
    collectedTs = maxTimestamp(collectedTs, collected.collectedTs);
    expiresAtMs = earlierExpiry(expiresAtMs, collected.expiresAtMs);
    // The next batch starts at the same key, after these deletes have been applied.
    if (!collected.complete) return upTo(key);
    cursor.seek(afterVersions(key));
  }
  if (cursor.stoppedAt === undefined) return upTo(undefined);
  const key = keyOfVersion(cursor.stoppedAt);
  if (decodeKey(key) === undefined) return upTo(cursor.stoppedAt);
  return outOfBudgetAt(key);
}

/** The first key from `key` on that may have garbage. Without a cursor, any key may. */
function candidateFrom(candidate: KvCursor | undefined, key: Key): Key | undefined {
  if (candidate === undefined) return key;
  advance(candidate, key);
  const stored = candidate.valid ? candidate.key : candidate.stoppedAt;
  if (stored === undefined) return undefined;
  const next = keyOfVersion(stored);
  return next > key ? next : key;
}

/** Moves forward to `key`, by steps if it is near. Returns their number. */
function advance(cursor: KvCursor, key: Key): number {
  let steps = 0;
  for (; cursor.valid && cursor.key < key; steps++) {
    if (steps < NEAR_STEPS) cursor.next();
    else cursor.seek(key);
  }
  return steps;
}

/**
 * One batch of a key that has more tombstones than the budget allows. A delete stays, because a
 * snapshot may bring older versions back between two batches. A later round removes it, when
 * compactions have dropped the tombstones.
 */
function sweepKey(
  view: KvView,
  key: Key,
  safePoint: Timestamp,
  limit: number,
  { from, isOlder }: WithinKey,
): Swept {
  const after = afterVersions(key);
  const cursor = view.cursor("write", { lower: from, upper: after });
  const filter = new GcFilter(safePoint, isOlder);
  const draft = new Draft();
  let looked = 0;
  for (cursor.seek(from); cursor.valid && looked < limit; cursor.next()) {
    looked += 1;
    const commitTs = timestampOfVersion(cursor.key);
    const decoded = decodeWrite(cursor.value);
    if (commitTs === undefined || !decoded.ok)
      return { operations: [], next: after, looked, newer: true };
    const { write } = decoded;
    if (filter.decide(commitTs, write) === "drop") drop(draft, key, { commitTs, write });
  }
  const { operations } = draft;
  const rest = cursor.valid ? cursor.key : cursor.stoppedAt;
  if (rest === undefined) return { operations, next: after, looked, newer: true };
  const within = { from: rest, isOlder: filter.isOlder };
  return { operations, next: key, within, looked, newer: true };
}

interface Seen {
  readonly looked: number;
  readonly newer: boolean;
  readonly garbage: boolean;
  /** The expiry time of the put that stays at the safe point, if there is no garbage. */
  readonly expiresAtMs: number;
}

/**
 * Checks whether `key` has garbage. `cursor` starts at its newest version. If there is no garbage,
 * or a record is damaged, the cursor ends after the key's versions.
 */
function findGarbage(cursor: KvCursor, key: Key, safePoint: Timestamp): Seen {
  const filter = new GcFilter(safePoint);
  let looked = 0;
  let above = 0;
  let expiresAtMs = 0;
  while (cursor.valid && cursor.key.startsWith(key)) {
    looked += 1;
    const commitTs = timestampOfVersion(cursor.key);
    const decoded = decodeWrite(cursor.value);
    if (commitTs === undefined || !decoded.ok) {
      cursor.seek(afterVersions(key));
      break;
    }
    if (commitTs > safePoint || isNeededRollback(commitTs, decoded.write, safePoint)) above += 1;
    if (filter.decide(commitTs, decoded.write) !== "keep") {
      return { looked, newer: above > 0, garbage: true, expiresAtMs: 0 };
    }
    if (commitTs <= safePoint) ({ expiresAtMs } = decoded.write);
    if (above === NEAR_STEPS && commitTs > safePoint) cursor.seek(versionKey(key, safePoint));
    else cursor.next();
  }
  return { looked, newer: above > 0, garbage: false, expiresAtMs };
}
