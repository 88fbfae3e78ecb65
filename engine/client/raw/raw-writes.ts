/**
 * Sends raw writes so that a retry never writes a key a second time.
 *
 * A retry names the earlier attempts whose replies were lost, and a region skips it if it has
 * applied one of them. That is correct only if those attempts contained every key of the retry. So
 * when the region changes after a lost attempt, the write is divided into one part for each new
 * region. The parts inherit the lost attempts of this parent, and are never combined with other
 * keys.
 */
import type { Key } from "../../base/bytes.ts";
import { isEmptyRange, type KeyRange, within } from "../../base/range.ts";
import type { Context } from "../../protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../protocol/services.ts";
import type { Backoff } from "../calls/backoff.ts";
import { type Batch, forEachBatch } from "../routing/batches.ts";
import { type Cluster, REPEATABLE, type SendOptions } from "../routing/cluster.ts";
import { ClientError } from "../errors.ts";
import type { FencedWrite } from "./write-fence.ts";

type Method = "RawPut" | "RawDelete" | "RawBatchPut" | "RawBatchDelete" | "RawDeleteRange";
type Call = Extract<TikvCall, { readonly method: Method }>;

/** Writes one key. Such a write never has to be divided. */
export function writeKey(
  cluster: Cluster,
  backoff: Backoff,
  key: Key,
  makeCall: (context: Context) => Call,
): Promise<void> {
  return cluster.fencing.once(async (write) => {
    throwIfRefused(
      (await cluster.send<Method>(backoff, key, fencedOptions(write), makeCall)).error,
    );
  });
}

/** Writes the items in concurrent batches, each of which lies in one region. */
export async function writeBatches<T>(
  cluster: Cluster,
  backoff: Backoff,
  allItems: readonly T[],
  keyOf: (item: T) => Key,
  sizeOf: (item: T) => number,
  makeCall: (context: Context, items: readonly T[]) => Call,
): Promise<void> {
  /** Returns the items that were not written because their region has changed. */
  const writeBatch = (
    batchBackoff: Backoff,
    batch: Batch<T>,
    parent?: FencedWrite,
  ): Promise<readonly T[]> =>
    cluster.fencing.once(async (write): Promise<readonly T[]> => {
      const { located, items } = batch;
      const sent = await cluster.sendTo<Method>(
        batchBackoff,
        located,
        fencedOptions(write),
        (context) => makeCall(context, items),
      );
      if (sent.type === "reply") {
        throwIfRefused(sent.response.error);
        return [];
      }
      if (!hasLostOwnAttempt(write, parent)) return items;
      // The lost attempt may have been applied, so these items must stay apart from other batches.
      for (let remaining = items; remaining.length > 0;) {
        const moved: T[] = [];
        for (const part of await cluster.group(batchBackoff, remaining, keyOf))
          moved.push(...(await writeBatch(batchBackoff, part, write)));
        remaining = moved;
      }
      return [];
    }, parent);
  try {
    await forEachBatch(cluster, backoff, allItems, keyOf, sizeOf, writeBatch);
  } catch (error) {
    // Other batches may still be in flight. They must not overwrite the caller's next write.
    cluster.fencing.advance();
    throw error;
  }
}

/** Writes a range region by region. `parent` is the write that this range is a part of. */
export async function writeRange(
  cluster: Cluster,
  backoff: Backoff,
  range: KeyRange,
  makeCall: (context: Context, part: KeyRange) => Call,
  parent?: FencedWrite,
): Promise<void> {
  for (let remaining = range; !isEmptyRange(remaining);) {
    const located = await cluster.locate(backoff, remaining.start);
    const part = within(remaining, located);
    const isWritten = await cluster.fencing.once(async (write) => {
      const sent = await cluster.sendTo<Method>(backoff, located, fencedOptions(write), (context) =>
        makeCall(context, part),
      );
      if (sent.type === "reply") throwIfRefused(sent.response.error);
      else if (hasLostOwnAttempt(write, parent))
        await writeRange(cluster, backoff, part, makeCall, write);
      else return false;
      return true;
    }, parent);
    if (!isWritten) continue;
    if (part.end === remaining.end) return;
    remaining = { start: part.end, end: remaining.end };
  }
}

/** Whether `write` has lost an attempt besides those that it inherited from `parent`. */
const hasLostOwnAttempt = (write: FencedWrite, parent: FencedWrite | undefined): boolean =>
  write.lost.length > (parent?.lost.length ?? 0) ||
  write.hasUnrecordedLoss !== (parent?.hasUnrecordedLoss ?? false);

const fencedOptions = (write: FencedWrite): SendOptions => ({
  timeoutMs: REPEATABLE.timeoutMs,
  repeatable: true,
  isFenced: true,
  write,
});

/** `error` is the field of a raw response, which is empty after a success. */
export function throwIfRefused(error: string): void {
  if (error !== "") throw new ClientError("refused", error);
}
