/**
 * A persistent queue that is filled item by item and then served in one pass. Adding an item copies
 * nothing, so filling takes linear time.
 */

export interface Queue<out T> {
  readonly length: number;
  /** The oldest items, in order. */
  readonly front: readonly T[];
  /** The items that were added after those of `front`, newest first. */
  readonly back: Link<T> | undefined;
}

interface Link<out T> {
  readonly item: T;
  readonly older: Link<T> | undefined;
}

/** Keeps `items`, oldest first. */
export const queueOf = <T>(items: readonly T[] = []): Queue<T> => ({
  length: items.length,
  front: items,
  back: undefined,
});

export const enqueue = <T>({ length, front, back }: Queue<T>, item: T): Queue<T> => ({
  length: length + 1,
  front,
  back: { item, older: back },
});

/** Oldest first. */
export function itemsOf<T>({ front, back }: Queue<T>): readonly T[] {
  if (back === undefined) return front;
  const added: T[] = [];
  for (let link: Link<T> | undefined = back; link !== undefined; link = link.older) {
    added.push(link.item);
  }
  added.reverse();
  return front.length === 0 ? added : front.concat(added);
}
