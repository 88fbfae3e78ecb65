/**
 * Sends raw writes so that each key is written once. A write whose region changes after a lost
 * attempt is divided, but never united with another: each portion must lie within that attempt.
 */
import type { Key } from "../base/bytes.ts";
import { isEmptyRange, type KeyRange, within } from "../base/range.ts";
import type { Context } from "../protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../protocol/services.ts";
import type { Backoff } from "./backoff.ts";
import { type Batch, forEachBatch } from "./batches.ts";
import { type Cluster, REPEATABLE, type SendOptions } from "./cluster.ts";
import { ClientError } from "./errors.ts";
import type { FencedWrite } from "./write-fence.ts";

type Method = "RawPut" | "RawDelete" | "RawBatchPut" | "RawBatchDelete" | "RawDeleteRange";
type Call = Extract<TikvCall, { readonly method: Method }>;

export function writeKey(
  cluster: Cluster,
  backoff: Backoff,
  key: Key,
  make: (context: Context) => Call,
): Promise<void> {
  return cluster.fencing.once(async (write) => {
    succeed((await cluster.send<Method>(backoff, key, optionsOf(write), make)).error);
  });
}

export async function writeBatches<T>(
  cluster: Cluster,
  backoff: Backoff,
  all: readonly T[],
  keyOf: (item: T) => Key,
  sizeOf: (item: T) => number,
  make: (context: Context, items: readonly T[]) => Call,
): Promise<void> {
  /** Returns the items that the caller must group again. */
  const send = (own: Backoff, batch: Batch<T>, whole?: FencedWrite): Promise<readonly T[]> =>
    cluster.fencing.once(async (write): Promise<readonly T[]> => {
      const { located, items } = batch;
      const sent = await cluster.sendTo<Method>(own, located, optionsOf(write), (context) =>
        make(context, items),
      );
      if (sent.type === "reply") {
        succeed(sent.response.error);
        return [];
      }
      if (!hasNewLoss(write, whole)) return items;
      for (let rest = items; rest.length > 0;) {
        const moved: T[] = [];
        for (const portion of await cluster.group(own, rest, keyOf))
          moved.push(...(await send(own, portion, write)));
        rest = moved;
      }
      return [];
    }, whole);
  try {
    await forEachBatch(cluster, backoff, all, keyOf, sizeOf, send);
  } catch (error) {
    // When one batch fails, the others may still be on their way.
    cluster.fencing.advance();
    throw error;
  }
}

export async function writeRange(
  cluster: Cluster,
  backoff: Backoff,
  range: KeyRange,
  make: (context: Context, portion: KeyRange) => Call,
  whole?: FencedWrite,
): Promise<void> {
  for (let rest = range; !isEmptyRange(rest);) {
    const located = await cluster.locate(backoff, rest.start);
    const portion = within(rest, located);
    const isDone = await cluster.fencing.once(async (write) => {
      const sent = await cluster.sendTo<Method>(backoff, located, optionsOf(write), (context) =>
        make(context, portion),
      );
      if (sent.type === "reply") succeed(sent.response.error);
      else if (hasNewLoss(write, whole)) await writeRange(cluster, backoff, portion, make, write);
      else return false;
      return true;
    }, whole);
    if (!isDone) continue;
    if (portion.end === rest.end) return;
    rest = { start: portion.end, end: rest.end };
  }
}

const hasNewLoss = (write: FencedWrite, whole: FencedWrite | undefined): boolean =>
  write.lost.length > (whole?.lost.length ?? 0) ||
  write.hasUnrecordedLoss !== (whole?.hasUnrecordedLoss ?? false);

const optionsOf = (write: FencedWrite): SendOptions => ({
  timeoutMs: REPEATABLE.timeoutMs,
  repeatable: true,
  isFenced: true,
  write,
});

export function succeed(error: string): void {
  if (error !== "") throw new ClientError("refused", error);
}
