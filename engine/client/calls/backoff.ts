/**
 * The pauses before retries: exponential for each class of error, with jitter, within one time
 * budget for the whole operation.
 */
import { type BackoffClass, drawPauseMs } from "./backoff-classes.ts";
import { causedBy, ClientError } from "../errors.ts";
import type { Ports, Signal } from "../ports.ts";
import { eitherOf, Ending, relayOf, whenAborted } from "./signals.ts";

export type { BackoffClass };

/** The default timeout of an operation. */
export const TIMEOUT_MS = 20_000;

/** With less time than this, an attempt would probably end with an unknown outcome. */
const LAST_ATTEMPT_MS = 500;

/** A shared lookup pauses only this long once a new caller waits for it. */
const HURRIED_PAUSE_MS = 100;
/** Timers take no longer delay, and may fire this much too early. */
const MAX_TIMER_MS = 2 ** 31 - 1;
const TIMER_ERROR_MS = 2;

/** The pauses before an operation is divided among regions again. */
const ROUTING_CLASSES: readonly BackoffClass[] = ["region_miss", "region_scheduling"];

/** State that all calls of an operation share. */
interface Calls {
  uncertain: boolean;
  reached: boolean;
  /** The longest timeout that a call to a store has used up. */
  expiredMs: number;
}

/** Concurrent calls that must all succeed. */
export interface Siblings {
  /** One of them has failed, so the others are not retried. */
  failed: boolean;
}

/** The waits of one operation. */
export class Backoff {
  /** Limits the pause after a store did not answer, also in the lookups that this one shares. */
  maxStorePauseMs: number = Infinity;
  readonly #ports: Ports;
  readonly #deadlineMs: number;
  readonly #signal: Signal | undefined;
  #attempts: Map<BackoffClass, number> | undefined;
  readonly #calls: Calls;
  readonly #siblings: Siblings | undefined;
  #startMs: number;
  #last = "";
  /** The shared lookup that this operation runs or waits for. */
  #awaited: { readonly runner: Backoff } | undefined;
  /** Only a shared lookup has this signal, which shortens its current or next pause. */
  #hurried: Ending | undefined;

  /** The operation may take `budgetMs` in all, which a caller may have given. */
  constructor(
    ports: Ports,
    budgetMs: number,
    signal: Signal | undefined,
    calls?: Calls,
    siblings?: Siblings,
  ) {
    if (Number.isNaN(budgetMs)) throw new ClientError("misuse", "timeoutMs is not a number");
    this.#ports = ports;
    this.#startMs = ports.clock.nowMs();
    this.#deadlineMs = this.#startMs + budgetMs;
    this.#signal = relayOf(ports, signal ?? undefined);
    this.#calls = calls ?? { uncertain: false, reached: false, expiredMs: 0 };
    this.#siblings = siblings;
  }

