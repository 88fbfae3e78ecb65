/** When an operation must end: its deadline, what cancels it, and the error that it then gets. */
import { isOverloadReason } from "../../../engine/protocol/overload.ts";
import { causedBy, ClientError } from "../errors.ts";
import type { Ports, Signal } from "../ports.ts";
import { eitherOf, type Ending, relayOf, whenAborted } from "./signals.ts";
import { timedOutAfter } from "./error-texts.ts";
import type { TimeoutExtension } from "./timeout-extension.ts";

/** Timers take no longer delay, and may fire this much too early. */
const MAX_TIMER_MS = 2 ** 31 - 1;
const TIMER_ERROR_MS = 2;

/** Concurrent calls that must all succeed. */
export interface Siblings {
  /** One of them has failed, so the others are not retried. */
  failed: boolean;
}

/** Work that several operations wait for. */
export interface SharedWork {
  readonly runner: Budget;
}

/** What a part of an operation takes over from the whole. */
export interface PartOf {
  readonly startMs: number;
  readonly siblings: Siblings | undefined;
}

export class Budget {
  readonly ports: Ports;
  readonly startMs: number;
  readonly signal: Signal | undefined;
  readonly siblings: Siblings | undefined;
  /** The work that this operation runs or waits for. A timeout names its last failure. */
  awaited: SharedWork | undefined;
  /** Set for a default timeout of a call that may wait for locks. */
  extension: TimeoutExtension | undefined;
  readonly #deadlineMs: number;
  #last = "";

  /** The operation may take `budgetMs` from now, which a caller may have given. */
  constructor(ports: Ports, budgetMs: number, signal: Signal | undefined, whole?: PartOf) {
    if (Number.isNaN(budgetMs)) throw new ClientError("misuse", "timeoutMs is not a number");
    const nowMs = ports.clock.nowMs();
    this.ports = ports;
    this.startMs = whole?.startMs ?? nowMs;
    this.#deadlineMs = nowMs + budgetMs;
    this.signal = relayOf(ports, signal ?? undefined);
    this.siblings = whole?.siblings;
  }

  get deadlineMs(): number {
    return Math.max(this.#deadlineMs, this.extension?.untilMs ?? -Infinity);
  }

  get elapsedMs(): number {
    return this.ports.clock.nowMs() - this.startMs;
  }

  get leftMs(): number {
    return this.deadlineMs - this.ports.clock.nowMs();
  }

  /** False once a timer for the deadline may have fired. */
  get hasTimeLeft(): boolean {
    return this.leftMs > TIMER_ERROR_MS;
  }

  /** Whether the caller has stopped waiting, by its signal or by its deadline. */
  get isAbandoned(): boolean {
    return this.signal?.aborted === true || !this.hasTimeLeft;
  }

  /** Whether `check` would throw. */
  get hasEnded(): boolean {
    const { closed, clock } = this.ports;
    const isCancelled = this.siblings?.failed === true || this.signal?.aborted === true;
    return isCancelled || closed?.aborted === true || clock.nowMs() >= this.deadlineMs;
  }

  /** The cause that a timeout would name now. */
  get lastFailure(): string {
    return this.awaited?.runner.lastFailure || this.#last;
  }

  /** The timeout of one call: the time left, at most `limitMs`. Throws if none is left. */
  timeoutMs(limitMs: number): number {
    this.check();
    return Math.max(1, Math.min(limitMs, this.leftMs));
  }

  /**
   * Throws if the operation is cancelled or out of time, a sibling has failed, or the client is
   * closed.
   */
  check(): void {
    if (this.siblings?.failed === true)
      throw new ClientError("cancelled", "another batch of the operation failed");
    if (this.signal?.aborted === true) {
      const why = isOverloadReason(this.lastFailure) ? `: ${this.lastFailure}` : "";
      throw causedBy(this.signal, new ClientError("cancelled", `cancelled${why}`));
    }
    if (this.ports.closed?.aborted === true) {
      const cause = this.ports.closed.reason;
      if (cause instanceof ClientError) throw new ClientError(cause.reason, cause.message);
      throw new ClientError("cancelled", "the client was closed");
    }
    if (this.ports.clock.nowMs() >= this.deadlineMs) throw this.#timeout();
  }

  /**
   * Waits until `woken` is aborted, or the operation is cancelled or out of time. Never rejects. A
   * timeout names the last failure of `work`.
   */
  async waitFor(woken: Ending, work?: SharedWork): Promise<void> {
    const { clock, closed } = this.ports;
    const signal = eitherOf(woken, this.signal);
    this.awaited = work;
    do {
      const startMs = clock.nowMs();
      const ms = Math.min(Math.max(0, Math.ceil(this.deadlineMs - startMs)), MAX_TIMER_MS);
      await clock.sleep(ms, signal);
      if (signal.aborted || closed?.aborted === true) return;
      // A closed clock does not sleep, but a watch still releases its GC barrier after the close.
      if (this.hasTimeLeft && clock.nowMs() - startMs < ms / 2) {
        await whenAborted(signal);
        return;
      }
    } while (this.hasTimeLeft);
  }

  /** Throws as `check` does, or else `timeout`. */
  giveUp(): never {
    this.check();
    throw this.#timeout();
  }

  /** Records a failure for the message of a later timeout. */
  noteFailure(because: string): void {
    this.#last = because;
    this.awaited = undefined;
  }

  #timeout(): ClientError {
    const why = this.lastFailure === "" ? "" : `: ${this.lastFailure}`;
    return new ClientError("timeout", timedOutAfter(this.elapsedMs) + why);
  }
}
