/**
 * Runs the jobs of one store. A flush reads a persistent tree, which cannot leave this thread, so
 * its slices run here, one a turn of the event loop at most; compaction and extraction read and
 * write tables only, and go to a worker thread, which is started with the first of them.
 *
 * A job fails if a write fails or the worker dies, and leaves unreferenced files. Closing aborts
 * running jobs without an outcome.
 */
import { Worker } from "node:worker_threads";
import { assert } from "../../engine/base/assert.ts";
import type { Ticket } from "../../engine/base/ids.ts";
import { addIo, CountingReader, countWrites, noIoCounts } from "../../engine/storage/io-counts.ts";
import type { IoCount, IoCounts } from "../../engine/storage/io-counts.ts";
import { causeOfJob } from "../../engine/store/io-meter.ts";
import type { Job } from "../../engine/storage/lsm/types.ts";
import type { NodeDisk } from "../files/node-disk.ts";
import type { Logger } from "../log.ts";
import { endedWith, failed, refused, nextSlice } from "./code.ts";
import type { JobCode, JobReport, JobRequest, JobEnded, JobSlices } from "./code.ts";
import { Pace, bytesOf } from "./pace.ts";
import { describeError } from "../log.ts";

export interface JobRunnerOptions {
  readonly disk: NodeDisk;
  /** Runs on this thread. */
  readonly code: JobCode;
  /**
   * The module that serves jobs on a worker's thread with the same code. Without it all jobs run as
   * flushes do.
   */
  readonly worker: URL | undefined;
  /** Node's options for that thread; by default those of the process. */
  readonly workerArguments?: string[] | undefined;
  /** Called once for each job, never before `run` has returned. */
  readonly ended: (outcome: JobEnded) => void;
  /** A job on this thread threw: an assertion failed, or a file cannot be opened. */
  readonly failed: (error: unknown) => void;
  readonly logger: Logger;
  /** Gets the reads and writes of jobs. Those of the worker count when their job ends. */
  readonly io?: IoCounts;
}

/** Counts for the metrics, since the start, by type of job. */
export type JobCounts = { readonly [T in Job["type"]]: JobCount };

export interface JobCount {
  done: number;
  failed: number;
  /** The number of jobs in progress. */
  running: number;
  readBytes: number;
  writtenBytes: number;
  /** The time from submission to completion. */
  milliseconds: number;
}

interface Running {
  readonly job: Job;
  readonly begun: number;
  readonly io: IoCount;
}

/** Megabytes of heap of the worker: far above what merging a few tables needs. */
const WORKER_HEAP_MB = 512;
/**
 * The worker's young generation, in megabytes. Few objects of a merge outlive a slice, so a small
 * one costs no time and saves memory.
 */
const WORKER_YOUNG_MB = 12;

export class JobRunner {
  readonly counts: JobCounts = {
    flush: zero(),
    compaction: zero(),
    extract: zero(),
    build: zero(),
  };
  /** The longest a slice of a flush has blocked the event loop, in milliseconds. */
  longestSliceMs = 0;
  readonly #options: JobRunnerOptions;
  readonly #running = new Map<Ticket, Running>();
  #worker: Worker | undefined;
  #closed = false;

  constructor(options: JobRunnerOptions) {
    this.#options = options;
  }

  run(ticket: Ticket, job: Job): void {
    assert(!this.#closed, "a closed runner starts no job");
    assert(!this.#running.has(ticket), "a job is begun once");
    const io = (this.#options.io ?? noIoCounts())[causeOfJob(job)];
    this.#running.set(ticket, { job, begun: performance.now(), io });
    this.counts[job.type].running += 1;
    const { worker } = this.#options;
    if (job.type === "flush" || worker === undefined) {
      const pace = new Pace(job.bytesPerSecond, performance.now());
      const slices = this.#options.code(job, new CountingReader(this.#options.disk, io));
      setImmediate(() => this.#nextSlice(ticket, slices, pace));
    } else {
      this.#worker ??= this.#startWorker(worker);
      this.#worker.postMessage({ ticket, job, keys: this.#options.disk.keys } satisfies JobRequest);
    }
  }

  /** Aborts all jobs. The disk may be closed afterwards. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#running.clear();
    const worker = this.#worker;
    this.#worker = undefined;
    await worker?.terminate();
  }

  #nextSlice(ticket: Ticket, slices: JobSlices, pace: Pace): void {
    if (this.#closed) return;
    const begun = performance.now();
    let next: ReturnType<JobSlices["next"]>;
    try {
      next = nextSlice(slices);
    } catch (error) {
      this.#options.failed(error);
      return;
    }
    this.longestSliceMs = Math.max(this.longestSliceMs, performance.now() - begun);
    if (next.done === true) return this.#end(endedWith(ticket, next.value));
    const operations = next.value;
    countWrites(this.#running.get(ticket)!.io, operations);
    return this.#options.disk.performSlice(operations, (failure) => {
      if (failure !== undefined) return this.#end(refused(ticket, failure));
      const delayMs = pace.delay(bytesOf(operations), performance.now());
      const again = (): void => this.#nextSlice(ticket, slices, pace);
      if (delayMs > 0) setTimeout(again, delayMs);
      else setImmediate(again);
      return undefined;
    });
  }

  #end(outcome: JobEnded): void {
    const running = this.#running.get(outcome.ticket);
    if (this.#closed || running === undefined) return;
    this.#running.delete(outcome.ticket);
    const count = this.counts[running.job.type];
    count.running -= 1;
    count.milliseconds += performance.now() - running.begun;
    if (outcome.type === "job_done") {
      count.done += 1;
      count.readBytes += outcome.result.readBytes;
      count.writtenBytes += outcome.result.writtenBytes;
    } else {
      count.failed += 1;
      // The worker opens its own files, and may have run out of descriptors.
      this.#options.disk.closeSome();
    }
    this.#options.ended(outcome);
  }

  #startWorker(module: URL): Worker {
    const worker = new Worker(module, {
      name: "rutile-jobs",
      execArgv: this.#options.workerArguments,
      workerData: this.#options.disk.pinned,
      resourceLimits: {
        maxOldGenerationSizeMb: WORKER_HEAP_MB,
        maxYoungGenerationSizeMb: WORKER_YOUNG_MB,
      },
    });
    let reason = "the worker ended";
    worker.on("message", ({ outcome, io }: JobReport) => {
      const running = this.#running.get(outcome.ticket);
      if (running !== undefined) addIo(running.io, io);
      this.#end(outcome);
    });
    worker.on("error", (error) => {
      reason = `the worker died: ${describeError(error)}`;
    });
    worker.on("exit", () => {
      if (this.#worker !== worker) return;
      this.#options.logger.log("error", "the compaction worker thread died", { reason });
      // The next job starts a new worker.
      this.#worker = undefined;
      for (const [ticket, { job }] of this.#running) {
        if (job.type !== "flush") this.#end(failed(ticket, "io_error", ".", reason));
      }
    });
    return worker;
  }
}

const zero = (): JobCount => ({
  done: 0,
  failed: 0,
  running: 0,
  readBytes: 0,
  writtenBytes: 0,
  milliseconds: 0,
});
