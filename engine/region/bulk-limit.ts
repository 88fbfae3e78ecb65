/**
 * The rate limit that snapshots and backups share while a store serves clients. The store adjusts
 * it in `store/load/bulk-rate.ts`.
 */
import { type Bucket, emptyBucket, filled, mayPass, taken } from "../base/bucket.ts";
import type { Now } from "../base/time.ts";

export interface BulkLimit {
  readonly bytesPerSecond: number;
  /** From this monotonic time on there is no limit. */
  readonly untilMs: number;
  readonly bucket: Bucket;
}

interface Limited {
  readonly now: Now;
  bulk: BulkLimit;
}

export const NO_BULK_LIMIT: BulkLimit = {
  bytesPerSecond: Infinity,
  untilMs: -Infinity,
  bucket: emptyBucket(-Infinity),
};

export const isBulkLimited = ({ now, bulk }: Limited): boolean => now.monotonicMs < bulk.untilMs;

const bucketOf = ({ now, bulk }: Limited): Bucket =>
  filled(bulk.bucket, now.monotonicMs, bulk.bytesPerSecond);

export const admitsBulk = (turn: Limited): boolean =>
  !isBulkLimited(turn) || mayPass(bucketOf(turn));

/** Work that could not wait is charged too, but delays other work by a second at most. */
export function chargeBulk(turn: Limited, bytes: number): void {
  if (!isBulkLimited(turn)) return;
  const { bytesPerSecond, untilMs } = turn.bulk;
  const bucket = bucketOf(turn);
  const charged = Math.min(bytes, bucket.bytes + bytesPerSecond);
  turn.bulk = { bytesPerSecond, untilMs, bucket: taken(bucket, charged) };
}
