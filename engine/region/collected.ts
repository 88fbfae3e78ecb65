/**
 * An incremental backup finds a deleted key by its delete, which GC removes at some time. So each
 * replica records the highest timestamp of such a removal (`Region.collectedTs`). As part of the
 * descriptor it is flushed together with GC's deletes, and travels with snapshots.
 */
import { highestSafePoint } from "../base/keyspace.ts";
import type { KeyRange } from "../base/range.ts";
import { MAX_TIMESTAMP } from "../base/timestamp.ts";
import { Region } from "../protocol/gen/metapb.ts";
import { isInitialized } from "./descriptor.ts";
import { gapsWithin } from "./feed-gaps.ts";
import { type Replica, withReplica } from "./replica.ts";
import type { Turn } from "./turn.ts";

const UNRECORDED = 0n;

/** A bound for all data of the store (`safe-point.ts`); undefined while it knows none. */
export const collectedAtMost = ({ safePoint, keyspaceSafePoints }: Turn): bigint | undefined =>
  safePoint === undefined
    ? undefined
    : highestSafePoint({ safePoint, keyspaces: keyspaceSafePoints });

/** When that bound has risen from `before`, the replicas without a record keep the earlier one. */
export function beginRecording(turn: Turn, before: bigint | undefined): void {
  const now = collectedAtMost(turn) ?? 0n;
  if (now === 0n || now === before) return;
  for (const replica of turn.replicas.all()) {
    if (replica.region.collectedTs !== UNRECORDED || !isInitialized(replica.region)) continue;
    record(turn, replica, before === 0n ? 1n : (before ?? now));
  }
}

/** Must precede the deletes of a sweep in `range`. */
export function noteCollected(turn: Turn, { start, end }: KeyRange, collectedTs: bigint): void {
  if (collectedTs === 0n) return;
  for (const replica of turn.replicas.overlapping(start, end)) {
    const known = replica.region.collectedTs;
    if (known !== UNRECORDED && known < collectedTs) record(turn, replica, collectedTs);
  }
}

const record = (turn: Turn, replica: Replica, collectedTs: bigint): void =>
  turn.replicas.put(
    withReplica(replica, { region: Region.make({ ...replica.region, collectedTs }) }),
  );

/** `source` is this store's replica, because each has its own GC. */
export function mergedCollectedTs(target: Region, source: Region | undefined): bigint {
  const [a, b] = [target.collectedTs, source?.collectedTs ?? UNRECORDED];
  const highest = a > b ? a : b;
  return highest === MAX_TIMESTAMP || (a !== UNRECORDED && b !== UNRECORDED) ? highest : UNRECORDED;
}

/** Unsafe recovery may have lost any commit, and knows no timestamp above all of them. */
export const withLostData = (region: Region): Region =>
  Region.make({ ...region, collectedTs: MAX_TIMESTAMP });

/** Whether each change of the encoded `range` since the snapshot of `baseTs` has its version. */
export function hasAllChanges(
  turn: Turn,
  region: Region,
  range: KeyRange,
  baseTs: bigint,
): boolean {
  const { collectedTs, feedGaps } = region;
  const bound = collectedTs === UNRECORDED ? collectedAtMost(turn) : collectedTs;
  if (bound === undefined || bound > baseTs) return false;
  return gapsWithin(feedGaps, range).every(({ ts }) => ts !== 0n && ts <= baseTs);
}
