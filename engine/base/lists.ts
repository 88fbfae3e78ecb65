/**
 * Short immutable lists on the path of every request. Empty ones are shared, so that testing the
 * lists of a replica misses no cache. Others have their exact size: `push` and a spread allocate
 * room for 16 more items, and `concat` is a call out of compiled code.
 */

export const NONE: readonly never[] = [];

export const withLast = <T>(list: readonly T[], item: T): readonly T[] =>
  list.length === 0 ? [item] : list.toSpliced(list.length, 0, item);

export const withoutFirst = <T>(list: readonly T[], count: number): readonly T[] =>
  count >= list.length ? NONE : list.slice(count);
