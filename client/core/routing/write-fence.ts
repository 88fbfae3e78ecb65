/**
 * Fences the raw writes of one client. Once a write is acknowledged, no attempt that the client had
 * given up before can take effect on its keys, and a repeated write takes effect only once. The
 * store's side is `store/scheduler/fences.ts` and `region/applied-writes.ts`, and the argument is
 * in docs/design/regions.md.
 */
import {
  type Error as RegionError,
  type WriteAttempt,
  WriteFence,
} from "../../../engine/protocol/gen/errorpb.ts";
import type { Context } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall, TikvReply } from "../../../engine/protocol/services.ts";
import type { Backoff } from "../calls/backoff.ts";
import { eitherOf } from "../calls/signals.ts";
import { ClientError } from "../errors.ts";
import type { Answer, Ports } from "../ports.ts";
import { Limiter, waitedBehind } from "../calls/limiter.ts";
import type { StoreCache } from "./stores.ts";

/** A region that was forgotten costs one more round trip. */
const MAX_REGIONS = 65_536;
/** A region remembers no more slots than this. */
const MAX_FREE_SLOTS = 4096;
/** Each write takes a slot, and a full record forgets the writes of other clients too. */
export const MAX_WRITES_PER_REGION = 512;
/** Range deletions cannot share a request. With the other writes, so many do not fill a record. */
export const MAX_RANGES_PER_REGION = 3072;
/** A range deletion waits for a permit for half its time, and at most this long. */
const MAX_RANGE_WAIT_MS = 10_000;

const WAITED = waitedBehind(MAX_WRITES_PER_REGION, "requests with raw writes to the region");
const FORGOTTEN =
  "the answer to a raw write was lost, and its region no longer knows whether it was applied: read the keys to find out";
const UNRECORDED =
  "the answer to a raw write was lost, and a store below feature level 7 could apply it twice: read the keys to find out, and upgrade all nodes";

type Send = (call: TikvCall) => Promise<Answer<TikvReply>>;

/** The attempts that write one set of keys. Only `Fencing` changes it. */
export interface FencedWrite {
  /** The first lost attempt of this write, and of each write that it is a part of. */
  lost: readonly WriteAttempt[];
  slot: { readonly id: number; readonly freeSlots: number[] } | undefined;
  /**
   * False for range deletions, and for a part of a divided write, whose whole has the permit.
   */
  readonly needsPermit: boolean;
  /** The id of the region whose permit it holds. */
  admittedTo: number | undefined;
}

interface Leader {
  /** The one that it has last returned. */
  readonly fence: WriteFence;
  /** Each region has its own, so it records only as many as it had concurrent writes. */
  readonly freeSlots: number[];
}

export class Fencing {
  readonly #ports: Pick<Ports, "random" | "clock">;
  readonly #stores: StoreCache;
  #writer: number | undefined;
  #generation = 0;
  #lastSlot: number | undefined;
  #lastTimeUs = 0;
  /** The offset from this client's clock to the leaders' time. */
  #offsetUs = Number.NEGATIVE_INFINITY;
  /** The leaders, by region id. */
  readonly #leaders = new Map<number, Leader>();
  readonly #permits = new Limiter(MAX_WRITES_PER_REGION);
  readonly #rangePermits = new Limiter(MAX_RANGES_PER_REGION);

  constructor(ports: Pick<Ports, "random" | "clock">, stores: StoreCache) {
    this.#ports = ports;
    this.#stores = stores;
  }

  /**
   * At most one of the attempts that `run` sends takes effect. None may add a key. If
   * the keys are some of the keys of `whole`, none takes effect after an attempt of that.
   */
  async once<T>(
    run: (write: FencedWrite) => Promise<T>,
    whole?: FencedWrite,
    needsPermit: boolean = whole === undefined,
  ): Promise<T> {
    const write: FencedWrite = {
      lost: whole?.lost ?? [],
      slot: undefined,
      needsPermit,
      admittedTo: undefined,
    };
    try {
      return await run(write);
    } finally {
      const { slot } = write;
      if (slot !== undefined && slot.freeSlots.length < MAX_FREE_SLOTS)
        slot.freeSlots.push(slot.id);
      if (write.admittedTo !== undefined) this.#permits.release(write.admittedTo);
    }
  }

  /**
   * As `once`, for a range deletion. One that gets no permit in time goes without: a full record
   * only fails the writes whose replies are lost, while further waiting would fail this one.
   */
  async onceForRange<T>(
    backoff: Backoff,
    region: number,
    run: (write: FencedWrite) => Promise<T>,
  ): Promise<T> {
    const waiter = this.#rangePermits.enter(region);
    if (waiter !== undefined) {
      const waitMs = Math.min(Math.max(0, backoff.leftMs / 2), MAX_RANGE_WAIT_MS);
      await this.#ports.clock.sleep(waitMs, eitherOf(waiter, backoff.signal));
      waiter.leave();
    }
    try {
      return await this.once(run, undefined, false);
    } finally {
      if (waiter?.aborted !== false) this.#rangePermits.release(region);
    }
  }

