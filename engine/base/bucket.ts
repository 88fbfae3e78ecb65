/** A token bucket of bytes. */

export interface Bucket {
  /** Available tokens; negative after a large write. */
  readonly bytes: number;
  /** Monotonic milliseconds up to which it has been filled. */
  readonly filledAt: number;
}

export const emptyBucket = (nowMs: number): Bucket => ({ bytes: 0, filledAt: nowMs });

/** Refills the bucket. It holds at most 100 ms of tokens. */
export function filled(bucket: Bucket, nowMs: number, bytesPerSecond: number): Bucket {
  const most = bytesPerSecond / 10;
  const passedMs = Math.max(0, nowMs - bucket.filledAt);
  const bytes = Math.min(most, bucket.bytes + (passedMs * bytesPerSecond) / 1000);
  return { bytes, filledAt: nowMs };
}

/** One write may overdraw the bucket, so that large writes are admitted too. */
export const mayPass = (bucket: Bucket): boolean => bucket.bytes > 0;

export const taken = (bucket: Bucket, bytes: number): Bucket => ({
  bytes: bucket.bytes - bytes,
  filledAt: bucket.filledAt,
});
