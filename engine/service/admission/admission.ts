/**
 * A store's admission control: starts, queues or refuses the requests of all its connections
 * (docs/design/requests.md). Flows share the budget of each turn by weighted fair queueing.
 */
import { assert } from "../../base/assert.ts";
import { Heap } from "../../base/heap.ts";
import type { Error as RegionError } from "../../protocol/gen/errorpb.ts";
import { TxnHeartBeatResponse } from "../../protocol/gen/kvrpcpb.ts";
import { overloadReason } from "../../protocol/overload.ts";
import type { TikvCall } from "../../protocol/services.ts";
import { DEADLINE_EXCEEDED } from "../../protocol/status.ts";
import { deadlineExceeded, serverIsBusy, staleCommand } from "../../region/errors.ts";
import { DEFAULT_ADMISSION } from "../../store/defaults.ts";
import { requestBytesOf } from "../../store/flow/throttle.ts";
import type { ReadBacklog } from "../../store/reads/state.ts";
import type { AdmissionConfig } from "../../store/types.ts";
import type { Hold, Timers } from "../ports.ts";
import { BulkPacing } from "./bulk-pacing.ts";
import { CallerProbes } from "./caller-probes.ts";
import type { Entry } from "./entry.ts";
import type { Flow } from "./flow.ts";
import { Overload, RANK_SPREAD_MS } from "./overload.ts";
import { answerWith, overThreshold } from "./refusals.ts";
import { hasBegun, isRead, LARGE_WORK } from "./request-cost.ts";
import { MIN_WORK, TurnBudget } from "./turn-budget.ts";
import { extendLock, undoes, WaitingWrites } from "./waiting-writes.ts";

/** An idle flow saves up the work of a few turns, which lets it overtake busy ones. */
const CREDIT_TURNS = 4;
const CREDIT_WORK = 16_000;
/** A flow that is ahead by half of that loses against any rank. */
const RANK_PER_WORK = (4 * RANK_SPREAD_MS) / CREDIT_WORK;
/** One long query does not keep its connection out for longer than this much work takes. */
const MAX_CHARGE = 100_000;
/** All waiting requests are inspected this often, and in an overload as often as that is cheap. */
const INSPECT_MS = 20;
const INSPECTED_PER_MS = 500;
export const FULL_BACKOFF_MS = 1000;

export interface AdmissionPorts {
  readonly timers: Timers;
  readonly config?: AdmissionConfig | undefined;
  /** The store's memory limit. */
  readonly memoryBytes: number;
  /** The least work of a turn, for a store whose turns an application's code lengthens. */
  readonly minWork?: number | undefined;
  storeId(): number;
  unfinishedReads(): ReadBacklog;
  /** Makes the driver call `turn` soon. */
  wake(): void;
  /** Ends the wait of writes for their group commit. */
  releaseWrites(): void;
}

export type RefusalReason = "overload" | "deadline" | "cancelled" | "busy_threshold" | "queue_full";

export interface AdmissionStatistics {
  /** The requests that wait now, their memory, and the time that it would take to start them. */
  readonly waiting: number;
  readonly waitingBytes: number;
  readonly waitMs: number;
  /** Totals: the requests that have started, and how long they had waited. */
  readonly admitted: number;
  readonly waitedMs: number;
  readonly refused: Readonly<Record<RefusalReason, number>>;
}

export class Admission {
  readonly waiting: WaitingWrites = new WaitingWrites();
  /** Whether the messages of all requests fill their budget. A server with a network sets it. */
  lacksMemory: ((arrived: Hold | undefined) => boolean) | undefined;
  readonly #ports: AdmissionPorts;
  readonly #config: AdmissionConfig;
  readonly #budget: TurnBudget;
  readonly #bulk = new BulkPacing();
  readonly #overload = new Overload();
  readonly #probes = new CallerProbes();
  /** The flows with waiting requests. */
  readonly #flows = new Set<Flow>();
  /** The greatest virtual time at which a request has started. */
  #virtualTime = 0;
  #sequence = 0;
  /** Requests up to this one have waited through a turn. */
  #delayedUpTo = 0;
  #inspectedAtMs = -Infinity;
  /** Ends the earliest pause of bulk work. */
  #timer: unknown;
  #timerAtMs = Infinity;
  #admitted = 0;
  #waitedMs = 0;
  readonly #refused = { overload: 0, deadline: 0, cancelled: 0, busy_threshold: 0, queue_full: 0 };

  constructor(ports: AdmissionPorts) {
    this.#ports = ports;
    this.#config = ports.config ?? DEFAULT_ADMISSION;
    this.#budget = new TurnBudget(ports.minWork ?? MIN_WORK);
  }

