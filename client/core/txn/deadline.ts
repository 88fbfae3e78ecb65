/** One `timeoutMs` for all the steps and attempts of a `put` or `delete`. */
import { TIMEOUT_MS } from "../calls/backoff.ts";
import { ClientError } from "../errors.ts";
import type { Clock } from "../ports.ts";
import type { ReadOptions } from "../reads/snapshot.ts";
import { timedOutAfter } from "../calls/error-texts.ts";
import { EXTENSION, extensionOf, type TimeoutExtension } from "../calls/timeout-extension.ts";

/** The default times of a beginning and of a commit together. */
const WRITE_TIMEOUT_MS = 60_000;

export class Deadline {
  /** Why the last attempt has failed. */
  lastFailure: ClientError | undefined;
  readonly #clock: Clock;
  readonly #startMs: number;
  readonly #timeoutMs: number | undefined;
  readonly #extension: TimeoutExtension | undefined;

  constructor(clock: Clock, options: ReadOptions) {
    this.#clock = clock;
    this.#startMs = clock.nowMs();
    this.#timeoutMs = options.timeoutMs ?? undefined;
    this.#extension = extensionOf(options);
  }

  elapsedMs(): number {
    return this.#clock.nowMs() - this.#startMs;
  }

  leftMs(): number {
    const endMs = this.#startMs + (this.#timeoutMs ?? WRITE_TIMEOUT_MS);
    return Math.max(endMs, this.#extension?.untilMs ?? endMs) - this.#clock.nowMs();
  }

  /** The options of the next step. Throws `timeout` if no time is left. */
  limit<Options extends ReadOptions>(options: Options): Options {
    const leftMs = this.leftMs();
    // Any step's own default still ends in time.
    if (this.#timeoutMs === undefined && leftMs >= WRITE_TIMEOUT_MS - TIMEOUT_MS) {
      // A copy would lose inherited options.
      const isPlain = Object.getPrototypeOf(options) === Object.prototype;
      return isPlain ? { ...options, [EXTENSION]: this.#extension } : options;
    }
    if (leftMs <= 0) {
      const why = this.lastFailure === undefined ? "" : `: ${this.lastFailure.message}`;
      throw new ClientError("timeout", timedOutAfter(this.elapsedMs()) + why);
    }
    return { ...options, timeoutMs: leftMs, [EXTENSION]: this.#extension };
  }
}
