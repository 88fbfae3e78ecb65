/**
 * The pauses before retries: exponential for each class of error, with jitter, within one time
 * budget for the whole operation. Classes, bounds and jitter are those of the Go client, so that a
 * cluster gets the load it was built for.
 */
import { causedBy, ClientError } from "./errors.ts";
import type { Ports, Signal } from "./ports.ts";

/** The default timeout of an operation. */
export const TIMEOUT_MS = 20_000;

/** With less time than this, an attempt would probably end with an unknown outcome. */
const LAST_ATTEMPT_MS = 500;

export type BackoffClass =
  /** A store did not answer. */
  | "store_rpc"
  /** The placement driver did not answer. */
  | "placement_rpc"
  /** The cached region is out of date. */
  | "region_miss"
  /** The region has no leader at the moment. */
  | "region_scheduling"
  | "stale_command"
  | "server_busy"
  | "disk_full"
  | "max_timestamp_not_synced"
  | "not_ready"
  /** Another transaction's lock blocks a write. */
  | "lock"
  /** Another transaction's lock blocks a read. */
  | "lock_fast"
  /** A lock's transaction has not written its primary lock yet. */
  | "transaction_not_found";

interface Class {
  readonly baseMs: number;
  readonly capMs: number;
  readonly jitter: "none" | "equal";
}

const CLASSES: Readonly<Record<BackoffClass, Class>> = {
  store_rpc: { baseMs: 100, capMs: 2000, jitter: "equal" },
  placement_rpc: { baseMs: 500, capMs: 3000, jitter: "equal" },
  region_miss: { baseMs: 2, capMs: 500, jitter: "none" },
  region_scheduling: { baseMs: 2, capMs: 500, jitter: "none" },
  stale_command: { baseMs: 2, capMs: 1000, jitter: "none" },
  server_busy: { baseMs: 2000, capMs: 10_000, jitter: "equal" },
  disk_full: { baseMs: 500, capMs: 5000, jitter: "none" },
  max_timestamp_not_synced: { baseMs: 2, capMs: 500, jitter: "none" },
  not_ready: { baseMs: 2, capMs: 1000, jitter: "none" },
  lock: { baseMs: 100, capMs: 3000, jitter: "equal" },
  lock_fast: { baseMs: 10, capMs: 3000, jitter: "equal" },
  transaction_not_found: { baseMs: 2, capMs: 500, jitter: "none" },
};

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
  readonly #ports: Ports;
  readonly #deadlineMs: number;
  readonly #signal: Signal | undefined;
  #attempts: Map<BackoffClass, number> | undefined;
  readonly #calls: Calls;
  readonly #siblings: Siblings | undefined;
  #startMs: number;
  #last = "";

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
    this.#signal = signal ?? undefined;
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
    this.#last = because;
    this.check();
    this.#attempts ??= new Map();
    const attempt = this.#attempts.get(kind) ?? 0;
    this.#attempts.set(kind, attempt + 1);
    let ms = Math.max(atLeastMs, this.#draw(CLASSES[kind], attempt));
    const leftMs = this.#deadlineMs - this.#ports.clock.nowMs();
    if (ms >= leftMs) {
      // The caller has granted the time, so a shorter pause leaves room for another attempt.
      ms = leftMs / 2;
      if (ms < Math.max(atLeastMs, LAST_ATTEMPT_MS)) {
        await this.#ports.clock.sleep(leftMs, this.#signal);
        this.check();
        throw this.#timeout();
      }
    }
    this.#ports.log?.({ message: "back off", class: kind, ms, because, attempt });
    const pause = this.#ports.clock.sleep(ms, this.#signal);
    this.#ports.backsOff?.(pause);
    await pause;
    this.check();
  }

  /** Records a failure for the message of a later timeout. */
  noteFailure(because: string): void {
    this.#last = because;
  }

  #draw({ baseMs, capMs, jitter }: Class, attempt: number): number {
    const ms = Math.min(capMs, baseMs * 2 ** Math.min(attempt, 16));
    return jitter === "none" ? ms : ms / 2 + this.#ports.random.next() * (ms / 2);
  }

  #timeout(): ClientError {
    const why = this.#last === "" ? "" : `: ${this.#last}`;
    const ms = Math.round(this.#ports.clock.nowMs() - this.#startMs);
    const elapsed = ms < 1000 ? `${ms} ms` : `${(ms / 1000).toFixed(1)} s`;
    return new ClientError("timeout", `timed out after ${elapsed}${why}`);
  }
}
