/**
 * A connection's queue of requests that wait for room for their replies. The rules are those of
 * `engine/protocol/back-pressure.ts`; this module has the queue and its timer.
 */
import type { Ticket } from "../../engine/base/ids.ts";
import {
  admission,
  dropsReply,
  FIRST_ESTIMATE_BYTES,
  hasRoom,
  MAX_WAITING,
  needsRoom,
  nextEstimate,
} from "../../engine/protocol/back-pressure.ts";
import { responseBytes } from "../../engine/protocol/sizes.ts";
import type { ServerCall } from "../grpc/server-call.ts";
import * as status from "../grpc/status.ts";
import type { Backlog, Connection } from "../http2/stream.ts";
import type { Requests, Waiter } from "./requests.ts";

export interface CallWaiter extends Waiter {
  readonly call: ServerCall;
  /** Of the latest attempt; undefined before the first. */
  ticket: Ticket | undefined;
  /** `bytes` is the reply's approximate size, for methods that can have large replies. */
  answered(response: unknown, bytes?: number): void;
}

/** After this long without a reply, running requests (lock waits, say) stop holding up others. */
const RECHECK_MS = 100;

/** Passes a request to the engine, now or when its connection has room for the reply. */
export function admit(
  requests: Requests,
  method: string,
  request: unknown,
  waiter: CallWaiter,
): void {
  if (!needsRoom(method, request)) {
    waiter.ticket = requests.ask(method, request, waiter);
    return;
  }
  const { connection } = waiter.call;
  const queue = (connection.backlog ??= new Queue(connection, requests)) as Queue;
  queue.add(new Entry(queue, method, request, waiter));
}

class Entry implements Waiter {
  readonly method: string;
  readonly request: unknown;
  readonly waiter: CallWaiter;
  readonly #queue: Queue;
  next: Entry | undefined = undefined;
  /** The queue's period in which it started. */
  period = 0;

  constructor(queue: Queue, method: string, request: unknown, waiter: CallWaiter) {
    this.#queue = queue;
    this.method = method;
    this.request = request;
    this.waiter = waiter;
  }

  get call(): ServerCall {
    return this.waiter.call;
  }

  answered(response: unknown): void {
    this.#queue.answered(this, response);
  }

  refused(code: number, message: string): void {
    this.#queue.ended(this);
    this.waiter.refused(code, message);
  }

  cancelled(): void {
    this.#queue.ended(this);
  }
}

/** The connection calls `resume` after each read and write of its socket. */
class Queue implements Backlog {
  size = 0;
  readonly #connection: Connection;
  readonly #requests: Requests;
  #first: Entry | undefined;
  #last: Entry | undefined;
  #estimate = FIRST_ESTIMATE_BYTES;
  #running = 0;
  #period = 0;
  #progressed = false;
  #isRecheckDue = false;

  constructor(connection: Connection, requests: Requests) {
    this.#connection = connection;
    this.#requests = requests;
  }

  add(entry: Entry): void {
    const decision = admission(this.size, this.#hasRoom());
    if (decision === "start") return this.#start(entry);
    if (decision === "reject") {
      const cause = `${MAX_WAITING} requests of this connection wait for earlier replies to be read`;
      return entry.waiter.refused(status.RESOURCE_EXHAUSTED, cause);
    }
    if (this.#last === undefined) this.#first = entry;
    else this.#last.next = entry;
    this.#last = entry;
    this.size += 1;
    this.#recheckLater();
  }

  resume(): void {
    for (let entry = this.#first; entry !== undefined; entry = this.#first) {
      if (!entry.call.ended && !this.#hasRoom()) return;
      this.#first = entry.next;
      entry.next = undefined;
      this.size -= 1;
      if (this.size === 0) this.#last = undefined;
      if (!entry.call.ended) this.#start(entry);
    }
  }

  answered(entry: Entry, response: unknown): void {
    this.ended(entry);
    const bytes = responseBytes(response);
    this.#estimate = nextEstimate(this.#estimate, bytes);
    if (!dropsReply(entry.method, bytes, this.#connection.outbox.room)) {
      return entry.waiter.answered(response, bytes);
    }
    entry.next = this.#first;
    this.#first = entry;
    this.#last ??= entry;
    this.size += 1;
    this.#recheckLater();
  }

  ended(entry: Entry): void {
    if (entry.period === this.#period) this.#running -= 1;
    this.#progressed = true;
  }

  #hasRoom(): boolean {
    return hasRoom(this.#running, this.#estimate, this.#connection.outbox.room);
  }

  #start(entry: Entry): void {
    this.#running += 1;
    entry.period = this.#period;
    entry.waiter.ticket = this.#requests.ask(entry.method, entry.request, entry);
  }

  /** Also notices room that other connections have made in the server's budget. */
  #recheckLater(): void {
    if (this.#isRecheckDue) return;
    this.#isRecheckDue = true;
    setTimeout(() => {
      this.#isRecheckDue = false;
      if (!this.#progressed) [this.#period, this.#running] = [this.#period + 1, 0];
      this.#progressed = false;
      this.#connection.resume();
      if (this.size > 0) this.#recheckLater();
    }, RECHECK_MS).unref();
  }
}
