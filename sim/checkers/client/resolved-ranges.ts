/** How far the subscriptions of a client have resolved a range of keys. */
import { EMPTY_KEY, inRange, type Key } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import { encodeKey } from "../../../engine/mvcc/keys.ts";
import type { Delivery } from "../feed.ts";

/** An encoded key for which `subscriptions` leave a hole between the two timestamps, if any. */
export function unresolvedKey(
  subscriptions: readonly Delivery[],
  range: KeyRange,
  from: bigint,
  to: bigint,
): Key | undefined {
  const relevant = subscriptions
    .filter((one) => one.resolvedTs > from && one.from < to)
    .sort((a, b) => Number(a.from - b.from));
  const bounds = new Set([
    range.start || encodeKey(EMPTY_KEY),
    ...relevant.map((one) => one.range.end),
  ]);
  bounds.delete(EMPTY_KEY);
  return [...bounds].find((key) => {
    let reached = from;
    for (const one of relevant) {
      const continues = one.from <= reached && one.resolvedTs > reached;
      if (continues && inRange(key, one.range.start, one.range.end)) reached = one.resolvedTs;
    }
    return reached < to && inRange(key, range.start, range.end);
  });
}
