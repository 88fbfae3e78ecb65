/**
 * How much new work one turn of a store may start. Raft, commits and ticks are handled in every
 * turn, so short turns keep them prompt. Nothing limits the requests in progress: those that wait
 * for a sync, a follower or a lock keep no other request out.
 */
import { assert } from "../../base/assert.ts";
import { NO_BACKLOG, type ReadBacklog } from "../../store/reads/state.ts";
import { type Entry, SHORT_DEADLINE_MS } from "./entry.ts";
import type { Overload } from "./overload.ts";
import { isRead, LARGE_WORK } from "./request-cost.ts";

const TURN_MS = 40;
/**
 * Turns with less work than this batch poorly. A slow store takes longer ones instead, unless a
 * caller has recently had a short deadline of unknown length.
 */
const BATCH_WORK = 8000;
const LONG_TURN_MS = 250;
const RECENT_MS = 2000;
/** So many turns must fit into a deadline in an overload, and long ones into a `grpc-timeout`. */
const TURNS_PER_DEADLINE = 25;
const TURNS_PER_REQUEST = 7;
const MAX_WORK = 48_000;
/** The limit is at least this, however long other work makes the turns. */
export const MIN_WORK = 800;
const MAX_EXEMPT_SHARE = 0.85;
/** Unfinished reads share the thread, so further ones would only delay them all. */
const MAX_LARGE_READS = 16;
const MAX_READS = 1024;

export class TurnBudget {
  /** The work that a busy store has recently started in a millisecond. */
  workPerMs: number = MAX_WORK / TURN_MS;
  limit: number = MAX_WORK / 4;
  readonly #minWork: number;
  #turnAtMs = 0;
  #shortDeadlineAtMs = -Infinity;
  /** The work of the turn that is being filled, and of the last one if that is being timed. */
  #spent = 0;
  #timed = 0;
  /** The part of `#spent` that has not had to ask. */
  #exempt = 0;
  #reads = NO_BACKLOG;
  #scans = 0;

  constructor(minWork: number) {
    this.#minWork = minWork;
  }

  get isSpent(): boolean {
    return this.#spent >= this.limit;
  }

  /** Only unfinished reads count. Large gets do not wait, so they must not keep scans out. */
  allows({ cost: { kind }, flow }: Entry): boolean {
    if (this.isSpent) return false;
    const { small, large } = this.#reads;
    if (isRead(kind) && small + large >= MAX_READS) return false;
    if (kind !== "scan" || flow.scanWork < LARGE_WORK || flow.scans === 0) return true;
    return Math.min(large, this.#scans) < MAX_LARGE_READS;
  }

  countScan({ cost, flow }: Entry, change: 1 | -1): void {
    if (cost.kind !== "scan") return;
    flow.scans += change;
    this.#scans += change;
  }

  spend(entry: Entry, waitedMs: number): void {
    if (mayLeaveSoon(entry, waitedMs)) this.#shortDeadlineAtMs = this.#turnAtMs;
    this.#spent += entry.work;
    this.countScan(entry, 1);
  }

  /** Requests that never wait leave less for new ones, but always some. */
  spendExempt(work: number): void {
    const counted = Math.max(0, Math.min(work, MAX_EXEMPT_SHARE * this.limit - this.#exempt));
    this.#exempt += counted;
    this.#spent += counted;
  }

  /** Adjusts the limit to the last turn's length. */
  beginTurn(nowMs: number, unfinishedReads: ReadBacklog, overload: Overload): void {
    const tookMs = Math.max(0.01, nowMs - this.#turnAtMs);
    this.#turnAtMs = nowMs;
    this.#reads = unfinishedReads;
    if (this.#timed === 0) return;
    const hasTime = overload.isActive || nowMs - this.#shortDeadlineAtMs > RECENT_MS;
    const usualMs = hasTime ? Math.min(LONG_TURN_MS, BATCH_WORK / this.workPerMs) : 0;
    const maxMs = overload.isActive ? overload.deadlineMs / TURNS_PER_DEADLINE : Infinity;
    const targetMs = Math.min(Math.max(TURN_MS, usualMs), maxMs);
    const least = overload.isActive ? MIN_WORK : this.#minWork;
    // One turn changes the limit by little, because a stall may have lengthened it.
    const factor = Math.max(0.5, 1 + (1 - tookMs / targetMs) / 8);
    let limit = this.limit;
    if (factor < 1) limit = Math.min(limit, Math.max(limit / 2, this.#timed)) * factor;
    else if (2 * this.#timed >= limit) limit *= factor;
    this.limit = Math.min(MAX_WORK, Math.max(least, limit));
    assert(this.limit >= MIN_WORK, "every turn can start work");
    this.#spent -= Math.max(0, this.#exempt - MAX_EXEMPT_SHARE * this.limit);
    this.workPerMs += (this.#timed / tookMs - this.workPerMs) * Math.min(0.5, tookMs / 100);
  }

  /** Returns true if the next turn must follow at once, so that this one can be timed. */
  endTurn(hasBacklog: boolean): boolean {
    const isTimed = hasBacklog || this.#spent >= this.#minWork;
    this.#timed = isTimed ? this.#spent : 0;
    this.#spent = 0;
    this.#exempt = 0;
    return isTimed;
  }
}

function mayLeaveSoon(entry: Entry, waitedMs: number): boolean {
  const shortMs = entry.timesOutInTransit ? TURNS_PER_REQUEST * LONG_TURN_MS : SHORT_DEADLINE_MS;
  if (entry.timeoutMs < shortMs || entry.hasNewSignal) return true;
  return entry.hidesDeadline && waitedMs >= LONG_TURN_MS;
}
