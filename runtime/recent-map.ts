/**
 * A map for ascending integer ids whose entries are mostly deleted soon, such as open calls.
 *
 * A `Map` under such churn keeps replacing its hash table. V8 allocates the successors of an old
 * table in the old generation, where they keep deleted values alive until a full collection, so
 * every call would be promoted. Here recent entries lie in a ring, and only those that outlast it
 * move to a `Map`.
 */
export class RecentMap<V extends object> {
  size = 0;
  readonly #ids: Float64Array;
  readonly #values: (V | undefined)[];
  readonly #mask: number;
  readonly #older = new Map<number, V>();

  /** `slots` is a power of two. */
  constructor(slots: number) {
    this.#ids = new Float64Array(slots);
    this.#values = Array.from({ length: slots }, () => undefined);
    this.#mask = slots - 1;
  }

  /** `id` must be greater than all ids before. */
  add(id: number, value: V): void {
    const slot = id & this.#mask;
    const occupant = this.#values[slot];
    if (occupant !== undefined) this.#older.set(this.#ids[slot]!, occupant);
    this.#ids[slot] = id;
    this.#values[slot] = value;
    this.size += 1;
  }

  get(id: number): V | undefined {
    const slot = id & this.#mask;
    return this.#ids[slot] === id ? this.#values[slot] : this.#older.get(id);
  }

  /** Deletes an entry and returns its value. */
  take(id: number): V | undefined {
    const value = this.get(id);
    if (value === undefined) return undefined;
    const slot = id & this.#mask;
    if (this.#ids[slot] === id) this.#values[slot] = undefined;
    else this.#older.delete(id);
    this.size -= 1;
    return value;
  }

  /** A copy of the entries that pass `test`, in ascending order of id. */
  entries(test: (value: V) => boolean = () => true): (readonly [number, V])[] {
    const found: (readonly [number, V])[] = [];
    for (const entry of this.#older) if (test(entry[1])) found.push(entry);
    this.#values.forEach((value, slot) => {
      if (value !== undefined && test(value)) found.push([this.#ids[slot]!, value]);
    });
    return found.sort(([a], [b]) => a - b);
  }
}
