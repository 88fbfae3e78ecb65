/**
 * The pauses before retries: exponential for each class of error, with jitter, within one time
 * budget for the whole operation.
 */
import type { BackoffClass } from "../events.ts";
import { drawPauseMs } from "./backoff-classes.ts";
import type { Ports, Priority, Signal } from "../ports.ts";
import { Budget, type PartOf, type Siblings } from "./budget.ts";
import { SentCalls } from "./sent-calls.ts";
import { EXTENSION, extensionOf, type Timed } from "./timeout-extension.ts";

export type { BackoffClass };

/** The default timeout of an operation. */
export const TIMEOUT_MS = 20_000;

/** With less time than this, an attempt would probably end with an unknown outcome. */
const LAST_ATTEMPT_MS = 500;

/** The pauses before an operation is divided among regions again. */
const ROUTING_CLASSES: readonly BackoffClass[] = ["region_miss", "region_scheduling"];

type Attempts = Map<BackoffClass, number>;

export type Caller = Pick<Budget, "signal" | "startMs" | "deadlineMs">;

export class Backoff extends Budget {
  /** Limits the pause after a store did not answer, also in the lookups that this one shares. */
  maxStorePauseMs: number = Infinity;
  priority: Priority | undefined;
  /**
   * Who waits for the calls, if this budget does not say so itself. It is empty for calls that a
   * store should serve however late.
   */
  callers: readonly Caller[] | undefined;
  readonly sent: SentCalls;
  /** The field is not private, because a backoff may come from another copy of the package. */
  protected attempts: Attempts | undefined;

  constructor(
    ports: Ports,
    budgetMs: number,
    signal: Signal | undefined,
    whole?: PartOf & { readonly sent?: SentCalls },
  ) {
    super(ports, budgetMs, signal, whole);
    this.sent = whole?.sent ?? new SentCalls();
  }

  /** For a call that may wait for locks. Only its default timeout is extended for them. */
  static ofCall(
    ports: Ports,
    options: Timed,
    signal: Signal | undefined = options.signal,
    defaultMs: number = TIMEOUT_MS,
  ): Backoff {
    const backoff = new Backoff(ports, options.timeoutMs ?? defaultMs, signal);
    backoff.extension = extensionOf(options);
    return backoff;
  }

  /** Gives a step of the call the time that is left. Throws if there is none. */
  limit<Options extends Timed>(options: Options): Options {
    return { ...options, timeoutMs: this.timeoutMs(Infinity), [EXTENSION]: this.extension };
  }

  /** The call is about to wait for a lock of transaction `holder`, which has `lifeMs` left. */
  noteLock(holder: bigint, lifeMs: number): void {
    this.extension?.noteLock(this.ports.clock.nowMs(), holder, lifeMs);
  }

  /**
   * A backoff for one of several concurrent calls. It has the same deadline, but its own pauses,
   * which do not grow with the errors of the others.
   */
  fork(siblings: Siblings): Backoff {
    const { ports, leftMs, signal, startMs, sent } = this;
    const fork = new Backoff(ports, leftMs, signal, { startMs, siblings, sent });
    fork.priority = this.priority;
    fork.callers = this.callers;
    fork.extension = this.extension;
    fork.join(this);
    return fork;
  }

  /**
   * Continues the routing pauses of `other`. Otherwise an operation whose region has no leader
   * would start each round of batches with the shortest pause.
   */
  join(other: Backoff): void {
    for (const kind of ROUTING_CLASSES) {
      const attempts = other.attempts?.get(kind) ?? 0;
      if (attempts > (this.attempts?.get(kind) ?? 0))
        (this.attempts ??= new Map()).set(kind, attempts);
    }
  }

  /**
   * Waits for the class's next pause, or `atLeastMs`. `because` is for error messages. Throws if
   * the budget does not allow the pause.
   */
  async wait(kind: BackoffClass, because: string, atLeastMs = 0): Promise<void> {
    this.noteFailure(because);
    this.check();
    this.attempts ??= new Map();
    const attempt = this.attempts.get(kind) ?? 0;
    this.attempts.set(kind, attempt + 1);
    let ms = Math.max(atLeastMs, drawPauseMs(kind, attempt, this.ports.random));
    if (kind === "store_rpc") ms = Math.min(ms, this.maxStorePauseMs);
    const { leftMs } = this;
    if (ms >= leftMs) {
      // The caller has granted the time, so a shorter pause leaves room for another attempt.
      ms = leftMs / 2;
      if (ms < Math.max(atLeastMs, LAST_ATTEMPT_MS)) {
        if (await this.pauseToDeadline(kind)) return this.check();
        this.giveUp();
      }
    }
    this.ports.log?.({ message: "back off", class: kind, ms, because, attempt });
    const pause = this.pause(kind, ms);
    this.ports.backsOff?.(pause);
    await pause;
    return this.check();
  }

  /** The pauses of this backoff and of `other` grow together from now on. */
  protected sharePauses(other: Backoff): void {
    this.attempts = other.attempts ??= new Map();
    this.maxStorePauseMs = other.maxStorePauseMs;
  }

  protected async pause(_kind: BackoffClass, ms: number): Promise<void> {
    await this.ports.clock.sleep(ms, this.signal);
  }

  /** Returns true if the pause was cut short, so that there is time for another attempt. */
  protected async pauseToDeadline(_kind: BackoffClass): Promise<boolean> {
    await this.ports.clock.sleep(this.leftMs, this.signal);
    return false;
  }
}
