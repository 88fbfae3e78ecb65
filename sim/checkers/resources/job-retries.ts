/**
 * A store repeats a job that has failed, so clients do not notice one that fails or runs again
 * needlessly. A job may fail only because of its disk. When to repeat it is the store's choice, but
 * not while nothing has changed that could let it succeed.
 */
import type { Ticket } from "../../../engine/base/ids.ts";
import type { TreeState } from "../../../engine/storage/lsm/state.ts";
import type { Job, JobFailure, JobResult } from "../../../engine/storage/lsm/types.ts";
import type { StoreEffect, StoreInput } from "../../../engine/store/types.ts";
import { readClock } from "../../clock/clock.ts";
import { STORE_STEPPED } from "../../kernel/events.ts";
import { on } from "../../kernel/run-state.ts";
import type { Machine, World } from "../../kernel/world.ts";
import { expectedFailures } from "../failures.ts";
import { type Problem, verify } from "../published-step.ts";

/** A disk may accept a write later. A store that asks again sooner than this is in a busy loop. */
const BUSY_LOOP_MS = 100;

/** What the check needs of one step of a store. */
export interface JobStep {
  readonly nowMs: number;
  readonly before: TreeState;
  readonly after: TreeState;
  readonly inputs: readonly StoreInput[];
  readonly effects: readonly StoreEffect[];
}

/** One run of a job. `began` is the number of a step. */
interface Run {
  readonly type: Job["type"];
  readonly began: number;
  end?: { readonly atMs: number; readonly failure: JobFailure | undefined };
}

/** The jobs of one process. */
export class JobLog {
  readonly #isHarmed: (file: string) => boolean;
  readonly #report: (problem: Problem) => void;
  readonly #running = new Map<Ticket, Run>();
  /** The last flush of each memtable, and the last compaction of each table by its number. */
  readonly #flushes = new WeakMap<object, Run>();
  readonly #compactions = new Map<number, Run>();
  #step = 0;
  /** The last steps that changed the layers or cleared damage, and that installed a snapshot. */
  readonly #last = { change: 0, snapshot: 0 };

  constructor(isHarmed: (file: string) => boolean, report: (problem: Problem) => void) {
    this.#isHarmed = isHarmed;
    this.#report = report;
  }

  observe({ nowMs, before, after, inputs, effects }: JobStep): void {
    this.#step += 1;
    this.#noteCauses(before, after);
    for (const input of inputs) {
      if (input.type === "job_done") this.#onDone(input.ticket, input.result, nowMs);
      else if (input.type === "job_failed") this.#onFailed(input.ticket, input.failure, nowMs);
    }
    for (const effect of effects)
      if (effect.type === "job") this.#onBegun(effect.ticket, effect.job, nowMs);
  }

  #noteCauses(before: TreeState, after: TreeState): void {
    const last = this.#last;
    for (const table of before.damaged.keys())
      if (!after.damaged.has(table)) last.change = this.#step;
    if (before.layers === after.layers) return;
    const gone = before.layers.filter((layer) => !after.layers.includes(layer));
    if (gone.length > 0 || after.layers.length > before.layers.length) last.change = this.#step;
    if (gone.some((layer) => layer.type === "ingested" && layer.replaces !== undefined))
      last.snapshot = this.#step;
  }

  #onBegun(ticket: Ticket, job: Job, nowMs: number): void {
    const run = { type: job.type, began: this.#step };
    this.#running.set(ticket, run);
    if (job.type === "flush") {
      const reason = this.#objection(this.#flushes.get(job.memtable), nowMs);
      this.#report(reason && `flushes a memtable again ${reason}`);
      this.#flushes.set(job.memtable, run);
    } else if (job.type === "compaction") {
      for (const { number } of job.runs.flat()) {
        const reason = this.#objection(this.#compactions.get(number), nowMs, number);
        this.#report(reason && `compacts table ${number} again ${reason}`);
        this.#compactions.set(number, run);
      }
    }
  }

  /** Why the work of `earlier` must not be repeated now. */
  #objection(earlier: Run | undefined, nowMs: number, table?: number): Problem {
    if (earlier === undefined) return undefined;
    const [{ type, began, end }, last] = [earlier, this.#last];
    if (end === undefined) return "while the last job runs";
    if (end.failure === undefined) {
      // A snapshot discards the results of compactions in its range.
      const isDiscarded = type === "compaction" && last.snapshot >= began;
      return isDiscarded ? undefined : "although the last job has succeeded";
    }
    if (last.change >= began) return undefined;
    const { damage } = end.failure;
    if (damage !== undefined)
      return damage.table === table ? "although nothing has covered its damage" : undefined;
    if (nowMs >= end.atMs + BUSY_LOOP_MS) return undefined;
    return `only ${Math.round(nowMs - end.atMs)} ms after a failed write`;
  }

  #onDone(ticket: Ticket, { tables }: JobResult, nowMs: number): void {
    if (this.#end(ticket, nowMs)?.type !== "compaction") return;
    // The compaction may have kept some of its input tables as they are.
    for (const { number } of tables) this.#compactions.delete(number);
  }

  #onFailed(ticket: Ticket, failure: JobFailure, nowMs: number): void {
    const { reason, file, detail, damage } = failure;
    const type = this.#end(ticket, nowMs, failure)?.type ?? "background";
    // Only the disk's faults and its capacity give these answers to a write.
    const isRefused = damage === undefined && (reason === "no_space" || reason === "io_error");
    const isBadUpload = type === "build" && detail.startsWith("a data file is refused");
    const problem = `fails its ${type} job at ${file}, which no fault has damaged: ${detail}`;
    this.#report(isRefused || isBadUpload || this.#isHarmed(file) ? undefined : problem);
  }

  /** Undefined for a job that began as the store opened. */
  #end(ticket: Ticket, atMs: number, failure?: JobFailure): Run | undefined {
    const run = this.#running.get(ticket);
    this.#running.delete(ticket);
    if (run !== undefined) run.end = { atMs, failure };
    return run;
  }
}

export function watchJobRetries(world: World): void {
  const logs = new Map<Machine, { readonly incarnation: number; readonly log: JobLog }>();
  const newLog = (machine: Machine): JobLog =>
    new JobLog(
      // A directory that was put back may contain earlier damage.
      (file) => machine.disk.harmed.has(file) || expectedFailures(world).hasOldCopy,
      (problem) => verify({ world, machine }, "job retries", problem),
    );
  on(world, STORE_STEPPED, (_, step) => {
    const [before, after] = [step.before.storage.tree, step.after.storage.tree];
    if (before === after) return;
    const { machine, inputs, effects } = step;
    const nowMs = readClock(machine.clock, world.timeUs).monotonicMs;
    const { incarnation } = machine;
    if (logs.get(machine)?.incarnation !== incarnation)
      logs.set(machine, { incarnation, log: newLog(machine) });
    logs.get(machine)!.log.observe({ nowMs, before, after, inputs, effects });
  });
}
