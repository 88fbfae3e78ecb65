/**
 * The pending calls of a state machine, by ticket. Each reply goes to its caller, or is dropped if
 * the caller has cancelled.
 */
import { Ticket, nextTicket } from "../../engine/base/ids.ts";
import type { Signal } from "../../client/core/ports.ts";
import { Ending } from "../../client/core/calls/signals.ts";
import { INTERNAL } from "../../engine/protocol/status.ts";
import { STORE_METHODS } from "../../engine/protocol/store-methods.ts";
import type { Admission } from "../../engine/service/admission/admission.ts";
import type { Hold, Server, Waiter } from "../../engine/service/ports.ts";
import type { ScanGuard } from "../../engine/service/scans/guard.ts";
import { RecentMap } from "../../runtime/recent-map.ts";

/**
 * Submits requests to a state machine. The call's types belong to the machine; the service tables
 * guarantee them.
 */
export interface Asker {
  readonly admission?: Admission;
  readonly observer?: RequestObserver | undefined;
  /** `call` is the call that has carried the request, if there is one. */
  readonly request: (ticket: Ticket, method: string, request: unknown, call?: object) => void;
  readonly cancelled: (ticket: Ticket) => void;
}

/** Sees each request from its submission to its outcome. */
export interface RequestObserver {
  asked(ticket: Ticket, method: string, request: unknown, waiter: Waiter): void;
  /** Returns the response that the caller gets. */
  answered(ticket: Ticket, response: unknown): unknown;
  dropped(ticket: Ticket, how: "refused" | "cancelled"): void;
}

type Prepared = { readonly request: unknown } | { readonly response: unknown };

/** `ended` is aborted when the caller has its answer, or has cancelled. */
export type Preparation = (ticket: Ticket, ended: Signal) => Promise<Prepared>;

export class Requests implements Server {
  /** May put a waiter of its own before that of a request, to do more work on the reply. */
  intercept: ((method: string, request: unknown, waiter: Waiter) => Waiter) | undefined;
  /** May do work before a request is submitted, and then replace or answer it. */
  prepare: ((method: string, request: unknown) => Preparation | undefined) | undefined;
  /** Only a store has it. */
  scans: ScanGuard | undefined;
  readonly admission: Admission | undefined;
  readonly #asker: Asker;
  readonly #waiting = new RecentMap<Waiter>(4096);
  /** The large messages that the machine keeps. A write runs to its end even if it is cancelled. */
  readonly #held = new Map<Ticket, { readonly hold: Hold; readonly runsToEnd: boolean }>();
  #last = Ticket(0);

  constructor(asker: Asker) {
    this.#asker = asker;
    this.admission = asker.admission;
  }

  get size(): number {
    return this.#waiting.size;
  }

  ask(method: string, request: unknown, waiter: Waiter): Ticket {
    const ticket = (this.#last = nextTicket(this.#last));
    this.#asker.observer?.asked(ticket, method, request, waiter);
    const preparation = this.prepare?.(method, request);
    const { hold } = waiter;
    if (hold !== undefined) {
      const isWrite = STORE_METHODS.get(method)?.load?.type === "write";
      this.#held.set(ticket, { hold, runsToEnd: isWrite && preparation === undefined });
      hold.keep();
    }
    if (preparation === undefined) {
      this.#add(ticket, method, request, waiter);
      this.#asker.request(ticket, method, request, waiter.call);
    } else {
      const ended = new Ending();
      this.#add(ticket, method, request, signalling(waiter, ended));
      this.#submitLater(ticket, method, preparation(ticket, ended));
    }
    return ticket;
  }

  #add(ticket: Ticket, method: string, request: unknown, waiter: Waiter): void {
    this.#waiting.add(ticket, this.intercept?.(method, request, waiter) ?? waiter);
  }

  #submitLater(ticket: Ticket, method: string, preparing: Promise<Prepared>): void {
    preparing.then(
      (prepared) => {
        if ("response" in prepared) this.answer(ticket, prepared.response);
        else if (this.#waiting.get(ticket) !== undefined)
          this.#asker.request(ticket, method, prepared.request);
      },
      (error: unknown) => this.refuse(ticket, INTERNAL, String(error)),
    );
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
    const timed = this.#asker.observer?.answered(ticket, response) ?? response;
    this.#release(ticket);
    this.#waiting.take(ticket)?.answered(timed);
  }

  refuse(ticket: Ticket, code: number, message: string): void {
    this.#asker.observer?.dropped(ticket, "refused");
    this.#release(ticket);
    this.#waiting.take(ticket)?.refused(code, message);
  }

  #release(ticket: Ticket): void {
    if (this.#held.size === 0) return;
    this.#held.get(ticket)?.hold.release();
    this.#held.delete(ticket);
  }

  /** The caller of `ticket` has cancelled. */
  cancel(ticket: Ticket): void {
    const waiter = this.#waiting.take(ticket);
    if (waiter === undefined) return;
    this.#asker.observer?.dropped(ticket, "cancelled");
    if (this.#held.get(ticket)?.runsToEnd === false) this.#release(ticket);
    waiter.cancelled?.();
    this.#asker.cancelled(ticket);
  }

  cancelAll(call: object): void {
    for (const [ticket] of this.#waiting.entries((waiter) => waiter.call === call))
      this.cancel(Ticket(ticket));
  }
}

/** Aborts `ended` with any outcome of `waiter`. */
const signalling = (waiter: Waiter, ended: Ending): Waiter => ({
  ...(waiter.call && { call: waiter.call }),
  answered(response) {
    ended.abort();
    waiter.answered(response);
  },
  refused(code, message) {
    ended.abort();
    waiter.refused(code, message);
  },
  cancelled() {
    ended.abort();
    waiter.cancelled?.();
  },
});
