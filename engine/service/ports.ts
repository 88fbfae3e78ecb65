/**
 * What the machines of the request path need from a driver. They run for every request, so they
 * change their state in place and call these ports instead of returning lists of effects.
 */
import type { Ticket } from "../base/ids.ts";

/** The memory of a large message. It counts as used while any `keep` lacks its `release`. */
export interface Hold {
  readonly bytes: number;
  keep(): void;
  release(): void;
}

/** Receives the outcome of one request: exactly one of its methods is called, once. */
export interface Waiter {
  /** The call that carried the request, so that all of its requests can be cancelled. */
  readonly call?: object;
  /** The message into which the request points. Whoever keeps the request keeps this too. */
  readonly hold?: Hold | undefined;
  cancelled?(): void;
  answered(response: unknown): void;
  refused(code: number, message: string): void;
}

/** A store or a placement member. */
export interface Server {
  /** Queues the request for a later step. */
  ask(method: string, request: unknown, waiter: Waiter): Ticket;
}

export interface Timers<Timer = unknown> {
  /** Reads a monotonic clock. */
  nowMs(): number;
  set(ms: number, run: () => void): Timer;
  clear(timer: Timer): void;
}
