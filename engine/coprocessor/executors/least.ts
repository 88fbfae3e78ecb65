/** Keeps the least `limit` items, in a binary heap with the greatest of them on top. */
export class Least<T> {
  readonly items: T[] = [];
  readonly #limit: number;
  readonly #compare: (a: T, b: T) => number;

  constructor(limit: number, compare: (a: T, b: T) => number) {
    this.#limit = limit;
    this.#compare = compare;
  }

  /** Once no item can be added without displacing one: the greatest. */
  get bound(): T | undefined {
    return this.items.length < this.#limit ? undefined : this.items[0];
  }

  admits(item: T): boolean {
    const { items } = this;
    return items.length < this.#limit || (items.length > 0 && this.#compare(item, items[0]!) < 0);
  }

  /** Adds an admitted item. Returns the one that it displaces. */
  add(item: T): T | undefined {
    const { items } = this;
    if (items.length >= this.#limit) return this.#replaceTop(item);
    let at = items.length;
    for (; at > 0 && this.#compare(items[(at - 1) >> 1]!, item) < 0; at = (at - 1) >> 1)
      items[at] = items[(at - 1) >> 1]!;
    items[at] = item;
    return undefined;
  }

  popGreatest(): T {
    const last = this.items.pop()!;
    return this.items.length === 0 ? last : this.#replaceTop(last);
  }

  #replaceTop(item: T): T {
    const { items } = this;
    const top = items[0]!;
    let at = 0;
    for (let child = 1; child < items.length; at = child, child = 2 * at + 1) {
      if (child + 1 < items.length && this.#compare(items[child + 1]!, items[child]!) > 0) child++;
      if (this.#compare(items[child]!, item) <= 0) break;
      items[at] = items[child]!;
    }
    items[at] = item;
    return top;
  }
}
