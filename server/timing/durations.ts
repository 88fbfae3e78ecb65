/** The histograms of a store's stages and steps, under the names that TiKV's alerts use. */
import type { HistogramFamily } from "../../runtime/metrics/families.ts";
import { Histogram } from "../../runtime/metrics/histogram.ts";
import { TIMED_METHODS, type TimedMethod } from "./methods.ts";
import { LATCH, QUEUE, READ_INDEX, type Trace } from "./trace.ts";

export class StoreDurations {
  /** The host observes the writes of the Raft log, in seconds. */
  readonly append: Histogram = new Histogram();
  readonly #apply = new Histogram();
  readonly #ready = new Histogram();
  readonly #tick = new Histogram();
  readonly #snapshot = new Histogram();
  readonly #write = new Histogram();
  readonly #coprocessorWait = new Histogram();
  readonly #commands = new Map<TimedMethod, { total: Histogram; latch: Histogram }>();

  constructor() {
    for (const timed of TIMED_METHODS.values()) {
      if (timed.kind === "command")
        this.#commands.set(timed, { total: new Histogram(), latch: new Histogram() });
    }
  }

  observeStep(ms: number, hasTick: boolean, hasApplied: boolean): void {
    (hasTick ? this.#tick : this.#ready).observe(ms / 1000);
    if (hasApplied) this.#apply.observe(ms / 1000);
  }

  observeRequest({ method, timed, ms, totalMs, writeMs }: Trace): void {
    if (timed.kind === "other") return;
    if (timed.kind !== "raw_write") this.#snapshot.observe(ms[READ_INDEX]! / 1000);
    if (writeMs > 0) this.#write.observe(writeMs / 1000);
    if (timed.kind === "command") {
      const { total, latch } = this.#commands.get(timed)!;
      total.observe(totalMs / 1000);
      latch.observe(ms[LATCH]! / 1000);
    } else if (method === "Coprocessor") {
      this.#coprocessorWait.observe((ms[QUEUE]! + ms[READ_INDEX]!) / 1000);
    }
  }

  families(): readonly HistogramFamily[] {
    const byType =
      (all: Readonly<Record<string, Histogram>>): HistogramFamily["read"] =>
      () =>
        Object.entries(all).map(([type, distribution]) => ({ labels: { type }, distribution }));
    const commands = (part: "total" | "latch"): HistogramFamily["read"] =>
      byType(
        Object.fromEntries(Array.from(this.#commands, ([{ label }, own]) => [label, own[part]])),
      );
    return [
      {
        name: "tikv_storage_engine_async_request_duration_seconds",
        help: "Seconds that requests have waited for a read index (snapshot), and from their proposal until they were applied (write)",
        read: byType({ snapshot: this.#snapshot, write: this.#write }),
      },
      {
        name: "tikv_scheduler_command_duration_seconds",
        help: "Seconds from the arrival of a transactional write until its answer",
        read: commands("total"),
      },
      {
        name: "tikv_scheduler_latch_wait_duration_seconds",
        help: "Seconds that a transactional write has waited for earlier writes of its keys",
        read: commands("latch"),
      },
      {
        name: "tikv_coprocessor_request_wait_seconds",
        help: "Seconds that a coprocessor request has waited for admission and for a read index",
        read: byType({ all: this.#coprocessorWait }),
      },
      {
        name: "tikv_raftstore_append_log_duration_seconds",
        help: "Seconds that a write of the Raft log has taken, with its sync",
        read: () => [{ distribution: this.append }],
      },
      {
        name: "tikv_raftstore_apply_log_duration_seconds",
        help: "Seconds of each step in which the store has applied and answered writes",
        read: () => [{ distribution: this.#apply }],
      },
      {
        name: "tikv_raftstore_raft_process_duration_secs",
        help: "Seconds of each step of the store's state machine, with a tick (tick) or without (ready)",
        read: byType({ ready: this.#ready, tick: this.#tick }),
      },
    ];
  }
}
