/** One worker thread of the plugin pool. After any failure it is terminated and not used again. */
import { setFlagsFromString } from "node:v8";
import { Worker } from "node:worker_threads";
import { timeLimitExceeded } from "./core/run.ts";
import {
  RawCoprocessorRequest,
  RawCoprocessorResponse,
} from "../../engine/protocol/gen/kvrpcpb.ts";
import type { PluginSettings } from "../config/plugins.ts";
import type { Requests } from "../service/requests.ts";
import { codecsOf, decode, type FromWorker, type PluginFiles, type ToWorker } from "./messages.ts";

const LOAD_LIMIT_MS = 60_000;

/**
 * V8 prefers its heap flags to a worker's `resourceLimits`. A thread reads them once, at its start,
 * so clearing them leaves the store's own heap as it is.
 */
function clearHeapFlags(): void {
  const flags = [...process.execArgv, process.env["NODE_OPTIONS"] ?? ""].join(" ");
  if (/max[-_]old[-_]space[-_]size/.test(flags)) setFlagsFromString("--max-old-space-size=0");
  if (/max[-_]heap[-_]size/.test(flags)) setFlagsFromString("--max-heap-size=0");
}

export class PluginWorker {
  /** Resolves when the plugins are loaded. */
  readonly ready: Promise<unknown>;
  readonly #thread: Worker;
  readonly #timeLimitMs: number;
  #failure: Error | undefined;
  #pending: { resolve(message: FromWorker): void; reject(error: Error): void } | undefined;

  constructor(files: PluginFiles, { timeLimitMs, heapBytes }: PluginSettings) {
    this.#timeLimitMs = timeLimitMs;
    clearHeapFlags();
    this.#thread = new Worker(new URL("./worker.js", import.meta.url), {
      workerData: files,
      resourceLimits: { maxOldGenerationSizeMb: heapBytes / 2 ** 20 },
    });
    this.#thread.on("message", (message: FromWorker) => this.#pending?.resolve(message));
    this.#thread.on("error", (error: unknown) =>
      this.terminate(error instanceof Error ? error.message : "uncaught exception"),
    );
    this.#thread.on("exit", (code) => this.terminate(`the worker exited with code ${code}`));
    this.ready = this.#within(LOAD_LIMIT_MS, this.#nextMessage());
  }

  get isAlive(): boolean {
    return this.#failure === undefined;
  }

  /** Rejects if the worker fails or is terminated. `requests` reaches the local store. */
  async run(request: RawCoprocessorRequest, requests: Requests): Promise<RawCoprocessorResponse> {
    await this.ready;
    this.#post({ type: "run", bytes: RawCoprocessorRequest.encode(request) });
    return this.#within(this.#timeLimitMs, this.#serveStorage(requests));
  }

  terminate(cause: string): void {
    this.#failure ??= new Error(cause);
    this.#pending?.reject(this.#failure);
    void this.#thread.terminate();
  }

  async #serveStorage(requests: Requests): Promise<RawCoprocessorResponse> {
    for (;;) {
      const message = await this.#nextMessage();
      if (message.type === "result") return decode(RawCoprocessorResponse, message.bytes);
      if (message.type !== "storage") continue;
      const { request, response } = codecsOf(message.method);
      requests.ask(message.method, decode(request, message.bytes), {
        answered: (value) =>
          this.#post({ type: "storage_response", bytes: response.encode(value) }),
        refused: (_, cause) => this.terminate(cause),
      });
    }
  }

  #nextMessage(): Promise<FromWorker> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    return new Promise((resolve, reject) => (this.#pending = { resolve, reject }));
  }

  #within<T>(limitMs: number, work: Promise<T>): Promise<T> {
    const timer = setTimeout(() => this.terminate(timeLimitExceeded(limitMs)), limitMs);
    return work.finally(() => clearTimeout(timer));
  }

  #post(message: ToWorker): void {
    this.#thread.postMessage(message, []);
  }
}
