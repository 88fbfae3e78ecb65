/**
 * Times the requests of a store from outside its state machine, which therefore needs no field for
 * it. A step's inputs and effects show when a request starts and ends. In between, the timer
 * inspects the state after a step, and moves each request to the stage in which it finds it.
 *
 * An inspection takes time in proportion to the open requests. So with many of them, the timer
 * skips steps, and a change of stage is seen late. The total of a request is always exact.
 */
import type { Ticket } from "../../engine/base/ids.ts";
import type { LockInfo } from "../../engine/protocol/gen/kvrpcpb.ts";
import { Entry } from "../../engine/service/admission/entry.ts";
import type { Waiter } from "../../engine/service/ports.ts";
import type { StoreEffect, StoreInput, StoreState } from "../../engine/store/index.ts";
import { RecentMap } from "../../runtime/recent-map.ts";
import type { RequestObserver } from "../service/requests.ts";
import { StoreDurations } from "./durations.ts";
import { wantsTimes, withTimes } from "./exec-details.ts";
import type { Outcome, SlowLog } from "./slow-log.ts";
import { visitStages } from "./stages.ts";
import { APPLY, OTHER, READ, REPLICATION, type Stage, SYNC, Trace } from "./trace.ts";

/**
 * Inspecting a request takes about 0.1 µs, so this pause keeps inspections below 1 % of the time.
 */
const PAUSE_PER_REQUEST_MS = 0.01;

/** Where a request most likely waits after its first step, until an inspection knows better. */
const USUAL_STAGE = { read: READ, command: SYNC, raw_write: SYNC, other: OTHER } as const;

export class RequestTimer implements RequestObserver {
  readonly durations: StoreDurations = new StoreDurations();
  readonly slowLog: SlowLog;
  readonly #nowMs: () => number;
  readonly #traces = new RecentMap<Trace>(4096);
  /** The requests that have outlasted their first step. An inspection drops the ended ones. */
  #open: Trace[] = [];
  #inspectedAtMs = Number.NEGATIVE_INFINITY;

  constructor(slowLog: SlowLog, nowMs: () => number = () => performance.now()) {
    this.slowLog = slowLog;
    this.#nowMs = nowMs;
  }

  asked(ticket: Ticket, method: string, request: unknown, waiter: Waiter): void {
    const hasQueued = waiter instanceof Entry && waiter.sequence !== 0;
    const arrivedAtMs = hasQueued ? waiter.queuedAtMs : this.#nowMs();
    this.#traces.add(ticket, new Trace(method, request, waiter.call, arrivedAtMs));
  }

  /**
   * The driver calls this after a step that began at `begunMs`, and before it performs `effects`.
   */
  stepped(
    state: StoreState,
    begunMs: number,
    inputs: readonly StoreInput[],
    effects: readonly StoreEffect[],
  ): void {
    const nowMs = this.#nowMs();
    let hasApplied = false;
    for (const effect of effects) {
      const trace = effect.type === "reply" ? this.#traces.get(effect.ticket) : undefined;
      if (trace === undefined) continue;
      trace.isEnding = true;
      if (trace.stage !== SYNC && trace.stage !== REPLICATION) continue;
      trace.enter(APPLY, begunMs);
      hasApplied = true;
    }
    let hasTick = false;
    for (const input of inputs) {
      hasTick ||= input.type === "tick";
      const trace = input.type === "request" ? this.#traces.get(input.ticket) : undefined;
      if (trace === undefined) continue;
      trace.enter(READ, begunMs);
      if (trace.isEnding) continue;
      trace.enter(USUAL_STAGE[trace.timed.kind], nowMs);
      this.#open.push(trace);
    }
    this.durations.observeStep(nowMs - begunMs, hasTick, hasApplied);
    const { length } = this.#open;
    if (length > 0 && nowMs - this.#inspectedAtMs >= length * PAUSE_PER_REQUEST_MS)
      this.#inspect(state, nowMs);
  }

  answered(ticket: Ticket, response: unknown): unknown {
    const { regionError } = response as { readonly regionError?: object };
    const trace = this.#end(ticket, regionError === undefined ? "answered" : "region_error");
    return trace !== undefined && wantsTimes(trace)
      ? withTimes(response as object, trace)
      : response;
  }

  dropped(ticket: Ticket, how: "refused" | "cancelled"): void {
    this.#end(ticket, how);
  }

  #end(ticket: Ticket, outcome: Outcome): Trace | undefined {
    const trace = this.#traces.take(ticket);
    if (trace === undefined) return undefined;
    trace.isEnding = true;
    trace.enter(trace.stage, this.#nowMs());
    this.durations.observeRequest(trace);
    this.slowLog.observe(trace, outcome);
    return trace;
  }

  #inspect(state: StoreState, nowMs: number): void {
    this.#inspectedAtMs = nowMs;
    this.#open = this.#open.filter(({ isEnding }) => !isEnding);
    if (this.#open.length === 0) return;
    const regions = new Set<number>();
    for (const { region } of this.#open) regions.add(region);
    visitStages(state, regions, (ticket: Ticket, stage: Stage, lock?: LockInfo) => {
      const trace = this.#traces.get(ticket);
      if (trace === undefined || trace.isEnding) return;
      if (trace.stage !== stage) trace.enter(stage, nowMs);
      if (lock !== undefined) trace.lock = lock;
    });
  }
}