  /**
   * A backoff for one of several concurrent calls. It has the same deadline, but its own pauses,
   * which do not grow with the errors of the others.
   */
  fork(siblings: Siblings): Backoff {
    const leftMs = this.#deadlineMs - this.#ports.clock.nowMs();
    const fork = new Backoff(this.#ports, leftMs, this.#signal, this.#calls, siblings);
    fork.#startMs = this.#startMs;
    fork.join(this);
    return fork;
  }

  /**
   * A backoff for a lookup that this operation runs for others too. It continues the operation's
   * pauses, but its lost calls do not make the operation uncertain. `stop` replaces its signal.
   */
  forLookup(stop: Signal | undefined): Backoff {
    const leftMs = this.#deadlineMs - this.#ports.clock.nowMs();
    const [siblings, signal] = [this.#siblings, this.#signal];
    // An abort fails the operation's other batches too, which must not end the lookup either.
    const unlessAborted = siblings && {
      get failed() {
        return siblings.failed && signal?.aborted !== true;
      },
    };
    const runner = new Backoff(this.#ports, leftMs, stop, undefined, unlessAborted);
    runner.#startMs = this.#startMs;
    runner.#attempts = this.#attempts ??= new Map();
    runner.#last = this.#last;
    runner.maxStorePauseMs = this.maxStorePauseMs;
    runner.#hurried = new Ending();
    this.#awaited = { runner };
    return runner;
  }

  /** Shortens a lookup's pause, so that a new caller does not pay for the failures before it. */
  hurry(): void {
    this.#hurried?.abort();
    this.#awaited?.runner.hurry();
  }

  /**
   * Continues the routing pauses of `other`. Otherwise an operation whose region has no leader
   * would start each round of batches with the shortest pause.
   */
  join(other: Backoff): void {
    for (const kind of ROUTING_CLASSES) {
      const attempts = other.#attempts?.get(kind) ?? 0;
      if (attempts > (this.#attempts?.get(kind) ?? 0))
        (this.#attempts ??= new Map()).set(kind, attempts);
    }
  }

  /**
   * Whether a call was lost, so that it may have been executed or may still be. A later reply, even
   * to a retry of the same call, does not change that.
   */
  get uncertain(): boolean {
    return this.#calls.uncertain;
  }

  set uncertain(uncertain: boolean) {
    this.#calls.uncertain = uncertain;
  }

  /** Whether any call was sent to a store, whatever its outcome. */
  get reached(): boolean {
    return this.#calls.reached;
  }

  set reached(reached: boolean) {
    this.#calls.reached = reached;
  }

  get signal(): Signal | undefined {
    return this.#signal;
  }

  get deadlineMs(): number {
    return this.#deadlineMs;
  }

  /** Whether `check` would throw. */
  get hasEnded(): boolean {
    const { closed, clock } = this.#ports;
    const isCancelled = this.#siblings?.failed === true || this.#signal?.aborted === true;
    return isCancelled || closed?.aborted === true || clock.nowMs() >= this.#deadlineMs;
  }

  /** The cause that a timeout would name now. */
  get lastFailure(): string {
    return this.#awaited?.runner.lastFailure || this.#last;
  }

  /** The timeout of one call: the time left, at most `limitMs`. Throws if none is left. */
  timeoutMs(limitMs: number): number {
    this.check();
    return Math.max(1, Math.min(limitMs, this.#deadlineMs - this.#ports.clock.nowMs()));
  }

  /**
   * As `timeoutMs`, but at least twice the longest timeout that has expired. A call that is only
   * slow would otherwise start again and again, however much time the operation has.
   */
  growingTimeoutMs(limitMs: number): number {
    return this.timeoutMs(Math.max(limitMs, 2 * this.#calls.expiredMs));
  }

  noteExpired(timeoutMs: number): void {
    this.#calls.expiredMs = Math.max(this.#calls.expiredMs, timeoutMs);
  }

  /**
   * Throws if the operation is cancelled or out of time, a sibling has failed, or the client is
   * closed.
   */
  check(): void {
    if (this.#siblings?.failed === true)
      throw new ClientError("cancelled", "another batch of the operation failed");
    if (this.#signal?.aborted === true)
      throw causedBy(this.#signal, new ClientError("cancelled", "cancelled"));
    if (this.#ports.closed?.aborted === true) {
      const cause = this.#ports.closed.reason;
      if (cause instanceof ClientError) throw new ClientError(cause.reason, cause.message);
      throw new ClientError("cancelled", "the client was closed");
    }
    if (this.#ports.clock.nowMs() >= this.#deadlineMs) throw this.#timeout();
  }

  /**
   * Waits for the class's next pause, or `atLeastMs`. `because` is for error messages. Throws if
   * the budget does not allow the pause.
   */
  async wait(kind: BackoffClass, because: string, atLeastMs = 0): Promise<void> {
    this.noteFailure(because);
    this.check();
    this.#attempts ??= new Map();
    const attempt = this.#attempts.get(kind) ?? 0;
    this.#attempts.set(kind, attempt + 1);
    let ms = Math.max(atLeastMs, drawPauseMs(kind, attempt, this.#ports.random));
    if (kind === "store_rpc") ms = Math.min(ms, this.maxStorePauseMs);
    const leftMs = this.#deadlineMs - this.#ports.clock.nowMs();
    if (ms >= leftMs) {
      // The caller has granted the time, so a shorter pause leaves room for another attempt.
      ms = leftMs / 2;
      if (ms < Math.max(atLeastMs, LAST_ATTEMPT_MS)) {
        const hurried = this.#hurried;
        await this.#sleep(kind, leftMs);
        // If a lookup was hurried, it has time for another attempt.
        if (hurried?.aborted === true) {
          if (this.#hasTimeLeft) return this.check();
          const restMs = this.#deadlineMs - this.#ports.clock.nowMs();
          if (restMs > 0) await this.#ports.clock.sleep(restMs, this.#signal);
        }
        this.giveUp();
      }
    }
    this.#ports.log?.({ message: "back off", class: kind, ms, because, attempt });
    const pause = this.#sleep(kind, ms);
    this.#ports.backsOff?.(pause);
    await pause;
    return this.check();
  }

  /**
   * Waits until `woken` is aborted, or the operation is cancelled or out of time. Never rejects. A
   * timeout names the last failure of `lookup`.
   */
  async waitFor(woken: Ending, lookup?: { readonly runner: Backoff }): Promise<void> {
    const { clock, closed } = this.#ports;
    const signal = eitherOf(woken, this.#signal);
    this.#awaited = lookup;
    do {
      const startMs = clock.nowMs();
      const ms = Math.min(Math.max(0, Math.ceil(this.#deadlineMs - startMs)), MAX_TIMER_MS);
      await clock.sleep(ms, signal);
      if (signal.aborted || closed?.aborted === true) return;
      // A closed clock does not sleep, but a watch still releases its GC barrier after the close.
      if (this.#hasTimeLeft && clock.nowMs() - startMs < ms / 2) {
        await whenAborted(signal);
        return;
      }
    } while (this.#hasTimeLeft);
  }

  /** Throws as `check` does, or else `timeout`. */
  giveUp(): never {
    this.check();
    throw this.#timeout();
  }

  /** Records a failure for the message of a later timeout. */
  noteFailure(because: string): void {
    this.#last = because;
    this.#awaited = undefined;
  }

  get #hasTimeLeft(): boolean {
    return this.#deadlineMs - this.#ports.clock.nowMs() > TIMER_ERROR_MS;
  }

  async #sleep(kind: BackoffClass, ms: number): Promise<void> {
    const { clock } = this.#ports;
    const hurried = this.#hurried;
    if (hurried === undefined || kind === "server_busy") {
      await clock.sleep(ms, this.#signal);
      return;
    }
    const earliestMs = clock.nowMs() + Math.min(ms, HURRIED_PAUSE_MS);
    await clock.sleep(ms, eitherOf(hurried, this.#signal));
    if (!hurried.aborted) return;
    await clock.sleep(Math.max(0, earliestMs - clock.nowMs()), this.#signal);
    this.#hurried = new Ending();
  }

  #timeout(): ClientError {
    const why = this.lastFailure === "" ? "" : `: ${this.lastFailure}`;
    const ms = Math.round(this.#ports.clock.nowMs() - this.#startMs);
    const elapsed = ms < 1000 ? `${ms} ms` : `${(ms / 1000).toFixed(1)} s`;
    return new ClientError("timeout", `timed out after ${elapsed}${why}`);
  }
}
