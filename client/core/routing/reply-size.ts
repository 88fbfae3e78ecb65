/**
 * Bounds replies in bytes. TiKV's protocol limits a read only by its number of pairs, so the client
 * derives that number from the last reply, and lowers it when a reply is refused as too large.
 */
import type { KvPair } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { payloadBytes } from "../../../engine/protocol/sizes.ts";
import { type Key, keyToBytes } from "../../../engine/base/bytes.ts";
import { keyText } from "../bytes.ts";
import { MessageTooLarge } from "../calls/call-errors.ts";

/** Rutile's stores end a scan's page at this size; TiKV ignores the field that asks for it. */
export const TARGET_BYTES: number = 4 << 20;
const SHRINK_FACTOR = 16;
const GROWTH_FACTOR = 4;

/** Adds the largest of the written `pairs` to an error about size. Other errors are unchanged. */
export function withLargestPair(
  error: unknown,
  pairs: () => readonly { readonly key: Key; readonly value: Uint8Array }[],
): unknown {
  if (!(error instanceof MessageTooLarge)) return error;
  const { key, value } = pairs().reduce((a, b) =>
    b.key.length + b.value.length > a.key.length + a.value.length ? b : a,
  );
  const name = key.length > 100 ? `${keyText(key.slice(0, 100) as Key)}...` : keyText(key);
  const text = `cannot write key ${name} with a value of ${value.length} bytes: ${error.message}`;
  return new MessageTooLarge(text, keyToBytes(key));
}

export class ReplySizer {
  /** How many pairs the next request may ask for. */
  maxPairs: number = Number.POSITIVE_INFINITY;

  observe(pairs: readonly KvPair[]): void {
    const bytes = payloadBytes(pairs);
    const fitting = bytes === 0 ? Infinity : Math.floor((TARGET_BYTES * pairs.length) / bytes);
    this.maxPairs = Math.max(1, Math.min(fitting, this.maxPairs * GROWTH_FACTOR));
  }

  /** Rethrows `error` unless asking for fewer than `asked` pairs may help. */
  shrinkOrThrow(error: unknown, asked: number): void {
    if (!(error instanceof MessageTooLarge) || asked <= 1) throw error;
    this.maxPairs = Math.ceil(asked / SHRINK_FACTOR);
  }
}

/**
 * Reads `keys` in as many requests as their values need. `read` returns undefined if it must be
 * retried from the region lookup; the keys that are unread at that point are returned.
 */
export async function readInPages(
  keys: readonly Key[],
  read: (keys: readonly Key[]) => Promise<readonly KvPair[] | undefined>,
): Promise<readonly Key[]> {
  const sizer = new ReplySizer();
  let rest = keys;
  while (rest.length > 0) {
    const page = rest.slice(0, sizer.maxPairs);
    try {
      const pairs = await read(page);
      if (pairs === undefined) break;
      sizer.observe(pairs);
      rest = rest.slice(page.length);
    } catch (error) {
      sizer.shrinkOrThrow(error, page.length);
    }
  }
  return rest;
}
