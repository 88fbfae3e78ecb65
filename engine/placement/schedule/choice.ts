/** Deterministic choices from a list. */

/** A prime, so that a sample repeats no store. */
const STRIDE = 104_729;

export function sample<T>(items: readonly T[], count: number, salt: number): readonly T[] {
  if (items.length <= count) return items;
  const start = Math.imul(salt, 0x9e3779b1) >>> 8;
  const picked: T[] = [];
  for (let i = 0; i < count; i++) picked.push(items[(start + i * STRIDE) % items.length]!);
  return picked;
}

export function minBy<T>(items: Iterable<T>, score: (item: T) => number): T | undefined {
  let best: T | undefined;
  let least = Infinity;
  for (const item of items) {
    const value = score(item);
    if (value < least) [best, least] = [item, value];
  }
  return best;
}
