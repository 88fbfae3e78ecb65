/**
 * The queue between one client and a server. Requests start in the order of their arrival while the
 * gate is open. A network connection and the embedded mode differ only in their gates (`gates.ts`).
 */
import type { Ticket } from "../base/ids.ts";
import { RESOURCE_EXHAUSTED } from "../protocol/status.ts";
import type { Server, Waiter } from "./ports.ts";

export const MAX_WAITING = 65_536;

export interface AdmittedWaiter extends Waiter {
  readonly call: object;
  /** True once the caller has gone. A waiting request is then dropped without an outcome. */
  readonly ended: boolean;
  /** The ticket of the latest attempt; undefined before the first. */
  ticket: Ticket | undefined;
  /** `bytes` is the reply's approximate size, if the gate has measured it. */
  answered(response: unknown, bytes?: number): void;
}

export interface Gate {
  /** Completes "65536 ..." in the refusal of a full queue. */
  readonly waitingText: string;
  /** Other requests start at once. */
  limits(method: string, request: unknown): boolean;
  isOpen(running: number): boolean;
  /** Whether a request may start although the gate is closed, because its reply may be small. */
  hasReserveFor(method: string, running: number, hasWaited: boolean): boolean;
  /** The reply's size, or `"repeat"` to drop it and run the request again. */
  measure(method: string, response: unknown): number | "repeat";
  /** A request has begun to wait. */
  queued(queue: AdmissionQueue): void;
  /** A request no longer runs. */
  finished(queue: AdmissionQueue): void;
}

export class AdmissionQueue {
  /** Waiting requests. */
  size = 0;
  readonly #server: Server;
  readonly #gate: Gate;
  readonly #maxWaiting: number;
  #first: Entry | undefined;
  #last: Entry | undefined;
  #running = 0;
  /** Only requests that started in the current period count as running. */
  #period = 0;

  constructor(server: Server, gate: Gate, maxWaiting: number = MAX_WAITING) {
    this.#server = server;
    this.#gate = gate;
    this.#maxWaiting = maxWaiting;
  }

  /** Passes a request to the server, now or later, or refuses it if the queue is full. */
  admit(method: string, request: unknown, waiter: AdmittedWaiter): void {
    const gate = this.#gate;
    if (!gate.limits(method, request)) {
      waiter.ticket = this.#server.ask(method, request, waiter);
      return;
    }
    const entry = new Entry(this, method, request, waiter);
    if (this.size === 0 && this.#mayStart(entry, false)) return this.#start(entry);
    if (this.size >= this.#maxWaiting)
      return waiter.refused(RESOURCE_EXHAUSTED, `${this.#maxWaiting} ${gate.waitingText}`);
    if (this.#last === undefined) this.#first = entry;
    else this.#last.next = entry;
    this.#last = entry;
    this.size += 1;
    gate.queued(this);
  }

  /** Starts waiting requests while the gate is open. */
  resume(): void {
    for (let entry = this.#first; entry !== undefined; entry = this.#first) {
      if (!entry.waiter.ended && !this.#mayStart(entry, true)) return;
      this.#remove(entry);
      if (!entry.waiter.ended) this.#start(entry);
    }
  }

  /** Cancels the waiting requests. */
  clear(): void {
    for (let entry = this.#first; entry !== undefined; entry = this.#first) {
      this.#remove(entry);
      entry.waiter.cancelled?.();
    }
  }

  /** The requests that run now stop counting against the gate. */
  ignoreRunning(): void {
    this.#period += 1;
    this.#running = 0;
  }

  /** Called by an entry only. */
  answered(entry: Entry, response: unknown): void {
    this.finished(entry);
    const bytes = this.#gate.measure(entry.method, response);
    if (bytes !== "repeat") return entry.waiter.answered(response, bytes);
    entry.next = this.#first;
    this.#first = entry;
    this.#last ??= entry;
    this.size += 1;
    this.#gate.queued(this);
  }

  /** Called by an entry only. */
  finished(entry: Entry): void {
    if (entry.period === this.#period) this.#running -= 1;
    this.#gate.finished(this);
  }

  #mayStart({ method }: Entry, hasWaited: boolean): boolean {
    const gate = this.#gate;
    return gate.isOpen(this.#running) || gate.hasReserveFor(method, this.#running, hasWaited);
  }

  #remove(first: Entry): void {
    this.#first = first.next;
    first.next = undefined;
    this.size -= 1;
    if (this.size === 0) this.#last = undefined;
  }

  #start(entry: Entry): void {
    this.#running += 1;
    entry.period = this.#period;
    entry.waiter.ticket = this.#server.ask(entry.method, entry.request, entry);
  }
}

class Entry implements Waiter {
  readonly method: string;
  readonly request: unknown;
  readonly waiter: AdmittedWaiter;
  readonly #queue: AdmissionQueue;
  next: Entry | undefined = undefined;
  /** The queue's period in which it started. */
  period = 0;

  constructor(queue: AdmissionQueue, method: string, request: unknown, waiter: AdmittedWaiter) {
    this.#queue = queue;
    this.method = method;
    this.request = request;
    this.waiter = waiter;
  }

  get call(): object {
    return this.waiter.call;
  }

  answered(response: unknown): void {
    this.#queue.answered(this, response);
  }

  refused(code: number, message: string): void {
    this.#queue.finished(this);
    this.waiter.refused(code, message);
  }

  cancelled(): void {
    this.#queue.finished(this);
    this.waiter.cancelled?.();
  }
}
