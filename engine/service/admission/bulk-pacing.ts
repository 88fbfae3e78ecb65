/**
 * Spaces bulk work beside the small requests of other flows. A small transaction needs about six
 * turns, so a fair order alone would leave it waiting for six large requests. Bulk work is a large
 * write, or any request of low priority.
 */
import type { Entry } from "./entry.ts";
import type { Flow } from "./flow.ts";
import { isRead, LARGE_WORK } from "./request-cost.ts";

/** For this long after another flow's small request, a flow starts little bulk work in a turn. */
const SHARED_MS = 200;
const TURN_WORK = 3000;
/** For this long after a small write, it also pauses between its turns. A read needs only one. */
const PAUSING_MS = 20;
const MAX_PAUSE_MS = 100;
/** A flow of normal priority pauses only while it has this many turns of work waiting. */
const BACKLOG_TURNS = 8;

export class BulkPacing {
  #nowMs = 0;
  /** The bulk work of each flow in this turn, and the flows that have filled the last one. */
  readonly #work = new Map<Flow, number>();
  #filled: Flow[] = [];
  /** The flow of the latest small request, and when it and any other flow last had one. */
  #smallFlow: Flow | undefined;
  #smallAtMs = -Infinity;
  #otherSmallAtMs = -Infinity;
  #smallWriteAtMs = -Infinity;

  allows(flow: Flow, entry: Entry): boolean {
    if (!isBulk(flow, entry) || this.#aloneForMs(flow) > SHARED_MS) return true;
    return !this.isPaused(flow, entry) && (this.#work.get(flow) ?? 0) < TURN_WORK * flow.weight;
  }

  isPaused(flow: Flow, entry: Entry): boolean {
    return flow.pausedUntilMs > this.#nowMs && isBulk(flow, entry);
  }

  noteStart(flow: Flow, entry: Entry): void {
    if (isBulk(flow, entry)) {
      this.#work.set(flow, (this.#work.get(flow) ?? 0) + entry.cost.work);
      flow.bulkAtMs = this.#nowMs;
    }
    // A bulk load has small requests too, and two such loads gain nothing from pauses.
    if (this.#nowMs - flow.bulkAtMs <= MAX_PAUSE_MS) return;
    if (flow !== this.#smallFlow) this.#otherSmallAtMs = this.#smallAtMs;
    if (!isRead(entry.cost.kind)) this.#smallWriteAtMs = this.#nowMs;
    this.#smallFlow = flow;
    this.#smallAtMs = this.#nowMs;
  }

  /** A pause is as long as the turn before it, divided by the flow's weight. */
  beginTurn(nowMs: number): void {
    const tookMs = nowMs - this.#nowMs;
    this.#nowMs = nowMs;
    if (this.#filled.length === 0) return;
    for (const flow of this.#filled)
      flow.pausedUntilMs = nowMs + Math.min(MAX_PAUSE_MS, tookMs / flow.weight);
    this.#filled = [];
  }

  /** Returns true if the next turn must follow at once, so that this one can be timed. */
  endTurn(): boolean {
    if (this.#work.size === 0) return false;
    const isBesideWrites = this.#nowMs - this.#smallWriteAtMs <= PAUSING_MS;
    for (const [flow, work] of this.#work) {
      if (work < TURN_WORK * flow.weight || this.#aloneForMs(flow) > SHARED_MS) continue;
      if (flow.weight < 1 || (isBesideWrites && flow.waiting.work >= BACKLOG_TURNS * TURN_WORK))
        this.#filled.push(flow);
    }
    this.#work.clear();
    return this.#filled.length > 0;
  }

  #aloneForMs(flow: Flow): number {
    return this.#nowMs - (flow === this.#smallFlow ? this.#otherSmallAtMs : this.#smallAtMs);
  }
}

const isBulk = (flow: Flow, { cost }: Entry): boolean => flow.weight < 1 || cost.work >= LARGE_WORK;
