/**
 * One GC barrier for all watches of a client, at the least of their positions. A watch counts until
 * `holdMs` after it last advanced, so the barrier expires if the application hangs or dies. A
 * failure ends no watch: stores refuse a position that was collected.
 */
import { MAX_TIMESTAMP, type Timestamp, ZERO_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import { deleteBarrier, setBarrier } from "../pd/barriers.ts";
import { Backoff } from "../calls/backoff.ts";
import type { Cluster } from "../routing/cluster.ts";
import { ClientError } from "../errors.ts";
import { namingKeyspace } from "../keyspaces/keyspace-errors.ts";
import type { Ports } from "../ports.ts";
import { Heap } from "../../../engine/base/heap.ts";
import { isBarrierTooOld } from "../calls/error-texts.ts";

const CALL_MS = 1000;
const MAX_RENEWAL_MS = 10_000;

/** Mutable: the claim of one watch. */
export interface GcHold {
  /** Ids ascend in the order in which holds are added. */
  readonly id: number;
  readonly holdMs: number;
  position: Timestamp;
  expiresAtMs: number;
}

interface Barrier {
  readonly ts: Timestamp;
  readonly expiresAtMs: number;
  /** The hold that it stands at. */
  readonly oldest?: GcHold;
}

const NO_BARRIER: Barrier = { ts: MAX_TIMESTAMP, expiresAtMs: Number.NEGATIVE_INFINITY };

export class GcHolds {
  readonly #cluster: Cluster;
  readonly #holds = new Set<GcHold>();
  /** A hold enters both heaps when it moves, and leaves them when it is found not to count. */
  readonly #byPosition = new Heap<GcHold>((hold, oldest) =>
    hold.position === oldest.position ? hold.id < oldest.id : hold.position < oldest.position,
  );
  readonly #byLatestExpiry = new Heap<GcHold>((a, b) => a.expiresAtMs > b.expiresAtMs);
  #lastId = 0;
  #barrierId = "";
  #sent = NO_BARRIER;
  #confirmed = NO_BARRIER;
  #sentAtMs = Number.NEGATIVE_INFINITY;
  /** Positions below it cannot be held, and must not keep the others from being held. */
  #safePoint: Timestamp = ZERO_TIMESTAMP;
  /** One update runs at a time. The next serves all that have asked since it began. */
  #running: Promise<void> | undefined;
  #next: Promise<void> | undefined;
  #isClosed = false;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** Returns a hold that takes effect with its first `move`. With a `holdMs` of 0 it never does. */
  add(holdMs: number): GcHold {
    if (this.#holds.size === 0 && this.#sent === NO_BARRIER) {
      const number = Math.floor(this.#cluster.ports.random.next() * 2 ** 52);
      this.#barrierId = `watch-${number.toString(36)}`;
    }
    const id = (this.#lastId += 1);
    const hold = { id, holdMs, position: MAX_TIMESTAMP, expiresAtMs: Number.NEGATIVE_INFINITY };
    if (holdMs > 0 && !this.#isClosed) this.#holds.add(hold);
    return hold;
  }

  /** Makes no call if the barrier covers the hold and was renewed a short time ago. */
  async move(hold: GcHold, position: Timestamp): Promise<void> {
    if (!this.#holds.has(hold)) return;
    const nowMs = this.#cluster.ports.clock.nowMs();
    const isFirst = hold.position === MAX_TIMESTAMP;
    hold.position = position;
    hold.expiresAtMs = nowMs + hold.holdMs;
    this.#byPosition.set(hold);
    this.#byLatestExpiry.set(hold);
    if (position < this.#safePoint) return;
    const isDue =
      position < this.#sent.ts ||
      this.#sent.expiresAtMs < nowMs + hold.holdMs / 2 ||
      nowMs >= this.#sentAtMs + Math.min(hold.holdMs / 4, MAX_RENEWAL_MS);
    if (isDue) await this.#requestUpdate();
    else if (isFirst) await this.#running;
  }

  async release(hold: GcHold): Promise<void> {
    this.#removeFromHeaps(hold);
    if (this.#holds.delete(hold) && (this.#holds.size === 0 || this.#sent.oldest === hold))
      await this.#requestUpdate();
  }

  /** Removes the barrier for good, also if the client is closed. Undefined if there is none. */
  close(): Promise<void> | undefined {
    this.#isClosed = true;
    for (const hold of this.#holds) this.#removeFromHeaps(hold);
    this.#holds.clear();
    return this.#sent === NO_BARRIER ? this.#running : this.#requestUpdate();
  }

  #requestUpdate(): Promise<void> {
    if (this.#running === undefined)
      return (this.#running = this.#update().finally(() => (this.#running = undefined)));
    return (this.#next ??= this.#running.then(() => {
      this.#next = undefined;
      return this.#requestUpdate();
    }));
  }

  async #update(): Promise<void> {
    const { ports } = this.#cluster;
    const open: Ports = { ...ports, closed: { aborted: false } };
    const backoff = new Backoff(open, CALL_MS, undefined);
    try {
      for (let isDone = false; !isDone;) {
        this.#sentAtMs = ports.clock.nowMs();
        const before = this.#sent;
        this.#sent = this.#wanted();
        if (this.#sent === NO_BARRIER && before !== NO_BARRIER) await this.#delete(backoff);
        isDone = this.#sent === NO_BARRIER || (await this.#set(backoff, this.#sent));
      }
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      this.#warnIfUnprotected(
        error.reason === "timeout" ? `${ports.database ?? "PD"} did not answer` : error.message,
      );
    }
  }

  #wanted(): Barrier {
    for (;;) {
      const oldest = this.#byPosition.first;
      if (oldest === undefined) return NO_BARRIER;
      const { expiresAtMs } = this.#byLatestExpiry.first!;
      if (oldest.expiresAtMs > this.#sentAtMs && oldest.position >= this.#safePoint)
        return { ts: oldest.position, expiresAtMs, oldest };
      this.#removeFromHeaps(oldest);
    }
  }

  #removeFromHeaps(hold: GcHold): void {
    this.#byPosition.delete(hold);
    this.#byLatestExpiry.delete(hold);
  }

  /** False if the safe point has passed the barrier's position. */
  async #set(backoff: Backoff, barrier: Barrier): Promise<boolean> {
    const { placement } = this.#cluster;
    const ttlMs = Math.max(1, Math.round(barrier.expiresAtMs - this.#sentAtMs));
    const attempt = await setBarrier(placement, backoff, {
      id: this.#barrierId,
      timestamp: barrier.ts,
      ttlSeconds: Math.ceil(ttlMs / 1000),
    });
    if (attempt.ok) this.#confirmed = barrier;
    else {
      if (isBarrierTooOld(attempt.problem))
        this.#safePoint = (await placement.safePoints(backoff)).transaction;
      if (barrier.ts < this.#safePoint) return false;
      this.#warnIfUnprotected(attempt.problem);
    }
    return true;
  }

  async #delete(backoff: Backoff): Promise<void> {
    const { placement } = this.#cluster;
    this.#confirmed = NO_BARRIER;
    await deleteBarrier(placement, backoff, this.#barrierId);
  }

  #warnIfUnprotected(problem: string): void {
    const { ports, options, placement } = this.#cluster;
    const cause = namingKeyspace(problem, placement.keyspaceName);
    const { ts, expiresAtMs } = this.#confirmed;
    if (ports.closed?.aborted === true || this.#sent === NO_BARRIER) return;
    if (ts <= this.#sent.ts && expiresAtMs > ports.clock.nowMs()) return;
    options.warnOnce(`has no GC barrier for its watches, so a slow one may expire: ${cause}`);
  }
}