  statistics(): AdmissionStatistics {
    return {
      waiting: this.waiting.count,
      waitingBytes: this.waiting.bytes,
      waitMs: this.waiting.work / this.#budget.workPerMs,
      admitted: this.#admitted,
      waitedMs: this.#waitedMs,
      refused: { ...this.#refused },
    };
  }

  /**
   * Keeps `call` from passing a waiting request for the locks that it concerns. That one is
   * dropped, extended or started, even without reply room. A result answers `call`.
   */
  settleEarlier(call: TikvCall): TxnHeartBeatResponse | undefined {
    const entries = this.waiting.before(call);
    if (entries === undefined) return undefined;
    const nowMs = this.#ports.timers.nowMs();
    for (const entry of entries) {
      if (entry.waiter.ended || !entry.isWaiting) continue;
      const lockTtl = extendLock(call, entry);
      if (lockTtl !== undefined) return TxnHeartBeatResponse.make({ lockTtl });
      entry.flow.take(entry);
      if (undoes(call, entry)) {
        // A caller that still waits repeats the request, and then knows of its locks.
        this.#refuse(entry, "cancelled", staleCommand());
      } else if (!this.#dropIfExpired(entry, nowMs)) {
        this.#start(entry, nowMs);
        this.#ports.releaseWrites();
      }
    }
    return undefined;
  }

  /** Starts the request now or in a later turn, or refuses it. */
  admit(entry: Entry): void {
    const { flow } = entry;
    const { kind, work } = entry.cost;
    if (entry.addsMemory && this.lacksMemory?.(entry.hold) === true)
      return this.#refuseAsFull(entry);
    if (hasBegun(kind) && work < LARGE_WORK && entry.owner.hasRoomFor(entry)) {
      // Finishing what it began before the queue formed must not keep a flow out for long.
      if (flow.used < this.#virtualTime + this.#credit) this.#charge(flow, work);
      this.#budget.spendExempt(work);
      return entry.owner.start(entry, entry.request);
    }
    const { assumedDeadlineMs } = this.#config;
    const statesNone = entry.waiter.hidesCancellation === true && entry.timeoutMs === Infinity;
    if (assumedDeadlineMs > 0 && !hasBegun(kind) && (entry.hidesDeadline || statesNone))
      entry.timeoutMs = Math.min(entry.timeoutMs, assumedDeadlineMs);
    const nowMs = this.#ports.timers.nowMs();
    if (this.waiting.count === 0 && this.#mayStart(entry, nowMs)) return this.#start(entry, nowMs);
    if (this.exceedsMemory(flow, hasBegun(kind) ? 8 : 4)) return this.#refuseAsFull(entry);
    const thresholdMs = isRead(kind) ? (entry.context?.busyThresholdMs ?? 0) : 0;
    if (thresholdMs > 0 && this.#waitMsOf(flow) > thresholdMs)
      return this.#refuse(entry, "busy_threshold", overThreshold(this.#waitMsOf(flow)));
    this.enqueue(entry, "last");
  }

  enqueue(entry: Entry, at: "first" | "last"): void {
    const { flow } = entry;
    if (entry.sequence === 0) entry.queuedAtMs = this.#ports.timers.nowMs();
    entry.sequence = at === "last" ? ++this.#sequence : -1;
    this.#overload.noteQueued(entry);
    entry.rank = this.#config.ranks ? this.#overload.rankOf(entry, entry.queuedAtMs) : 0;
    if (flow.waiting.count === 0) this.#charge(flow, 0);
    flow.add(entry, this.#probes.noteQueued(entry) ? "first" : at);
    this.#flows.add(flow);
    if (entry.owner.hasRoomFor(entry)) this.wake();
  }

  wake(): void {
    this.#ports.wake();
  }

  /** Whether all queues take `times` their usual memory, and this one is among the larger ones. */
  exceedsMemory(flow: Flow, times: number): boolean {
    const limit = (times * requestBytesOf(this.#ports.memoryBytes)) / 4;
    return this.waiting.bytes >= limit && 2 * flow.waiting.bytes * this.#flows.size >= limit;
  }

  /** Makes room for a message: refuses the newest large requests that wait, up to `bytes`. */
  refuseWrites(bytes: number): void {
    const large = [...this.#flows]
      .flatMap((flow) => flow.entries())
      .filter((one) => one.addsMemory);
    let left = bytes;
    for (const entry of large.sort((a, b) => b.sequence - a.sequence)) {
      if (left <= 0) return;
      left -= entry.cost.bytes;
      entry.flow.take(entry);
      if (!entry.waiter.ended) this.#refuseAsFull(entry);
    }
  }

  /** A request no longer runs. It is a miss if it had waited, and its caller has gone. */
  noteFinished(entry: Entry): void {
    this.#budget.countScan(entry, -1);
    if (entry.sequence > 0 && entry.waiter.ended && this.waiting.count > 0)
      this.#overload.noteMiss(entry, this.#ports.timers.nowMs());
  }

  /** A read has taken this much work. */
  noteRead({ flow, cost }: Entry, work: number): void {
    this.#charge(flow, work - cost.work);
    if (cost.kind === "scan") flow.scanWork += (Math.min(work, CREDIT_WORK) - flow.scanWork) / 8;
  }

  /** Counts work against the flow's share. */
  #charge(flow: Flow, work: number): void {
    const from = Math.max(flow.used, this.#virtualTime - this.#credit);
    flow.used = from + Math.min(work, MAX_CHARGE) / flow.weight;
  }

  /**
   * The driver calls this before each step, which then takes the requests that it starts. If it
   * returns true, another turn must follow as soon as the driver has read its sockets.
   */
  turn(): boolean {
    const nowMs = this.#ports.timers.nowMs();
    const overload = this.#overload;
    if (this.waiting.count === 0) this.#probes.reset();
    const goneAfterMs = this.#probes.conclude(nowMs);
    if (goneAfterMs !== undefined) overload.noteSampledMisses(goneAfterMs, nowMs);
    const hasChanged = this.#config.ranks && overload.update(nowMs, this.waiting.count > 0);
    this.#budget.beginTurn(nowMs, this.#ports.unfinishedReads(), overload);
    this.#bulk.beginTurn(nowMs);
    if (this.#flows.size === 0) return this.#endTurn(false);
    const { count } = this.waiting;
    const pauseMs = overload.isActive
      ? count / INSPECTED_PER_MS
      : INSPECT_MS + (25 * count) / INSPECTED_PER_MS;
    if (hasChanged || nowMs - this.#inspectedAtMs >= pauseMs)
      this.#inspect(nowMs, hasChanged || overload.isActive);
    this.#startWaiting(nowMs);
    this.#delayedUpTo = this.#sequence;
    let hasBacklog = false;
    let waiting = 0;
    const isReady = (entry: Entry): boolean => {
      const atMs = this.#bulk.pausedUntilMs(entry, nowMs);
      if (atMs > nowMs) this.#wakeAt(atMs, nowMs);
      return atMs <= nowMs && entry.owner.hasRoomFor(entry);
    };
    for (const flow of this.#flows) {
      waiting += flow.waiting.count;
      if (flow.waiting.count === 0) this.#flows.delete(flow);
      hasBacklog ||= flow.next(isReady) !== undefined;
    }
    assert(waiting === this.waiting.count, "every waiting request is in a flow that gets turns");
    // Otherwise the following turns would take no time, and move the whole queue into the group.
    if (hasBacklog) this.#ports.releaseWrites();
    return this.#endTurn(hasBacklog);
  }

  get #credit(): number {
    return Math.min(CREDIT_WORK, CREDIT_TURNS * this.#budget.limit);
  }

  #endTurn(hasBacklog: boolean): boolean {
    const isPaced = this.#bulk.endTurn(this.#budget.limit);
    return this.#budget.endTurn(hasBacklog) || isPaced;
  }

  #wakeAt(atMs: number, nowMs: number): void {
    const { timers } = this.#ports;
    if (atMs >= this.#timerAtMs) return;
    if (this.#timerAtMs !== Infinity) timers.clear(this.#timer);
    this.#timerAtMs = atMs;
    this.#timer = timers.set(atMs - nowMs, () => {
      this.#timerAtMs = Infinity;
      this.wake();
    });
  }

  #startWaiting(nowMs: number): void {
    const candidates = new Heap<{ entry: Entry; score: number }>((a, b) => a.score > b.score);
    const mayLeave = (entry: Entry): boolean => entry.waiter.ended || this.#mayStart(entry, nowMs);
    const scoreOf = (entry: Entry): number =>
      (this.#overload.isActive ? entry.rank : 0) - entry.flow.used * RANK_PER_WORK;
    for (const flow of this.#flows) {
      const entry = flow.next(mayLeave);
      if (entry !== undefined) candidates.set({ entry, score: scoreOf(entry) });
    }
    for (let best = candidates.first; best && !this.#budget.isSpent; best = candidates.first) {
      const { entry } = best;
      if (mayLeave(entry)) {
        entry.flow.take(entry);
        if (!this.#dropIfLate(entry, nowMs) && !this.#probe(entry, nowMs))
          this.#start(entry, nowMs);
      }
      const next = entry.flow.next(mayLeave);
      if (next === undefined) candidates.delete(best);
      else candidates.set(Object.assign(best, { entry: next, score: scoreOf(next) }));
    }
  }

  #inspect(nowMs: number, ranks: boolean): void {
    this.#inspectedAtMs = nowMs;
    for (const flow of this.#flows) {
      flow.retain((entry) => {
        if (ranks) entry.rank = this.#overload.rankOf(entry, nowMs);
        return !this.#dropIfLate(entry, nowMs);
      });
      if (ranks) flow.sort();
    }
  }

  /** Returns true if the caller has gone, or its timeout has passed. */
  #dropIfExpired(entry: Entry, nowMs: number): boolean {
    const { ended } = entry.waiter;
    if (!ended && nowMs - entry.queuedAtMs < entry.timeoutMs) return false;
    // Neither a stall nor a client that does not read its replies is an overload.
    if (entry.sequence <= this.#delayedUpTo && entry.owner.isReading)
      this.#overload.noteMiss(entry, nowMs);
    this.#refused[ended ? "cancelled" : "deadline"] += 1;
    if (ended) return true;
    // The Rust client repeats a call after a timeout or `StaleCommand`, but not `ServerIsBusy`.
    if (entry.timesOutInTransit) entry.waiter.refused(DEADLINE_EXCEEDED, "deadline exceeded");
    else answerWith(entry, deadlineExceeded());
    return true;
  }

  /** Returns true if the caller has gone, or would go before it had its reply. */
  #dropIfLate(entry: Entry, nowMs: number): boolean {
    if (this.#dropIfExpired(entry, nowMs)) return true;
    const overload = this.#overload;
    const backoffMs = overload.backoffMsOf(entry, nowMs);
    if (backoffMs === undefined) return false;
    overload.noteRefusal(nowMs);
    this.#refuse(entry, "overload", this.#overloaded(entry, backoffMs));
    return true;
  }

  /** Returns true if the caller must repeat the request, to show that it still waits. */
  #probe(entry: Entry, nowMs: number): boolean {
    if (!this.#config.ranks || this.#config.assumedDeadlineMs > 0) return false;
    if (this.#overload.isActive || !this.#probes.selects(entry, nowMs)) return false;
    answerWith(entry, staleCommand());
    return true;
  }

  #mayStart(entry: Entry, nowMs: number): boolean {
    return (
      this.#budget.allows(entry) && this.#bulk.allows(entry, nowMs) && entry.owner.hasRoomFor(entry)
    );
  }

  #start(entry: Entry, nowMs: number): void {
    assert(!entry.isWaiting, "a request leaves its queue before it starts");
    const waitedMs = entry.sequence === 0 ? 0 : nowMs - entry.queuedAtMs;
    this.#virtualTime = Math.max(this.#virtualTime, entry.flow.used);
    this.#charge(entry.flow, entry.cost.work);
    this.#budget.spend(entry, waitedMs);
    this.#bulk.noteStart(entry, nowMs);
    this.#overload.noteStart(entry);
    this.#admitted += 1;
    this.#waitedMs += waitedMs;
    entry.owner.start(entry, withTimeLeft(entry, waitedMs));
  }

  /** A new request waits for its own flow, and for as much work of each other one. */
  #waitMsOf(flow: Flow): number {
    const work = Math.min(this.waiting.work, flow.waiting.work * this.#flows.size);
    return work / this.#budget.workPerMs;
  }

  #overloaded(entry: Entry, backoffMs: number): RegionError {
    const error = serverIsBusy(overloadReason(this.#ports.storeId()), backoffMs);
    return entry.timesOutInTransit
      ? { ...error, staleCommand: staleCommand().staleCommand }
      : error;
  }

  #refuseAsFull(entry: Entry): void {
    this.#refuse(entry, "queue_full", this.#overloaded(entry, FULL_BACKOFF_MS));
  }

  #refuse(entry: Entry, reason: RefusalReason, error: RegionError): void {
    this.#refused[reason] += 1;
    answerWith(entry, error);
  }
}

/** A request's time counts from its arrival. A small part of it is not worth a copy. */
function withTimeLeft({ request, context }: Entry, waitedMs: number): unknown {
  const timeoutMs = context?.maxExecutionDurationMs || Infinity;
  if (waitedMs < timeoutMs / 16) return request;
  const maxExecutionDurationMs = Math.max(1, Math.ceil(timeoutMs - waitedMs));
  return { ...(request as object), context: { ...context, maxExecutionDurationMs } };
}
