/** Turns `expireInMs` into a time of the oracle. */
import type { Key } from "../../../engine/base/bytes.ts";
import { physicalOf } from "../../../engine/base/timestamp.ts";
import type { Backoff } from "../calls/backoff.ts";
import { isAbsent } from "../arguments.ts";
import type { Buffer, Write } from "../writes/buffer.ts";
import { ClientError } from "../errors.ts";
import type { Placement } from "../pd/placement.ts";
import type { PutOptions } from "../writes/transaction-options.ts";
import { exactExpiryIn } from "./internal-options.ts";

/** `given` with the expiry of `options`. `ms` is set if that is an estimate for `correctExpiry`. */
export function expiring(
  placement: Placement,
  given: Write,
  options: PutOptions,
): { readonly write: Write; readonly ms?: number | undefined } {
  if (!("value" in given)) return { write: given };
  const exact = exactExpiryIn(options);
  if (exact !== undefined) return { write: { ...given, expiresAtMs: exact } };
  const ms = options.expireInMs;
  if (isAbsent(ms)) return { write: given };
  return { write: { ...given, expiresAtMs: timeIn(placement, ms!) }, ms };
}

/** The time for several puts that must expire together. */
export async function commonExpiry(
  placement: Placement,
  backoff: Backoff,
  ms: number,
): Promise<number> {
  if (placement.clock.estimate().isCertain) return timeIn(placement, ms);
  return physicalOf(await placement.timestamp(backoff)) + Math.ceil(ms);
}

const timeIn = ({ clock }: Placement, ms: number): number => clock.estimate().ms + Math.ceil(ms);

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
