/**
 * Sends a client's raw writes so that those of one key take effect in the order of their calls. A
 * key has one request in progress at a time (`write-queues.ts`). The writes that wait meanwhile go
 * together as one change (`change.ts`), so the round trip does not limit their rate.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import { isEmptyRange, type KeyRange } from "../../../engine/base/range.ts";
import type { Context } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Backoff } from "../calls/backoff.ts";
import type { Cluster } from "../routing/cluster.ts";
import { Carrier, type CombinedWrites } from "./carrier.ts";
import { type Change, combine, type Swap } from "./change.ts";
import { QueuedCall, type QueuedWrite } from "./queued-call.ts";
import { shareBatches, swapKey, writeBatches, writeKey, writeRange } from "./raw-writes.ts";
import { SharedWrites } from "./shared-writes.ts";
import { batchCallOf, keyCallOf, rangeCallOf } from "./write-calls.ts";
import { type KeyQueue, WriteQueues } from "./write-queues.ts";

type Queue = KeyQueue<QueuedWrite>;
type Queues = WriteQueues<QueuedWrite>;

export class OrderedWrites {
  readonly #cluster: Cluster;
  readonly #shared: SharedWrites;
  readonly #families = new Map<string, Queues>();
  /** By batch, the carrier that still takes keys. */
  readonly #openCarriers = new Map<QueuedCall, Carrier>();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    this.#shared = new SharedWrites(cluster);
  }

  /** Has a result only for a compare-and-swap. */
  async write(backoff: Backoff, cf: string, change: Change): Promise<Swap | void> {
    const queues = this.#queuesOf(cf);
    const place = queues.nextPlace();
    const held = queues.hold(change.key, { place, backoff });
    if (held === undefined) {
      const call = new QueuedCall(queues, backoff, cf, false);
      call.add(place, change);
      return call.outcome();
    }
    try {
      return await this.#send(backoff, cf, change);
    } finally {
      queues.release(held);
    }
  }

  /**
   * `changes` are all puts or all deletions, of different keys. Only the keys with earlier writes
   * wait, and each key is released as soon as it is written.
   */
  async writeAll(backoff: Backoff, cf: string, changes: readonly Change[]): Promise<void> {
    const queues = this.#queuesOf(cf);
    const write = { place: queues.nextPlace(), backoff };
    const held = new Map<Change, Queue>();
    let queued: QueuedCall | undefined;
    for (const change of changes) {
      const queue = queues.hold(change.key, write);
      if (queue !== undefined) held.set(change, queue);
      else (queued ??= new QueuedCall(queues, backoff, cf, true)).add(write.place, change);
    }
    const release = (written: Iterable<Change>): void => {
      for (const change of written) {
        const queue = held.get(change);
        if (held.delete(change)) queues.release(queue!);
      }
    };
    const makeCall = (context: Context, some: readonly Change[]) => batchCallOf(context, cf, some);
    try {
      await writeBatches(this.#shared, backoff, [...held.keys()], makeCall, release);
    } catch (error) {
      throw queued === undefined ? error : queued.leave(error);
    } finally {
      release(held.keys());
    }
    await queued?.outcome();
  }

  async deleteRange(backoff: Backoff, cf: string, range: KeyRange): Promise<void> {
    if (isEmptyRange(range)) return;
    const makeCall = (context: Context, part: KeyRange) => rangeCallOf(context, cf, part);
    await this.#queuesOf(cf).deleteRange(backoff, range, (onDeleted: (until: Key) => void) =>
      writeRange(this.#cluster, backoff, range, makeCall, onDeleted),
    );
  }

  #queuesOf(cf: string): Queues {
    const name = cf || "default";
    const known = this.#families.get(name);
    if (known !== undefined) return known;
    const queues: Queues = new WriteQueues(
      (queue, ready, previous) => this.#start(queues, queue, ready, previous),
      this.#cluster,
    );
    this.#families.set(name, queues);
    return queues;
  }

  #send(backoff: Backoff, cf: string, change: Change): Promise<Swap | void> {
    if (change.expected !== undefined) return swapKey(this.#cluster, backoff, cf, change);
    const makeCall = (context: Context) => keyCallOf(context, cf, change);
    return writeKey(this.#shared, backoff, change.key, makeCall);
  }

  /** Sends the first of the `ready` writes of a key as one change. */
  #start(queues: Queues, queue: Queue, ready: readonly QueuedWrite[], previous?: Backoff): Backoff {
    const { change, outcomes } = combine(ready.map((write) => write.change));
    const combined = { queue, change, outcomes, writes: ready.slice(0, outcomes.length) };
    const { call } = ready[outcomes.findLastIndex(({ swapped }) => swapped)]!;
    const carrier = call.isBatch ? this.#carrierOf(queues, call) : new Carrier(this.#cluster.ports);
    carrier.add(combined, previous?.sent.wasRefused === true);
    if (!call.isBatch)
      void settle(queues, carrier, [combined], () => this.#send(carrier.start(), call.cf, change));
    return carrier.backoff;
  }

  /** The keys of a batch that become free together are sent together. */
  #carrierOf(queues: Queues, batch: QueuedCall): Carrier {
    const open = this.#openCarriers.get(batch);
    if (open !== undefined) return open;
    const carrier = new Carrier(this.#cluster.ports);
    this.#openCarriers.set(batch, carrier);
    void Promise.resolve().then(async () => {
      this.#openCarriers.delete(batch);
      try {
        await shareBatches(
          this.#shared,
          carrier.start(),
          batch.cf,
          [...carrier.keys],
          (keys, send) => settle(queues, carrier, keys, send),
        );
      } catch (error) {
        await settle(queues, carrier, [...carrier.keys], () => Promise.reject(error));
      }
    });
    return carrier;
  }
}

/**
 * Releases `keys` after their request, and never rejects. Writes without an outcome stay queued.
 */
async function settle(
  queues: Queues,
  carrier: Carrier,
  keys: readonly CombinedWrites[],
  send: () => Promise<Swap | void>,
): Promise<void> {
  try {
    carrier.succeed(keys, await send());
  } catch (error) {
    carrier.fail(keys, error);
  }
  for (const combined of keys) {
    carrier.keys.delete(combined);
    for (const write of combined.writes) carrier.remove(write);
    queues.release(combined.queue);
  }
}
