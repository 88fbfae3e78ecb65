/**
 * Sends raw writes so that a retry never writes a key a second time.
 *
 * A retry names the earlier attempts whose replies were lost, and a region skips it if it has
 * applied one of them. That is correct only if those attempts contained every key of the retry. So
 * when the region changes after a lost attempt, the write is divided into one part for each new
 * region. The parts inherit the lost attempts of this parent, and are never combined with other
 * keys.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import { isEmptyRange, type KeyRange, within } from "../../../engine/base/range.ts";
import { Context } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Backoff } from "../calls/backoff.ts";
import { type Batch, forEachBatch } from "../routing/batches.ts";
import { type Cluster, type Located, REPEATABLE, type SendOptions } from "../routing/cluster.ts";
import type { FencedWrite } from "../routing/write-fence.ts";
import type { Change, Swap } from "./change.ts";
import type { SharedWrites } from "./shared-writes.ts";
import {
  batchCallOf,
  fencedOptions,
  hasLostOwnAttempt,
  type KeysCall,
  type KeysMethod,
  type RangeCall,
  swapCallOf,
  throwIfRefused,
} from "./write-calls.ts";

const NO_CONTEXT = Context.make();

/** A lost answer leaves it unknown whether the call took effect. */
const FENCED_ONCE: SendOptions = { ...REPEATABLE, isFenced: true, repeatable: false };

export async function swapKey(
  cluster: Cluster,
  backoff: Backoff,
  cf: string,
  change: Change,
): Promise<Swap> {
  const response = await cluster.send(backoff, change.key, FENCED_ONCE, (context) =>
    swapCallOf(context, cf, change),
  );
  throwIfRefused(response.error);
  const previous = response.previousNotExist ? undefined : response.previousValue;
  return { swapped: response.succeed, previous };
}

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

const keyOf = ({ key }: Change): Key => key;
const sizeOf = ({ key, value }: Change): number => key.length + (value?.length ?? 0);

/** Writes the items in concurrent batches, each of which lies in one region. */
export async function writeBatches(
  shared: SharedWrites,
  backoff: Backoff,
  allItems: readonly Change[],
  makeCall: (context: Context, items: readonly Change[]) => KeysCall,
  onWritten: (items: readonly Change[]) => void,
): Promise<void> {
  const { cluster } = shared;
  /** Returns the items that were not written because their region has changed. */
  const writeBatch = (
    batchBackoff: Backoff,
    batch: Batch<Change>,
    parent?: FencedWrite,
  ): Promise<readonly Change[]> =>
    cluster.fencing.once(async (write): Promise<readonly Change[]> => {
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
      if (!hasLostOwnAttempt(write, parent)) return items;
      // A lost attempt may have been applied, so these items must stay apart from other batches.
      for (let remaining = items; remaining.length > 0;) {
        const moved: Change[] = [];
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
      if (!(await writeInTurn(shared, own, located, make, alone))) return items;
      onWritten(items);
      return [];
    });
  } catch (error) {
    // Other batches may still be in flight. They must not overwrite the caller's next write.
    cluster.fencing.advance();
    throw error;
  }
}

/**
 * Writes the changes in shared requests, because there may be few of them for each call. `settle`
 * sends each batch, and takes its failure. So this rejects only before anything is sent.
 */
export function shareBatches<T extends { readonly change: Change }>(
  shared: SharedWrites,
  backoff: Backoff,
  cf: string,
  allItems: readonly T[],
  settle: (items: readonly T[], send: () => Promise<void>) => Promise<void>,
): Promise<void> {
  const keyOfItem = ({ change }: T): Key => change.key;
  const sizeOfItem = ({ change }: T): number => sizeOf(change);
  return forEachBatch(
    shared.cluster,
    backoff,
    allItems,
    keyOfItem,
    sizeOfItem,
    async (own, batch) => {
      const changes = batch.items.map(({ change }) => change);
      backoff.awaited = { runner: own };
      await settle(batch.items, () =>
        shared.write(own, batch.located, batchCallOf(NO_CONTEXT, cf, changes)),
      );
      return [];
    },
  );
}

/** Writes a range region by region. `parent` is the write that this range is a part of. */
export async function writeRange(
  cluster: Cluster,
  backoff: Backoff,
  range: KeyRange,
  makeCall: (context: Context, part: KeyRange) => RangeCall,
  onDeleted: (until: Key) => void,
  parent?: FencedWrite,
): Promise<void> {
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
        await writeRange(cluster, backoff, part, makeCall, onDeleted, write);
      else return false;
      return true;
    };
    const isWritten = await (parent === undefined
      ? cluster.fencing.onceForRange(backoff, located.route.region.id, send)
      : cluster.fencing.once(send, parent));
    if (!isWritten) continue;
    if (part.end === remaining.end) return;
    onDeleted(part.end);
    remaining = { start: part.end, end: remaining.end };
  }
}
