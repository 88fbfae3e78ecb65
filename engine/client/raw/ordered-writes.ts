/**
 * Sends a client's raw writes so that those of one key take effect in the order of their calls. A
 * key has one request in progress at a time (`write-queues.ts`). The writes that wait meanwhile go
 * together as one change (`change.ts`), so the round trip does not limit their rate.
 */
import type { Key } from "../../base/bytes.ts";
import { isEmptyRange, type KeyRange } from "../../base/range.ts";
import type { Context } from "../../protocol/gen/kvrpcpb.ts";
import { Backoff } from "../calls/backoff.ts";
import { Ending } from "../calls/signals.ts";
import { copyOf } from "../errors.ts";
import type { Cluster } from "../routing/cluster.ts";
import { type Change, combine, isRefusedLike, isSame, type Swap } from "./change.ts";
import { type Carrier, QueuedCall, type QueuedWrite } from "./queued-call.ts";
import { swapKey, writeBatches, writeKey, writeRange } from "./raw-writes.ts";
import { SharedWrites } from "./shared-writes.ts";
import { batchCallOf, isRefusal, keyCallOf, rangeCallOf } from "./write-calls.ts";
import { type KeyQueue, WriteQueues } from "./write-queues.ts";

type Queue = KeyQueue<QueuedWrite>;

export class OrderedWrites {
  readonly #cluster: Cluster;
  readonly #shared: SharedWrites;
  readonly #families = new Map<string, WriteQueues<QueuedWrite>>();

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
      return await this.#send(backoff, cf, change, false);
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

  #queuesOf(cf: string): WriteQueues<QueuedWrite> {
    const name = cf || "default";
    const known = this.#families.get(name);
    if (known !== undefined) return known;
    const queues = new WriteQueues<QueuedWrite>((queue, writes, previous) => {
      const abandoned = new Ending();
      const attempts = { failed: false };
      const { ports } = this.#cluster;
      const whole = { startMs: ports.clock.nowMs(), siblings: attempts };
      const backoff = new Backoff(ports, Infinity, abandoned, whole);
      const carrier = { backoff, abandoned, attempts, callers: 0 };
      const followsRefusal = previous?.sent.wasRefused === true;
      void this.#carry(carrier, writes, followsRefusal).then(() => queues.release(queue));
      return backoff;
    }, this.#cluster);
    this.#families.set(name, queues);
    return queues;
  }

  #send(backoff: Backoff, cf: string, change: Change, mustShare: boolean): Promise<Swap | void> {
    if (change.expected !== undefined) return swapKey(this.#cluster, backoff, cf, change);
    const makeCall = (context: Context) => keyCallOf(context, cf, change);
    return writeKey(this.#shared, backoff, change.key, makeCall, mustShare);
  }

  /**
   * Sends the first of the `ready` writes of a key as one change, and never rejects. Those that get
   * no outcome have had no effect, and stay in the queue.
   */
  async #carry(
    carrier: Carrier,
    ready: readonly QueuedWrite[],
    followsRefusal: boolean,
  ): Promise<void> {
    const { change, outcomes } = combine(ready.map((write) => write.change));
    const writes = ready.slice(0, outcomes.length);
    const { backoff } = carrier;
    carrier.callers = writes.length;
    // Writes that have waited for the pause after a refusal must not be refused for their signals.
    backoff.callers = writes.map(({ backoff: { signal, startMs, deadlineMs } }) => ({
      signal: followsRefusal ? undefined : signal,
      startMs,
      deadlineMs,
    }));
    for (const [i, write] of writes.entries()) {
      write.carrier = carrier;
      write.isCarried = outcomes[i]!.swapped;
      (write.backoff.sent.shared ??= []).push(backoff.sent);
    }
    // Otherwise a batch would take a request for each key that had to wait.
    const mustShare = writes.some(({ call }) => call.isBatch);
    try {
      const swap = await this.#send(backoff, writes[0]!.call.cf, change, mustShare);
      if (swap?.swapped === false) settleMismatch(writes, swap);
      else writes.forEach((write, i) => write.call.succeed(write, outcomes[i]!));
    } catch (error) {
      const hasFailed = (write: QueuedWrite): boolean =>
        isRefusal(error) ? isRefusedLike(write.change, change) : !carrier.attempts.failed;
      for (const write of writes.filter(hasFailed)) write.call.fail(write, copyOf(error));
    }
    for (const write of writes) write.carrier = undefined;
  }
}

/**
 * The first compare-and-swap has found another value. The next ones were called before it was sent,
 * so they find that value too, until one of them expects it.
 */
function settleMismatch(writes: readonly QueuedWrite[], swap: Swap): void {
  for (const write of writes) {
    if (write !== writes[0] && isSame(write.change.expected!.value, swap.previous)) return;
    write.call.succeed(write, swap);
  }
}