  /**
   * Call this before each attempt. It returns a promise if the write must wait for a permit. A
   * write keeps its permit between attempts at one region, because it also keeps its slot.
   */
  admit(backoff: Backoff, write: FencedWrite, region: number): Promise<void> | undefined {
    if (!write.needsPermit || write.admittedTo === region) return undefined;
    if (write.admittedTo !== undefined) this.#permits.release(write.admittedTo);
    const waiting = this.#permits.take(backoff, region, WAITED);
    write.admittedTo = waiting === undefined ? region : undefined;
    return waiting?.then(() => void (write.admittedTo = region));
  }

  /** Whether no write holds a permit. */
  get isIdle(): boolean {
    return this.#permits.isIdle && this.#rangePermits.isIdle;
  }

  /** The writes that hold a permit of the region. */
  inProgress(region: number): number {
    return this.#permits.taken(region);
  }

  /**
   * One attempt. If the leader refuses it and names its fence, it is sent once more at once. That
   * call is made anew, because a shared request must leave out the writes that have ended.
   */
  async send(
    call: TikvCall,
    send: Send,
    write?: FencedWrite,
    remake: () => TikvCall = () => call,
  ): Promise<Answer<TikvReply>> {
    const answer = await this.#sendOnce(call, send, write);
    return fenceOf(answer) === undefined ? answer : this.#sendOnce(remake(), send, write);
  }

  /** Gives up all attempts that have been sent so far. */
  advance(): void {
    this.#generation += 1;
  }

  async #sendOnce(
    { method, request }: TikvCall,
    send: Send,
    write: FencedWrite | undefined,
  ): Promise<Answer<TikvReply>> {
    const { context } = request as { readonly context: Context };
    const { random } = this.#ports;
    const writer = (this.#writer ??= Math.floor(random.next() * Number.MAX_SAFE_INTEGER));
    const leader = this.#leaders.get(context.regionId);
    const { term = 0, epoch = 0 } = leader?.fence ?? {};
    const generation = this.#generation;
    const attempt = write && this.#nextAttempt(write, writer, leader);
    const lost = write?.lost ?? [];
    const fence = WriteFence.make({ term, epoch, writer, generation, attempt, lost });
    const fenced = { ...request, context: { ...context, fence } };
    const answer = await send({ method, request: fenced } as TikvCall);
    // A store that answers will do no more with the attempt than is in its log already.
    if (!answer.ok && generation === this.#generation) this.advance();
    if (write !== undefined && isLost(answer)) {
      // A store that records writes applies no attempt without a time. Any other may have done so.
      if (attempt!.timeUs !== 0) noteLoss(write, attempt!);
      else if (
        leader !== undefined ||
        !this.#stores.supports(context.peer!.storeId, "applied_writes")
      )
        throw new ClientError("undetermined", UNRECORDED);
    }
    const current = fenceOf(answer);
    if (current?.isForgotten === true) throw new ClientError("undetermined", FORGOTTEN);
    if (current !== undefined) this.#learn(context.regionId, current);
    return answer;
  }

  #nextAttempt(write: FencedWrite, writer: number, leader: Leader | undefined): WriteAttempt {
    // A leader that records writes refuses this, and tells its time.
    if (leader === undefined || leader.fence.timeUs === 0) return { slot: 0, timeUs: 0 };
    const { freeSlots } = leader;
    this.#lastTimeUs = Math.max(this.#lastTimeUs + 1, this.#clockUs() + this.#offsetUs);
    write.slot ??= { id: freeSlots.pop() ?? this.#newSlot(writer), freeSlots };
    return { slot: write.slot.id, timeUs: this.#lastTimeUs };
  }

  #newSlot(writer: number): number {
    // The time separates clients whose random numbers repeat, such as seeded ones.
    this.#lastSlot ??= Math.abs(writer - this.#lastTimeUs);
    this.#lastSlot = (this.#lastSlot + 1) % Number.MAX_SAFE_INTEGER;
    return this.#lastSlot;
  }

  #clockUs(): number {
    return Math.floor(this.#ports.clock.nowMs() * 1000);
  }

  #learn(region: number, fence: WriteFence): void {
    // Greater only if another client has drawn the same id.
    this.#generation = Math.max(this.#generation, fence.generation);
    this.#offsetUs = Math.max(this.#offsetUs, fence.timeUs - this.#clockUs());
    this.#leaders.set(region, { fence, freeSlots: this.#leaders.get(region)?.freeSlots ?? [] });
    if (this.#leaders.size > MAX_REGIONS) this.#leaders.delete(this.#leaders.keys().next().value!);
  }
}

const errorOf = (answer: Answer<TikvReply>): RegionError | undefined =>
  answer.ok
    ? (answer.reply.response as { readonly regionError?: RegionError }).regionError
    : undefined;

const isLost = (answer: Answer<TikvReply>): boolean =>
  answer.ok
    ? errorOf(answer)?.undeterminedResult !== undefined
    : answer.reason === "lost" && answer.isUnsent !== true;

function noteLoss(write: FencedWrite, attempt: WriteAttempt): void {
  if (write.lost.at(-1)?.slot !== attempt.slot) write.lost = [...write.lost, attempt];
}

const fenceOf = (answer: Answer<TikvReply>): WriteFence | undefined =>
  errorOf(answer)?.staleCommand?.fence;
