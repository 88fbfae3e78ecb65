/** A binary heap in which any item can be moved or deleted in logarithmic time. */
export class Heap<T> {
  readonly #items: T[] = [];
  readonly #indexes = new Map<T, number>();
  readonly #precedes: (a: T, b: T) => boolean;

  constructor(precedes: (a: T, b: T) => boolean) {
    this.#precedes = precedes;
  }

  get first(): T | undefined {
    return this.#items[0];
  }

  /** Adds `item`, or moves it. Call this after each change that affects its order. */
  set(item: T): void {
    this.#sift(item, this.#indexes.get(item) ?? this.#items.push(item) - 1);
  }

  delete(item: T): void {
    const index = this.#indexes.get(item);
    if (index === undefined) return;
    this.#indexes.delete(item);
    const last = this.#items.pop()!;
    if (last !== item) this.#sift(last, index);
  }

  #sift(item: T, from: number): void {
    const items = this.#items;
    let at = from;
    while (at > 0) {
      const parent = (at - 1) >> 1;
      if (!this.#precedes(item, items[parent]!)) break;
      this.#place(items[parent]!, at);
      at = parent;
    }
    for (let child = 2 * at + 1; child < items.length; child = 2 * at + 1) {
      if (child + 1 < items.length && this.#precedes(items[child + 1]!, items[child]!)) child += 1;
      if (!this.#precedes(items[child]!, item)) break;
      this.#place(items[child]!, at);
      at = child;
    }
    this.#place(item, at);
  }

  #place(item: T, index: number): void {
    this.#items[index] = item;
    this.#indexes.set(item, index);
  }
}
