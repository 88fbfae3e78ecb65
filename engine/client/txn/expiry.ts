/** Turns `expireInMs` into a time of the oracle. */
import type { Key } from "../../base/bytes.ts";
import { physicalOf } from "../../base/timestamp.ts";
import type { Backoff } from "../calls/backoff.ts";
import type { Buffer } from "../writes/buffer.ts";
import { ClientError } from "../errors.ts";
import type { Placement } from "../pd/placement.ts";

export const timeIn = ({ clock }: Placement, ms: number): number =>
  clock.estimate().ms + Math.ceil(ms);

/**
 * Counts the life of the buffered put of `key` from a new timestamp, if the client is not certain
 * of the oracle's time. The estimate stays if PD does not answer or the call is cancelled: the put
 * is in the buffer, so it must not fail.
 */
export async function correctExpiry(
  placement: Placement,
  backoff: Backoff,
  buffer: Buffer,
  key: Key,
  expireInMs: number,
): Promise<void> {
  const write = buffer.get(key);
  if (placement.clock.estimate().isCertain || write === undefined || !("value" in write)) return;
  try {
    const expiresAtMs = physicalOf(await placement.timestamp(backoff)) + Math.ceil(expireInMs);
    if (buffer.get(key) === write) buffer.set(key, { ...write, expiresAtMs });
  } catch (error) {
    if (!(error instanceof ClientError) || !["timeout", "cancelled"].includes(error.reason))
      throw error;
  }
}
