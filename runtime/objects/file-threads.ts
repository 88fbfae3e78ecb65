/**
 * File calls on threads of their own. Node's asynchronous calls share one small pool with the
 * syncs of the log, and a call on a mount that does not answer keeps its thread. Here such calls
 * delay only each other. The callers bound how many wait.
 */
import { Worker } from "node:worker_threads";
import type { FileCalls, OpenFile } from "./local.ts";

const MAX_THREADS = 4;
/** A thread ends after this long without a call. */
const IDLE_MS = 5000;
/** The data of reads and writes passes through a buffer of this size, which its thread shares. */
const BUFFER_BYTES = 1 << 20;

/** The thread's program is text, not a file, so that it also runs from an application's bundle. */
const PROGRAM = `
const modules = Promise.all([import("node:fs"), import("node:worker_threads")]);
modules.then(([fs, { parentPort, workerData }]) =>
  parentPort.on("message", ([name, args]) => {
    const outcome = {};
    try {
      outcome.value = fs[name + "Sync"](...args);
    } catch ({ message, code }) {
      outcome.error = { message, code };
    }
    Atomics.store(workerData, 0, 0);
    Atomics.notify(workerData, 0);
    parentPort.postMessage(outcome);
  }));`;

interface Outcome {
  readonly value?: unknown;
  readonly error?: { readonly message: string; readonly code?: string };
}

/** A flag for each call in progress. Its thread sets it to 0 when the call returns. */
const callsInProgress = new Set<Int32Array>();

/** Blocks until all calls have returned. The result is false if that takes over `timeoutMs`. */
export function waitForFileCalls(timeoutMs: number): boolean {
  const deadline = performance.now() + timeoutMs;
  return [...callsInProgress].every(
    (flag) => Atomics.wait(flag, 0, 1, deadline - performance.now()) !== "timed-out",
  );
}

/** Performs one call at a time, and keeps the process alive only then. */
class FileThread {
  readonly buffer: Uint8Array = new Uint8Array(new SharedArrayBuffer(BUFFER_BYTES));
  readonly #isInCall: Int32Array = new Int32Array(new SharedArrayBuffer(4));
  #worker: Worker | undefined;
  #settle: ((outcome: Outcome) => void) | undefined;
  #idleTimer: NodeJS.Timeout | undefined;

  async call<T>(name: string, ...args: unknown[]): Promise<T> {
    clearTimeout(this.#idleTimer);
    const worker = (this.#worker ??= this.#start());
    worker.ref();
    Atomics.store(this.#isInCall, 0, 1);
    callsInProgress.add(this.#isInCall);
    const { value, error } = await new Promise<Outcome>((resolve) => {
      this.#settle = resolve;
      worker.postMessage([name, args]);
    });
    this.#settle = undefined;
    callsInProgress.delete(this.#isInCall);
    worker.unref();
    this.#idleTimer = setTimeout(() => {
      // An application's fake timers may have failed to clear this one.
      if (this.#settle !== undefined || this.#worker !== worker) return;
      this.#worker = undefined;
      void worker.terminate();
    }, IDLE_MS);
    // The timers of jsdom are numbers.
    this.#idleTimer.unref?.();
    if (error !== undefined) throw Object.assign(new Error(error.message), { code: error.code });
    return value as T;
  }

  #start(): Worker {
    const worker = new Worker(PROGRAM, {
      name: "rutile-backup-files",
      eval: true,
      workerData: this.#isInCall,
      execArgv: [],
      env: {},
      // A file may be opened by one thread and closed by another.
      trackUnmanagedFds: false,
      resourceLimits: { maxYoungGenerationSizeMb: 1 },
    });
    worker.on("message", (outcome: Outcome) => this.#settle?.(outcome));
    worker.on("error", (error: Error) => {
      if (this.#worker !== worker) return;
      this.#worker = undefined;
      this.#settle?.({ error });
    });
    return worker;
  }
}

export function fileThreads(): FileCalls {
  const idle: FileThread[] = [];
  const waiting: ((thread: FileThread) => void)[] = [];
  let count = 0;

  async function onThread<T>(work: (thread: FileThread) => Promise<T>): Promise<T> {
    if (idle.length === 0 && count < MAX_THREADS) {
      idle.push(new FileThread());
      count += 1;
    }
    const thread = idle.pop() ?? (await new Promise<FileThread>((take) => waiting.push(take)));
    try {
      return await work(thread);
    } finally {
      const next = waiting.shift();
      if (next === undefined) idle.push(thread);
      else next(thread);
    }
  }

  const call = <T>(name: string, ...args: unknown[]): Promise<T> =>
    onThread((thread) => thread.call<T>(name, ...args));

  const fileOf = (fd: number): OpenFile => ({
    stat: () => call("fstat", fd),
    sync: () => call("fsync", fd),
    close: () => call("close", fd),
    writev: (chunks) => onThread((thread) => writeAll(thread, fd, chunks)),
    read: (into, at, length, position) =>
      onThread(async (thread) => {
        const most = Math.min(length, BUFFER_BYTES);
        const bytesRead = await thread.call<number>("read", fd, thread.buffer, 0, most, position);
        into.set(thread.buffer.subarray(0, bytesRead), at);
        return { bytesRead };
      }),
  });

  return {
    access: (path, mode) => call("access", path, mode),
    lchown: (path, uid, gid) => call("lchown", path, uid, gid),
    mkdir: (path, options) => call("mkdir", path, options),
    open: async (path, flags, mode) => fileOf(await call("open", path, flags, mode)),
    readdir: (path) => call("readdir", path),
    rename: (from, to) => call("rename", from, to),
    stat: (path) => call("stat", path),
    unlink: (path) => call("unlink", path),
  };
}

async function writeAll(
  thread: FileThread,
  fd: number,
  chunks: readonly Uint8Array[],
): Promise<{ bytesWritten: number }> {
  const { buffer } = thread;
  let [filled, bytesWritten] = [0, 0];
  const flush = async (): Promise<void> => {
    for (let at = 0; at < filled;)
      at += await thread.call<number>("write", fd, buffer, at, filled - at);
    bytesWritten += filled;
    filled = 0;
  };
  for (const chunk of chunks) {
    for (let at = 0; at < chunk.length;) {
      const slice = chunk.subarray(at, at + BUFFER_BYTES - filled);
      buffer.set(slice, filled);
      at += slice.length;
      filled += slice.length;
      if (filled === BUFFER_BYTES) await flush();
    }
  }
  await flush();
  return { bytesWritten };
}
