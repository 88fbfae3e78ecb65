/** Bounds the number of regions that GC scans on each store at the same time. */

export const SCANS_PER_STORE = 16;

interface Store {
  used: number;
  readonly waiting: (() => void)[];
}

export class StoreSlots {
  readonly #stores = new Map<number, Store>();

  /** Resolves when the caller has a slot. An urgent caller passes the others that wait. */
  async acquire(storeId: number, isUrgent: boolean): Promise<void> {
    const store = this.#stores.get(storeId) ?? { used: 0, waiting: [] };
    this.#stores.set(storeId, store);
    if (store.used < SCANS_PER_STORE) store.used += 1;
    else if (isUrgent) await new Promise<void>((resolve) => store.waiting.unshift(resolve));
    else await new Promise<void>((resolve) => store.waiting.push(resolve));
  }

  release(storeId: number): void {
    const store = this.#stores.get(storeId)!;
    const next = store.waiting.shift();
    if (next === undefined) store.used -= 1;
    else next();
  }
}
