/** Gives equal values one number, so that a state's key is short and a step is computed once. */

export interface Numbered<T> {
  readonly number: number;
  readonly value: T;
}

/** Values are compared as JSON, so they must hold no maps, sets or functions. */
export class Numbering<T> {
  readonly #known = new Map<string, Numbered<T>>();

  of(value: T): Numbered<T> {
    return cached(this.#known, JSON.stringify(value), () => ({ number: this.#known.size, value }));
  }
}

export function cached<K, V>(cache: Map<K, V>, key: K, compute: () => V): V {
  let value = cache.get(key);
  if (value === undefined) cache.set(key, (value = compute()));
  return value;
}
