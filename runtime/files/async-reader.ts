/**
 * Performs `read` effects, many at once. Log syncs use libuv's thread pool too, so reads leave
 * threads free for them. The pool has four threads unless `UV_THREADPOOL_SIZE` is set before Node
 * starts. While that is too few, further reads go to a child process with a pool of its own.
 */
import type { ChildProcess } from "node:child_process";
import type { Socket } from "node:net";
import { fileURLToPath } from "node:url";
import { describeError, type Logger } from "../log.ts";
import { inMicrotask } from "../microtask.ts";
import type { PinnedDirectory } from "./directory.ts";
import type { FilePool } from "./pool.ts";
import { type ReadDone, readOnPool, type ReadRange } from "./pooled-read.ts";
import { CHANNEL_FD, MAX_ID, READY_ID, ReaderChannel, type ReadOutcome } from "./reader-channel.ts";
import { childProcess } from "../builtins.ts";

/** Reads in flight. */
export const MAX_READS = 64;
const POOL_THREADS = Number.parseInt(process.env["UV_THREADPOOL_SIZE"] ?? "4", 10) || 1;
/** For the log lane, the table lane, and a flush. */
const RESERVED_THREADS = 3;
/** The child starts when this many reads have queued within `DEMAND_MS`, or behind others. */
const DEMAND_READS = 128;
const DEMAND_MS = 1000;
/** The child also starts when no running read completes for this long, as on a bad sector. */
const STALL_MS = 500;
/** The child ends after this long without a read. After a failure, a new one waits as long. */
const CHILD_IDLE_MS = 30_000;

interface Read {
  readonly range: ReadRange;
  readonly done: ReadDone;
}

export class AsyncReader {
  mayFork = true;
  readonly #directory: PinnedDirectory;
  readonly #pool: FilePool;
  readonly #logger: Logger | undefined;
  readonly #localLimit: number;
  /** Oldest first. */
  #queue: Set<Read> = new Set();
  #local = 0;
  #child: ChildProcess | undefined;
  /** Set once the child serves reads. */
  #channel: ReaderChannel | undefined;
  readonly #remote: Map<number, Read> = new Map();
  #lastId = 0;
  #demand = { since: 0, reads: 0 };
  #failedAt = Number.NEGATIVE_INFINITY;
  #stallTimer: NodeJS.Timeout | undefined;
  #completed = 0;
  #idleTimer: NodeJS.Timeout | undefined;
  #onIdle: (() => void) | undefined;

  constructor(
    directory: PinnedDirectory,
    pool: FilePool,
    logger?: Logger,
    threads: number = POOL_THREADS,
  ) {
    this.#directory = directory;
    this.#pool = pool;
    this.#logger = logger;
    this.#localLimit = Math.min(Math.max(threads - RESERVED_THREADS, 1), MAX_READS);
  }

  /** The process id of the child, while it serves reads. */
  get childId(): number | undefined {
    return this.#channel && this.#child?.pid;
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
    clearTimeout(this.#stallTimer);
    if (this.#local > 0) await new Promise<void>((resolve) => (this.#onIdle = resolve));
  }

  #dispatch(): void {
    for (const read of this.#queue) {
      if (this.#local < this.#localLimit) this.#readHere(read);
      else if (this.#channel !== undefined && this.#local + this.#remote.size < MAX_READS)
        this.#send(this.#channel, read);
      else return;
      this.#queue.delete(read);
    }
  }

  #readHere({ range, done }: Read): void {
    this.#local += 1;
    readOnPool(this.#pool, range, (outcome, waitedUs) => {
      this.#local -= 1;
      this.#completed += 1;
      if (this.#onIdle === undefined) done(outcome, waitedUs);
      else if (this.#local === 0) this.#onIdle();
      this.#dispatch();
    });
  }

  #send(channel: ReaderChannel, read: Read): void {
    this.#lastId = (this.#lastId % MAX_ID) + 1;
    this.#remote.set(this.#lastId, read);
    channel.sendRead(this.#lastId, read.range);
  }

  #noteDemand(): void {
    const now = performance.now();
    if (this.#localLimit >= MAX_READS / 2 || now - this.#failedAt < CHILD_IDLE_MS) return;
    // The slower the disk, the fewer reads its waiting callers can start in a second.
    const isBacklog = this.#queue.size > 1;
    if (!isBacklog && now - this.#demand.since > DEMAND_MS) this.#demand = { since: now, reads: 0 };
    if (++this.#demand.reads >= DEMAND_READS) this.#startChild();
    else if (this.#stallTimer === undefined) this.#watchForStall();
  }

  #watchForStall(): void {
    const completed = this.#completed;
    const check = (): void => {
      this.#stallTimer = undefined;
      if (this.#queue.size === 0 || this.#child !== undefined) return;
      if (this.#completed === completed) this.#startChild();
      else this.#watchForStall();
    };
    // After a pause of the process, timers run before completions.
    this.#stallTimer = setTimeout(() => setImmediate(check), STALL_MS).unref();
  }

  #startChild(): void {
    let child: ChildProcess;
    try {
      const entry = fileURLToPath(new URL("reader-child.js", import.meta.url));
      const inChild = JSON.stringify({ ...this.#directory, fd: CHANNEL_FD + 1 });
      child = childProcess().spawn(process.execPath, ["--max-semi-space-size=1", entry, inChild], {
        env: { ...process.env, UV_THREADPOOL_SIZE: String(MAX_READS) },
        // A pipe that the child can read and write at once, also on Windows.
        stdio: ["ignore", "ignore", "inherit", "overlapped", this.#directory.fd],
        windowsHide: true,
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
    // Without a free file descriptor there is no socket, and an error follows.
    if (child.pid === undefined) return undefined;
    const socket = child.stdio[CHANNEL_FD] as Socket;
    socket.on("error", (error) => failed(describeError(error)));
    const channel = new ReaderChannel(socket, (flush) => {
      this.#idleTimer?.refresh();
      inMicrotask(flush);
    });
    channel.onResult((id, outcome, waitedUs) => {
      if (id === READY_ID) this.#channel = channel;
      else this.#onResult(id, outcome, waitedUs);
      this.#dispatch();
    });
    this.#idleTimer = setTimeout(() => {
      this.#stopChild();
      this.#dispatch();
    }, CHILD_IDLE_MS).unref();
    return undefined;
  }

  #onResult(id: number, outcome: ReadOutcome, waitedUs: number): void {
    const { range, done } = this.#remote.get(id)!;
    this.#remote.delete(id);
    if (typeof outcome !== "string") return done(outcome, waitedUs);
    const error = new Error(`${outcome}: cannot read ${this.#directory.path}/${range.file}`);
    return done(Object.assign(error, { code: outcome }), waitedUs);
  }

  #onChildFailed(reason: string): void {
    this.#logger?.log("warn", "the reader process failed: fewer reads run at once", { reason });
    this.#failedAt = performance.now();
    this.#stopChild();
    this.#dispatch();
  }

  /** Kills the child, and returns its unfinished reads to the head of the queue. */
  #stopChild(): void {
    clearTimeout(this.#idleTimer);
    if (this.#child?.pid !== undefined) {
      this.#child.stdio[CHANNEL_FD]?.destroy();
      this.#child.kill("SIGKILL");
    }
    this.#child = undefined;
    this.#channel = undefined;
    this.#queue = new Set([...this.#remote.values(), ...this.#queue]);
    this.#remote.clear();
  }
}
