/**
 * Splits a multi-key operation into batches by region and size, and limits their concurrency.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import type { Context } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import type { Backoff } from "../calls/backoff.ts";
import type { Siblings } from "../calls/budget.ts";
import { type Cluster, type Located, REPEATABLE, type ResponseOf } from "./cluster.ts";

const BATCH_BYTES = 16 * 1024;
const BATCH_ITEMS = 512;
/** Such an item goes alone: with others it might exceed a Raft entry's limit, 1 MiB or more. */
const LARGE_ITEM_BYTES = 768 << 10;

/** What lies in one region. */
export interface Batch<T> {
  readonly located: Located;
  readonly items: readonly T[];
}

/** `items` in their order. Only the last item of a batch goes over the size. */
export function splitBySize<T>(
  items: readonly T[],
  sizeOf: (item: T) => number,
): readonly (readonly T[])[] {
  const batches: T[][] = [];
  let size = Number.POSITIVE_INFINITY;
  for (const item of items) {
    const bytes = sizeOf(item);
    if (
      size >= BATCH_BYTES ||
      bytes >= LARGE_ITEM_BYTES ||
      (batches.at(-1)?.length ?? 0) >= BATCH_ITEMS
    ) {
      batches.push([]);
      size = 0;
    }
    batches.at(-1)?.push(item);
    size += bytes;
  }
  return batches;
}

/** Full batches in flight, as in the Rust client. */
const CONCURRENCY = 16;
/** Small batches in flight. Those for one store share a message. */
const MAX_CONCURRENCY = 512;

/** As many batches as hold the bytes and items of `CONCURRENCY` full ones. */
function concurrencyFor<T>(batches: readonly Batch<T>[], sizeOf: (item: T) => number): number {
  if (batches.length <= CONCURRENCY) return CONCURRENCY;
  let share = CONCURRENCY / MAX_CONCURRENCY;
  for (const { items } of batches) {
    const bytes = items.reduce((sum, item) => sum + sizeOf(item), 0);
    share = Math.max(share, bytes / BATCH_BYTES, items.length / BATCH_ITEMS);
  }
  return Math.max(CONCURRENCY, Math.floor(CONCURRENCY / share));
}

/**
 * Does `work` for all `items`, some at a time, each with pauses of its own, and gives what came of
 * each. Rejects with the first failure; then it begins no more, and tries nothing again.
 */
export async function mapConcurrently<T, R>(
  backoff: Backoff,
  items: readonly T[],
  work: (backoff: Backoff, item: T) => Promise<R>,
  concurrency: number = CONCURRENCY,
): Promise<readonly R[]> {
  const results: R[] = [];
  const siblings: Siblings = { failed: false };
  const forks: Backoff[] = [];
  let next = 0;
  const worker = async (): Promise<void> => {
    while (next < items.length && !siblings.failed) {
      const at = next++;
      const fork = backoff.fork(siblings);
      forks.push(fork);
      try {
        results[at] = await work(fork, items[at] as T);
      } catch (error) {
        siblings.failed = true;
        throw error;
      }
    }
  };
  await Promise.all(items.slice(0, concurrency).map(worker));
  for (const fork of forks) backoff.join(fork);
  return results;
}

export const mapBatches = <T, R>(
  backoff: Backoff,
  batches: readonly Batch<T>[],
  sizeOf: (item: T) => number,
  work: (backoff: Backoff, batch: Batch<T>) => Promise<R>,
): Promise<readonly R[]> =>
  mapConcurrently(backoff, batches, work, concurrencyFor(batches, sizeOf));

/** `batches`, each no larger than a request should be. */
export function splitBatches<T>(
  batches: readonly Batch<T>[],
  sizeOf: (item: T) => number,
): readonly Batch<T>[] {
  const smaller: Batch<T>[] = [];
  for (const { located, items } of batches)
    for (const some of splitBySize(items, sizeOf)) smaller.push({ located, items: some });
  return smaller;
}

/**
 * Does `act` for all `items`, which are divided by region and size. It gives back what has found
 * its region changed: that is divided again.
 */
export async function forEachBatch<T>(
  cluster: Cluster,
  backoff: Backoff,
  items: readonly T[],
  keyOf: (item: T) => Key,
  sizeOf: (item: T) => number,
  act: (backoff: Backoff, batch: Batch<T>) => Promise<readonly T[]>,
): Promise<void> {
  for (let rest = items; rest.length > 0;) {
    const batches = splitBatches(await cluster.group(backoff, rest, keyOf), sizeOf);
    rest = (await mapBatches(backoff, batches, sizeOf, act)).flat();
  }
}

export const itself = (key: Key): Key => key;
export const sizeOfKey = (key: Key): number => key.length;

/**
 * Sends a call to each region that holds any of `keys`, one after another, until all have been
 * told.
 */
export async function sendAll<M extends TikvCall["method"]>(
  cluster: Cluster,
  backoff: Backoff,
  keys: readonly Key[],
  make: (context: Context, keys: readonly Key[]) => Extract<TikvCall, { readonly method: M }>,
): Promise<readonly ResponseOf<M>[]> {
  const responses: ResponseOf<M>[] = [];
  for (let rest = keys; rest.length > 0;) {
    const left: (readonly Key[])[] = [];
    for (const batch of splitBatches(await cluster.group(backoff, rest, itself), sizeOfKey)) {
      const { located, items } = batch;
      const sent = await cluster.sendTo<M>(backoff, located, REPEATABLE, (context) =>
        make(context, items),
      );
      if (sent.type === "reply") responses.push(sent.response);
      else left.push(items);
    }
    rest = left.flat();
  }
  return responses;
}
