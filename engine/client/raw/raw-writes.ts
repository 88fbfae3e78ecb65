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
import { Context } from "../../protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../protocol/services.ts";
import type { Backoff } from "../calls/backoff.ts";
import { type Batch, forEachBatch } from "../routing/batches.ts";
import type { Located } from "../routing/cluster.ts";
import type { FencedWrite } from "../routing/write-fence.ts";
import type { SharedWrites } from "./shared-writes.ts";
import {
  fencedOptions,
  hasLostOwnAttempt,
  type KeysCall,
  type KeysMethod,
  mustBeParent,
  throwIfRefused,
} from "./write-calls.ts";

type RangeCall = Extract<TikvCall, { readonly method: "RawDeleteRange" }>;

const NO_CONTEXT = Context.make();

/** Writes one key. Such a write never has to be divided. */
export async function writeKey(
  shared: SharedWrites,
  backoff: Backoff,
  key: Key,
  makeCall: (context: Context) => KeysCall,
): Promise<void> {
  const { cluster } = shared;
  const alone = (first: Located): Promise<boolean> =>
    cluster.fencing.once(async (write) => {
      const options = fencedOptions(write);
      const sent = await cluster.sendTo<KeysMethod>(backoff, first, options, makeCall);
      const { error } =
        sent.type === "reply"
          ? sent.response
          : await cluster.send<KeysMethod>(backoff, key, options, makeCall);
      throwIfRefused(error);
      return true;
    });
  await writeInTurn(shared, backoff, await cluster.locate(backoff, key), makeCall, alone);
}

/**
 * Writes `alone`, or with others if the region has many requests in progress. Returns false if
 * nothing was written because the route has changed.
 */
function writeInTurn(
  shared: SharedWrites,
  backoff: Backoff,
  located: Located,
  makeCall: (context: Context) => KeysCall,
  alone: (located: Located) => Promise<boolean>,
): Promise<boolean> {
  return shared.isNeeded(located.route.region.id)
    ? shared.write(backoff, located, makeCall(NO_CONTEXT)).then(() => true)
    : alone(located);
}

/** Writes the items in concurrent batches, each of which lies in one region. */
export async function writeBatches<T>(
  shared: SharedWrites,
  backoff: Backoff,
  allItems: readonly T[],
  keyOf: (item: T) => Key,
  sizeOf: (item: T) => number,
  makeCall: (context: Context, items: readonly T[]) => KeysCall,
): Promise<void> {
  const { cluster } = shared;
  /** Returns the items that were not written because their region has changed. */
  const writeBatch = (
    batchBackoff: Backoff,
    batch: Batch<T>,
    parent?: FencedWrite,
  ): Promise<readonly T[]> =>
    cluster.fencing.once(async (write): Promise<readonly T[]> => {
      const { located, items } = batch;
      const sent = await cluster.sendTo<KeysMethod>(
        batchBackoff,
        located,
        fencedOptions(write),
        (context) => makeCall(context, items),
      );
      if (sent.type === "reply") {
        throwIfRefused(sent.response.error);
        return [];
      }
      if (!mustBeParent(write, parent)) return items;
      // A lost attempt may have been applied, so these items must stay apart from other batches.
      for (let remaining = items; remaining.length > 0;) {
        const moved: T[] = [];
        for (const part of await cluster.group(batchBackoff, remaining, keyOf))
          moved.push(...(await writeBatch(batchBackoff, part, write)));
        remaining = moved;
      }
      return [];
    }, parent);
  try {
    await forEachBatch(cluster, backoff, allItems, keyOf, sizeOf, async (own, batch) => {
      const { located, items } = batch;
      const make = (context: Context): KeysCall => makeCall(context, items);
      const alone = async (): Promise<boolean> => (await writeBatch(own, batch)).length === 0;
      return (await writeInTurn(shared, own, located, make, alone)) ? [] : items;
    });
  } catch (error) {
    // Other batches may still be in flight. They must not overwrite the caller's next write.
    cluster.fencing.advance();
    throw error;
  }
}

/** Writes a range region by region. `parent` is the write that this range is a part of. */
export async function writeRange(
  shared: SharedWrites,
  backoff: Backoff,
  range: KeyRange,
  makeCall: (context: Context, part: KeyRange) => RangeCall,
  parent?: FencedWrite,
): Promise<void> {
  const { cluster } = shared;
  for (let remaining = range; !isEmptyRange(remaining);) {
    const located = await cluster.locate(backoff, remaining.start);
    const part = within(remaining, located);
    const send = async (write: FencedWrite): Promise<boolean> => {
      const sent = await cluster.sendTo<"RawDeleteRange">(
        backoff,
        located,
        fencedOptions(write),
        (context) => makeCall(context, part),
      );
      if (sent.type === "reply") throwIfRefused(sent.response.error);
      else if (hasLostOwnAttempt(write, parent))
        await writeRange(shared, backoff, part, makeCall, write);
      else return false;
      return true;
    };
    shared.flush(located.route.region.id, part);
    const isWritten = await (parent === undefined
      ? cluster.fencing.onceForRange(backoff, located.route.region.id, send)
      : cluster.fencing.once(send, parent));
    if (!isWritten) continue;
    if (part.end === remaining.end) return;
    remaining = { start: part.end, end: remaining.end };
  }
}
