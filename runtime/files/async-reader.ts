/**
 * Performs `read` effects, many at once. Log syncs use libuv's thread pool too, so reads leave
 * threads free for them. The pool has four threads unless `UV_THREADPOOL_SIZE` is set before Node
 * starts. While that is too few, further reads go to a child process with a pool of its own.
 */
import { type ChildProcess, fork } from "node:child_process";
import { fileURLToPath } from "node:url";
import { describeError, type Logger } from "../log.ts";
import type { FilePool } from "./pool.ts";
import { type ReadDone, readOnPool, type ReadRange } from "./pooled-read.ts";

/** Reads in flight. */
export const MAX_READS = 64;
const POOL_THREADS = Number.parseInt(process.env["UV_THREADPOOL_SIZE"] ?? "4", 10) || 1;
/** For the log lane, the table lane, and a flush. */
const RESERVED_THREADS = 3;
/** The child starts when this many reads have queued within `DEMAND_MS`. */
const DEMAND_READS = 128;
const DEMAND_MS = 1000;
/** It ends after this long without a read. After a failure the next one starts no sooner. */
const CHILD_IDLE_MS = 30_000;

/** Messages to the child are lists of these, and its own are lists of `ChildResult`. */
export type ChildRead = readonly [id: number, file: string, offset: number, length: number];
/** `outcome` is the bytes or the code of an error. */
export type ChildResult = readonly [id: number, outcome: Uint8Array | string, waitedUs: number];

interface Read {
  readonly range: ReadRange;
  readonly done: ReadDone;
}

export class AsyncReader {
  mayFork = true;
  readonly #directory: string;
  readonly #pool: FilePool;
  readonly #logger: Logger | undefined;
  readonly #localLimit: number;
  /** Oldest first. */
  #queue: Set<Read> = new Set();
  #local = 0;
  #child: ChildProcess | undefined;
  #isChildReady = false;
  readonly #remote: Map<number, Read> = new Map();
  #unsent: ChildRead[] = [];
  #lastId = 0;
  #demand = { since: 0, reads: 0 };
  #failedAt = Number.NEGATIVE_INFINITY;
  #idleTimer: NodeJS.Timeout | undefined;
  #onIdle: (() => void) | undefined;

  constructor(directory: string, pool: FilePool, logger?: Logger, threads: number = POOL_THREADS) {
    this.#directory = directory;
    this.#pool = pool;
    this.#logger = logger;
    this.#localLimit = Math.min(Math.max(threads - RESERVED_THREADS, 1), MAX_READS);
  }

  /** The process id of the child, while it serves reads. */
  get childId(): number | undefined {
    return this.#isChildReady ? this.#child?.pid : undefined;
  }

  /** `done` is never called before this has returned. */
  read(range: ReadRange, done: ReadDone): void {
    this.#queue.add({ range, done });
    this.#dispatch();
    if (this.#queue.size > 0 && this.#child === undefined && this.mayFork) this.#noteDemand();
  }

  /** Drops the reads that have not completed, and waits until no file is in use. */
  async close(): Promise<void> {
    this.#stopChild();
    this.#queue.clear();
    if (this.#local > 0) await new Promise<void>((resolve) => (this.#onIdle = resolve));
  }

  #dispatch(): void {
    for (const read of this.#queue) {
      if (this.#local < this.#localLimit) this.#readHere(read);
      else if (this.#isChildReady && this.#local + this.#remote.size < MAX_READS) this.#send(read);
      else return;
      this.#queue.delete(read);
    }
  }

  #readHere({ range, done }: Read): void {
    this.#local += 1;
    readOnPool(this.#pool, range, (outcome, waitedUs) => {
      this.#local -= 1;
      if (this.#onIdle === undefined) done(outcome, waitedUs);
      else if (this.#local === 0) this.#onIdle();
      this.#dispatch();
    });
  }

  /** The reads of one step go in one message. */
  #send(read: Read): void {
    const { file, offset, length } = read.range;
    this.#remote.set(++this.#lastId, read);
    if (this.#unsent.push([this.#lastId, file, offset, length]) > 1) return;
    queueMicrotask(() => {
      if (this.#unsent.length > 0) this.#child?.send(this.#unsent.splice(0));
      this.#idleTimer?.refresh();
    });
  }

  #noteDemand(): void {
    const now = performance.now();
    if (this.#localLimit >= MAX_READS / 2 || now - this.#failedAt < CHILD_IDLE_MS) return;
    if (now - this.#demand.since > DEMAND_MS) this.#demand = { since: now, reads: 0 };
    if (++this.#demand.reads >= DEMAND_READS) this.#startChild();
  }

  #startChild(): void {
    let child: ChildProcess;
    try {
      child = fork(fileURLToPath(new URL("reader-child.js", import.meta.url)), [this.#directory], {
        env: { ...process.env, UV_THREADPOOL_SIZE: String(MAX_READS) },
        execArgv: ["--max-semi-space-size=1"],
        serialization: "advanced",
        stdio: ["ignore", "ignore", "inherit", "ipc"],
      });
    } catch (error) {
      return this.#onChildFailed(describeError(error));
    }
    this.#child = child;
    const failed = (reason: string): void => {
      if (this.#child === child) this.#onChildFailed(reason);
    };
    child.on("error", (error) => failed(describeError(error)));
    child.on("exit", (code, signal) => failed(`it ended with ${signal ?? code}`));
    child.on("message", (results: readonly ChildResult[]) => {
      if (this.#child === child) this.#onResults(results);
    });
    this.#idleTimer = setTimeout(() => {
      this.#stopChild();
      this.#dispatch();
    }, CHILD_IDLE_MS).unref();
    return undefined;
  }

  /** The first message is empty. */
  #onResults(results: readonly ChildResult[]): void {
    this.#isChildReady = true;
    for (const [id, outcome, waitedUs] of results) {
      const { range, done } = this.#remote.get(id)!;
      this.#remote.delete(id);
      if (typeof outcome !== "string") done(outcome, waitedUs);
      else {
        const error = new Error(`${outcome}: cannot read ${this.#pool.path(range.file)}`);
        done(Object.assign(error, { code: outcome }), waitedUs);
      }
    }
    this.#dispatch();
  }

  #onChildFailed(reason: string): void {
    this.#logger?.log("warn", "the reader process failed: fewer reads run at once", { reason });
    this.#failedAt = performance.now();
    this.#stopChild();
    this.#dispatch();
  }

  /** Its reads return to the head of the queue. */
  #stopChild(): void {
    clearTimeout(this.#idleTimer);
    this.#child?.kill("SIGKILL");
    this.#child = undefined;
    this.#isChildReady = false;
    this.#queue = new Set([...this.#remote.values(), ...this.#queue]);
    this.#remote.clear();
    this.#unsent = [];
  }
}
