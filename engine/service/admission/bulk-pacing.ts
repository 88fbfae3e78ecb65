/**
 * Spaces bulk work beside the small requests of other flows. A small transaction needs about six
 * turns, so a fair order alone would leave it waiting for six large requests. Bulk work is a large
 * write, or any request of low priority.
 */
import type { Entry } from "./entry.ts";
import type { Flow } from "./flow.ts";
import { LARGE_WORK } from "./request-cost.ts";

/** For this long after another flow's small request, a flow starts little bulk work in a turn. */
const SHARED_MS = 200;
const TURN_WORK = 3000;
/** Low priority may pause for this long after each such request. The store idles for no longer. */
const QUIET_MS = 8;
const MAX_PAUSE_MS = 100;
/** A request is no longer held back once it has waited for this part of its time. */
const MAX_HELD_SHARE = 1 / 8;

export class BulkPacing {
  #turnAtMs = 0;
  /** The bulk work of each flow in this turn, and the flows that have filled the last one. */
  readonly #work = new Map<Flow, number>();
  #filled: Flow[] = [];
  /** The flow of the latest small request, and when it and any other flow last had one. */
  #smallFlow: Flow | undefined;
  #smallAtMs = -Infinity;
  #otherSmallAtMs = -Infinity;
  #smallWork = 0;
  /** Whether small requests have filled the last turn. Then fair queueing is enough. */
  #isBusy = false;

  allows(entry: Entry, nowMs: number): boolean {
    if (!this.#isPaced(entry, nowMs)) return true;
    const started = this.#work.get(entry.flow) ?? 0;
    if (started > 0 && started + entry.work > TURN_WORK) return false;
    return this.#pauseEndMs(entry.flow) <= nowMs;
  }

  /** The request may not start before this time. */
  pausedUntilMs(entry: Entry, nowMs: number): number {
    return this.#isPaced(entry, nowMs) ? this.#pauseEndMs(entry.flow) : nowMs;
  }

  noteStart(entry: Entry, nowMs: number): void {
    const { flow } = entry;
    if (isBulk(entry)) {
      this.#work.set(flow, (this.#work.get(flow) ?? 0) + entry.work);
      flow.bulkAtMs = nowMs;
      return;
    }
    this.#smallWork += entry.work;
    // A bulk load has small requests too, and two such loads gain nothing from pauses.
    if (nowMs - flow.bulkAtMs <= MAX_PAUSE_MS) return;
    if (flow !== this.#smallFlow) this.#otherSmallAtMs = this.#smallAtMs;
    this.#smallFlow = flow;
    this.#smallAtMs = nowMs;
  }

  /** A pause is at most as long as the turn before it, divided by the flow's weight. */
  beginTurn(nowMs: number): void {
    const tookMs = nowMs - this.#turnAtMs;
    this.#turnAtMs = nowMs;
    if (this.#filled.length === 0) return;
    for (const flow of this.#filled)
      flow.pausedUntilMs = nowMs + Math.min(MAX_PAUSE_MS, tookMs / flow.weight);
    this.#filled = [];
  }

  /** Returns true if the next turn must follow at once, so that this one can be timed. */
  endTurn(limit: number): boolean {
    this.#isBusy = this.#smallWork >= Math.min(TURN_WORK, limit / 2);
    this.#smallWork = 0;
    if (this.#work.size === 0) return false;
    for (const [flow, work] of this.#work) {
      const isFilled = flow.weight < 1 && work >= TURN_WORK * flow.weight;
      if (isFilled && this.#isShared(flow, this.#turnAtMs)) this.#filled.push(flow);
    }
    this.#work.clear();
    return this.#filled.length > 0;
  }

  #isPaced(entry: Entry, nowMs: number): boolean {
    if (!isBulk(entry) || this.#isBusy || !this.#isShared(entry.flow, nowMs)) return false;
    const isUnknown = entry.hidesDeadline || entry.hasNewSignal;
    const maxMs = Math.min(MAX_HELD_SHARE * entry.timeoutMs, isUnknown ? SHARED_MS : Infinity);
    return entry.sequence === 0 || nowMs - entry.queuedAtMs < maxMs;
  }

  #isShared(flow: Flow, nowMs: number): boolean {
    return nowMs - this.#othersAtMs(flow) <= SHARED_MS;
  }

  #pauseEndMs(flow: Flow): number {
    return Math.min(flow.pausedUntilMs, this.#othersAtMs(flow) + QUIET_MS);
  }

  #othersAtMs(flow: Flow): number {
    return flow === this.#smallFlow ? this.#otherSmallAtMs : this.#smallAtMs;
  }
}

const isBulk = ({ flow, cost }: Entry): boolean => flow.weight < 1 || cost.work >= LARGE_WORK;
