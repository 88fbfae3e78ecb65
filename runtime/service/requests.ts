/**
 * The pending calls of a state machine, by ticket. Each reply goes to its caller, or is dropped if
 * the caller has cancelled.
 */
import { Ticket, nextTicket } from "../../engine/base/ids.ts";
import type { Server, Waiter } from "../../engine/service/ports.ts";
import { RecentMap } from "../recent-map.ts";

/**
 * Submits requests to a state machine. The call's types belong to the machine; the service tables
 * guarantee them.
 */
export interface Asker {
  readonly request: (ticket: Ticket, method: string, request: unknown) => void;
  readonly cancelled: (ticket: Ticket) => void;
}

export class Requests implements Server {
  /** May put a waiter of its own before that of a request, to do more work on the reply. */
  intercept: ((method: string, request: unknown, waiter: Waiter) => Waiter) | undefined;
  readonly #asker: Asker;
  readonly #waiting = new RecentMap<Waiter>(4096);
  #last = Ticket(0);

  constructor(asker: Asker) {
    this.#asker = asker;
  }

  get size(): number {
    return this.#waiting.size;
  }

  ask(method: string, request: unknown, waiter: Waiter): Ticket {
    this.#last = nextTicket(this.#last);
    this.#waiting.add(this.#last, this.intercept?.(method, request, waiter) ?? waiter);
    this.#asker.request(this.#last, method, request);
    return this.#last;
  }

  /** Resolves to the cause if the request is refused, and drops the reply. */
  outcome(method: string, request: unknown): Promise<string | undefined> {
    return new Promise((resolve) => {
      this.ask(method, request, {
        answered: () => resolve(undefined),
        refused: (_, cause) => resolve(cause),
      });
    });
  }

  answer(ticket: Ticket, response: unknown): void {
    this.#waiting.take(ticket)?.answered(response);
  }

  refuse(ticket: Ticket, code: number, message: string): void {
    this.#waiting.take(ticket)?.refused(code, message);
  }

  /** The caller of `ticket` has cancelled. */
  cancel(ticket: Ticket): void {
    const waiter = this.#waiting.take(ticket);
    if (waiter === undefined) return;
    waiter.cancelled?.();
    this.#asker.cancelled(ticket);
  }

  cancelAll(call: object): void {
    for (const [ticket] of this.#waiting.entries((waiter) => waiter.call === call))
      this.cancel(Ticket(ticket));
  }
}
