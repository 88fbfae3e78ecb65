/**
 * A chunk is the piece of a write that is latched and evaluated at once. A request that lists its
 * keys is one chunk. A request without keys applies to all locks of its transactions in the region,
 * which are scanned and processed in batches.
 */
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/bytes.ts";
import { keyAfter } from "../../base/bytes.ts";
import { intersecting } from "../../base/range-set.ts";
import type { KeyRange } from "../../base/range.ts";
import type { KeyRange as RequestRange } from "../../protocol/gen/kvrpcpb.ts";
import type { KvOperation } from "../../storage/types.ts";
import type { KvView } from "../../storage/view.ts";
import { rangeOf } from "../keys.ts";
import { scanLocks } from "../read/locks.ts";
import { MvccReader, type RecordDamage } from "../read/reader.ts";
import type { Lock } from "../record/lock.ts";
import type { Refusal } from "../refusal.ts";

/** The most locks in one chunk. Resolving that many takes about 32 KiB of operations. */
export const LOCKS_AT_ONCE = 256;

export interface Chunk {
  /** The encoded keys to latch before the chunk is evaluated. */
  readonly keys: readonly Key[];
  /** The encoded key where the next chunk starts; undefined in the last chunk. */
  readonly next: Key | undefined;
  /** A damaged record that the scan met. The request must fail. */
  readonly damage: RecordDamage | undefined;
  /** Set for a range deletion, which latches no keys. */
  readonly deletion?: Deletion;
  /** Set for a prewrite with a range, which latches only the first of its keys. */
  readonly search?: RangeSearch;
}

/** How far a prewrite has come with the keys of its range. */
export interface RangeSearch {
  /**
   * Where the search continues, and the size of the keys so far. Absent once the search has ended.
   */
  readonly from?: Key;
  readonly bytes?: number;
  /** Why the range cannot be deleted. */
  readonly refusal?: Refusal | undefined;
}

/** A chunk of a range deletion reaches from `start` to the chunk's `next`. */
export interface Deletion {
  readonly start: Key;
  /** The records to write again, and their size. */
  readonly kept: readonly Extract<KvOperation, { readonly type: "put" }>[];
  readonly bytes: number;
  /** How many write records the scan has passed without keeping them. */
  readonly dropped: number;
  /**
   * Where the scan for records to keep continues, if a budget has stopped it. The chunk is
   * incomplete then.
   */
  readonly stoppedAt: Key | undefined;
}

/**
 * The next batch of `wanted` locks in `range`. If `limits` (ranges of user keys) is not empty,
 * locks outside it are skipped.
 */
export function lockedChunk(
  view: KvView,
  range: KeyRange,
  wanted: (lock: Lock) => boolean,
  limits: readonly RequestRange[] = [],
): Chunk {
  const allowed = limits.map(rangeOf);
  const reader = new MvccReader(view);
  const keys: Key[] = [];
  let next: Key | undefined;
  let locks = 0;
  for (const { key, lock } of scanLocks(reader, range, wanted)) {
    if (
      allowed.length > 0 &&
      intersecting(allowed, { start: key, end: keyAfter(key) }).length === 0
    )
      continue;
    if (locks >= LOCKS_AT_ONCE) {
      next = keyAfter(keys.at(-1)!);
      break;
    }
    keys.push(key);
    locks += 1 + (lock.sharedWith?.length ?? 0);
  }
  assert(keys.length <= LOCKS_AT_ONCE, "a chunk has a bounded number of locks");
  return { keys, next, damage: reader.damage };
}

/** The only chunk of a request that lists its keys. */
export const wholeChunk = (keys: readonly Key[]): Chunk => ({
  keys,
  next: undefined,
  damage: undefined,
});
