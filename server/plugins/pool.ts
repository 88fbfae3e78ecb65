/** Queues `RawCoprocessor` calls and runs each on a worker thread. Workers start on demand. */
import type { Ticket } from "../../engine/base/ids.ts";
import { pluginFailure } from "./core/run.ts";
import {
  type RawCoprocessorRequest,
  RawCoprocessorResponse,
} from "../../engine/protocol/gen/kvrpcpb.ts";
import { serverIsBusy } from "../../engine/region/errors.ts";
import type { PluginSettings } from "../config/plugins.ts";
import type { Logger } from "../../runtime/log.ts";
import type { Requests } from "../service/requests.ts";
import type { PluginFiles } from "./messages.ts";
import { PluginWorker } from "./plugin-worker.ts";

const MAX_QUEUED = 1024;
const MAX_QUEUED_BYTES = 64 << 20;
const BACKOFF_MS = 100;

interface Queued {
  readonly request: RawCoprocessorRequest;
  readonly bytes: number;
  readonly since: number;
}

export class PluginPool {
  readonly #files: PluginFiles;
  readonly #settings: PluginSettings;
  readonly #requests: Requests;
  readonly #logger: Logger;
  readonly #queue = new Map<Ticket, Queued>();
  readonly #busy = new Set<PluginWorker>();
  #idle: PluginWorker[] = [];
  #queuedBytes = 0;

  constructor(files: PluginFiles, settings: PluginSettings, requests: Requests, logger: Logger) {
    this.#files = files;
    this.#settings = settings;
    this.#requests = requests;
    this.#logger = logger;
  }

  /** Answers `ticket` when the plugin has run. */
  submit(ticket: Ticket, request: RawCoprocessorRequest): void {
    if (this.#queue.size >= MAX_QUEUED || this.#queuedBytes >= MAX_QUEUED_BYTES) {
      return this.#answerBusy(ticket);
    }
    let bytes = request.data.length + request.coprVersionReq.length;
    for (const { startKey, endKey } of request.ranges)
      bytes += 64 + startKey.length + endKey.length;
    this.#queue.set(ticket, { request, bytes, since: performance.now() });
    this.#queuedBytes += bytes;
    this.#dispatch();
  }

  /** Removes a call from the queue. One that has started runs to its end or its time limit. */
  dequeue(ticket: Ticket): void {
    this.#queuedBytes -= this.#queue.get(ticket)?.bytes ?? 0;
    this.#queue.delete(ticket);
  }

  close(): void {
    this.#queue.clear();
    for (const worker of [...this.#idle, ...this.#busy]) worker.terminate("the store is stopping");
  }

  #dispatch(): void {
    for (const [ticket, { request, since }] of this.#queue) {
      if (this.#busy.size >= this.#settings.workers) return;
      this.dequeue(ticket);
      // Within `BatchCommands` a client cannot cancel, and may have given up long ago.
      if (performance.now() - since > this.#settings.timeLimitMs) this.#answerBusy(ticket);
      else void this.#run(ticket, request);
    }
  }

  async #run(ticket: Ticket, request: RawCoprocessorRequest): Promise<void> {
    this.#idle = this.#idle.filter(({ isAlive }) => isAlive);
    const worker = this.#idle.pop() ?? new PluginWorker(this.#files, this.#settings);
    this.#busy.add(worker);
    const response = await worker.run(request, this.#requests).catch(({ message }: Error) => {
      worker.terminate(message);
      this.#logger.log("warn", "plugin worker ended", {
        plugin: request.coprName,
        detail: message,
      });
      return pluginFailure(request, message);
    });
    this.#busy.delete(worker);
    this.#idle.push(worker);
    this.#requests.answer(ticket, response);
    this.#dispatch();
  }

  #answerBusy(ticket: Ticket): void {
    const regionError = serverIsBusy("all plugin workers are busy", BACKOFF_MS);
    this.#requests.answer(ticket, RawCoprocessorResponse.make({ regionError }));
  }
}
