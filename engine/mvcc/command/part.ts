/**
 * What of a request is done at once. Most requests name their keys and are done in one part; one
 * that names none means all locks of its transactions within the region, which are looked for and
 * then done so many at a time.
 */
import type { Key } from "../../base/bytes.ts";
import { keyAfter } from "../../base/bytes.ts";
import { intersecting } from "../../base/range-set.ts";
import type { KeyRange } from "../../base/range.ts";
import type { KeyRange as RequestRange } from "../../protocol/gen/kvrpcpb.ts";
import type { KvView } from "../../storage/view.ts";
import { rangeOf } from "../keys.ts";
import { scanLocks } from "../read/locks.ts";
import { MvccReader, type RecordDamage } from "../read/reader.ts";
import type { Lock } from "../record/lock.ts";

/** About 32 KiB of operations. */
export const LOCKS_AT_ONCE = 256;

export interface Part {
  /** Encoded: what is touched, and must be latched before this part is evaluated. */
  readonly keys: readonly Key[];
  /** Encoded: where the next part begins; undefined in the last one. */
  readonly next: Key | undefined;
  /** A record that could not be read on the way: the request cannot be done. */
  readonly damage: RecordDamage | undefined;
}

/**
 * The locks within `range` that are `wanted`, as many as are done at once. If there are `limits`,
 * which are user keys, only the locks within them.
 */
export function lockedPart(
  view: KvView,
  range: KeyRange,
  wanted: (lock: Lock) => boolean,
  limits: readonly RequestRange[] = [],
): Part {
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
  return { keys, next, damage: reader.damage };
}

/** A request that names its keys. */
export const wholePart = (keys: readonly Key[]): Part => ({
  keys,
  next: undefined,
  damage: undefined,
});
