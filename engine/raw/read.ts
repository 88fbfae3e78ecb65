/**
 * Raw reads on one instant of a store's state. Every read stays inside the range it is given; an
 * expired value, or an entry of a transaction, is as absent as one that was never written.
 */
import { Crc64Sum } from "../base/crc64-sum.ts";
import { EMPTY_BYTES, type Key, keyToBytes } from "../base/bytes.ts";
import type { KeyRange } from "../base/range.ts";
import type { ColumnFamily } from "../storage/types.ts";
import type { KvView } from "../storage/view.ts";
import type { RawMode } from "./command.ts";
import { expiryOf, isLive, userValue } from "./value.ts";
import { sharesFamilies, wireKey } from "./keys.ts";
import { isTransactional } from "./ownership.ts";

/** What a read looks at: an instant, and the reader's clock in seconds of the Unix epoch. */
export interface RawView {
  readonly data: KvView;
  /** A view of the same instant as `data` that charges no budget. Set if `data` charges one. */
  readonly records?: KvView | undefined;
  readonly mode: RawMode;
  readonly nowSeconds: number;
}

export interface RawPair {
  readonly key: Key;
  readonly value: Uint8Array;
  /** Set if the scan asks for it. */
  readonly expiresAt?: number;
}

export interface RawScan {
  readonly cf: ColumnFamily;
  readonly range: KeyRange;
  readonly limit: number;
  readonly keyOnly: boolean;
  /** The scan runs from the end of the range downwards. */
  readonly reverse: boolean;
  readonly withExpiry?: boolean;
}

/** The user's value, or undefined. A view of what is stored. */
export function get(view: RawView, cf: ColumnFamily, key: Key): Uint8Array | undefined {
  const stored = live(view, cf, key);
  return stored === undefined ? undefined : userValue(stored, view.mode.ttlEnabled);
}

/** Seconds until the value expires, 0 for never; undefined where there is none. */
export function timeToLive(view: RawView, cf: ColumnFamily, key: Key): number | undefined {
  const stored = live(view, cf, key);
  if (stored === undefined) return undefined;
  const expiresAt = expiryOf(stored, view.mode.ttlEnabled);
  return expiresAt === 0 ? 0 : expiresAt - view.nowSeconds;
}

/** Live pairs in the scan's order, at most its limit. */
export function scan(view: RawView, what: RawScan): readonly RawPair[] {
  const pairs: RawPair[] = [];
  if (what.limit === 0) return pairs;
  const { start: lower, end: upper } = what.range;
  const cursor = view.data.cursor(what.cf, { lower, upper });
  if (what.reverse) cursor.seekBefore(upper);
  else cursor.seek(lower);
  while (cursor.valid) {
    if (isVisible(view, what.cf, cursor.key, cursor.value)) {
      const value = what.keyOnly ? EMPTY_BYTES : userValue(cursor.value, view.mode.ttlEnabled);
      const key = wireKey(view.mode, cursor.key);
      if (what.withExpiry !== true) pairs.push({ key, value });
      else pairs.push({ key, value, expiresAt: expiryOf(cursor.value, view.mode.ttlEnabled) });
      if (pairs.length === what.limit) break;
    }
    if (what.reverse) cursor.previous();
    else cursor.next();
  }
  return pairs;
}

export interface RawSum {
  /** Exclusive or of the CRC-64/XZ of each key followed by its value. */
  readonly checksum: bigint;
  readonly pairs: number;
  readonly bytes: number;
}

/** Adds the live pairs in `range` of the default column family to `sum`. */
export function checksum(view: RawView, range: KeyRange, sum: RawSum): RawSum {
  let { pairs, bytes } = sum;
  const crcs = new Crc64Sum();
  const cursor = view.data.cursor("default", { lower: range.start, upper: range.end });
  for (cursor.seek(range.start); cursor.valid; cursor.next()) {
    if (!isVisible(view, "default", cursor.key, cursor.value)) continue;
    const value = userValue(cursor.value, view.mode.ttlEnabled);
    const key = wireKey(view.mode, cursor.key);
    crcs.add(keyToBytes(key), 0, key.length, value, 0, value.length);
    pairs += 1;
    bytes += key.length + value.length;
  }
  return { checksum: sum.checksum ^ crcs.value, pairs, bytes };
}

function live(view: RawView, cf: ColumnFamily, key: Key): Uint8Array | undefined {
  const stored = view.data.get(cf, key);
  if (stored === undefined) return undefined;
  return isVisible(view, cf, key, stored) ? stored : undefined;
}

const isVisible = (view: RawView, cf: ColumnFamily, key: Key, stored: Uint8Array): boolean =>
  sharesFamilies(view.mode)
    ? !isTransactional(view.records ?? view.data, cf, key, stored)
    : isLive(stored, true, view.nowSeconds);
