/**
 * The worker thread that evaluates costly rows. It takes one row at a time, and suspended requests
 * poll for their turn, so a cancelled request leaves no queue behind.
 */
import {
  MessageChannel,
  type MessagePort,
  receiveMessageOnPort,
  Worker,
} from "node:worker_threads";
import type { Steps } from "../../engine/coprocessor/evaluation/budget.ts";
import type {
  Offload,
  OffloadedPlan,
  OffloadedResult,
} from "../../engine/coprocessor/expression/ports.ts";
import type { Value } from "../../engine/coprocessor/types/value.ts";

export interface RowRequest {
  /** Absent if it is the plan of the previous row. */
  readonly plan: OffloadedPlan | undefined;
  readonly values: readonly Value[];
}

/** A string describes an unexpected error. */
export type RowReply = OffloadedResult | string;

export interface WorkerData {
  readonly port: MessagePort;
  /** The worker notifies it after each reply. */
  readonly signal: Int32Array;
}

/** About 15 ms. */
const INLINE_WORK = 1 << 23;
/** A poll sleeps for up to this long, or the store's thread would spin. */
const POLL_MS = 1;
const IDLE_MS = 30_000;
const MAX_HEAP_MIB = 512;
/** Node's default is up to 192 MiB. */
const YOUNG_MIB = 12;

class RowWorker {
  hasEnded = false;
  readonly #port: MessagePort;
  readonly #signal = new Int32Array(new SharedArrayBuffer(4));
  readonly #idle: NodeJS.Timeout;
  #plan: OffloadedPlan | undefined;
  #current: { reply?: RowReply } | undefined;

  constructor() {
    const { port1, port2 } = new MessageChannel();
    this.#port = port1;
    const worker = new Worker(new URL("./offload-worker.js", import.meta.url), {
      name: "rutile-expressions",
      workerData: { port: port2, signal: this.#signal } satisfies WorkerData,
      transferList: [port2],
      resourceLimits: { maxOldGenerationSizeMb: MAX_HEAP_MIB, maxYoungGenerationSizeMb: YOUNG_MIB },
    });
    const end = (reason: string): void => {
      this.hasEnded = true;
      if (this.#current !== undefined) this.#current.reply ??= reason;
      this.#current = undefined;
      void worker.terminate();
    };
    worker.on("error", (error) => end(String(error))).unref();
    this.#idle = setTimeout(() => {
      // The reply may have come while this process was paused.
      this.poll();
      end("the worker thread does not answer");
    }, IDLE_MS).unref();
  }

  /** Undefined while the worker is busy. */
  submit(plan: OffloadedPlan, values: readonly Value[]): { reply?: RowReply } | undefined {
    if (this.#current !== undefined) return undefined;
    const request: RowRequest = { plan: plan === this.#plan ? undefined : plan, values };
    this.#port.postMessage(request);
    this.#plan = plan;
    this.#idle.refresh();
    return (this.#current = {});
  }

  poll(): void {
    if (this.#current === undefined) return;
    Atomics.wait(this.#signal, 0, 0, POLL_MS);
    Atomics.store(this.#signal, 0, 0);
    const received = receiveMessageOnPort(this.#port);
    if (received === undefined) return;
    this.#current.reply = received.message as RowReply;
    this.#current = undefined;
  }
}

/** The thread starts with the first row, and ends when it is idle. */
export function createOffload(inlineWork: number = INLINE_WORK): Offload {
  let worker: RowWorker | undefined;
  function* evaluate(plan: OffloadedPlan, values: readonly Value[]): Steps<OffloadedResult> {
    let row: ReturnType<RowWorker["submit"]>;
    while (row?.reply === undefined) {
      if (worker === undefined || worker.hasEnded) worker = new RowWorker();
      row ??= worker.submit(plan, values);
      worker.poll();
      // Also after the reply, so that other requests get their turn.
      yield;
    }
    if (typeof row.reply === "string") throw new Error(row.reply);
    return row.reply;
  }
  return { inlineWork, prepare: (plan) => (values) => evaluate(plan, values) };
}
