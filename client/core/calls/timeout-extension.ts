/**
 * Extends the default timeout of a call that waits for a lock, so that it outlasts the lock of a
 * dead client. That lock lives as long as the default timeout, or longer. A shorter time to live
 * would instead cost a client that only pauses its transaction.
 */
import type { Signal } from "../ports.ts";

/** Heartbeats that come later than this do not extend a wait: the holder is alive. */
const WINDOW_MS = 20_000;
/** For the rest of the call, and for others that have waited for the same lock. */
const MARGIN_MS = 10_000;
/** The greatest time to live that TiKV's clients choose by themselves. */
const MAX_LIFE_MS = 120_000;
/** However many holders die, one after another. */
const MAX_WAIT_MS = 300_000;
/** A reply tells a lock's remaining life up to this much too late. */
const DELAY_MS = 500;

/** All steps and concurrent requests of one call share it. */
export class TimeoutExtension {
  /** The call does not time out before this. */
  untilMs: number = -Infinity;
  #firstMs: number | undefined;
  #windowEndsMs = 0;
  #holder: bigint | undefined;
  #expiresMs = Infinity;

  /** The call is about to wait for a lock of transaction `holder`, which has `lifeMs` left. */
  noteLock(nowMs: number, holder: bigint, lifeMs: number): void {
    const followsDeadHolder = holder !== this.#holder && nowMs >= this.#expiresMs - DELAY_MS;
    if (this.#firstMs === undefined || followsDeadHolder) this.#windowEndsMs = nowMs + WINDOW_MS;
    this.#firstMs ??= nowMs;
    this.#holder = holder;
    this.#expiresMs = nowMs + lifeMs;
    if (nowMs > this.#windowEndsMs || lifeMs > MAX_LIFE_MS) return;
    const wantedMs = Math.min(this.#expiresMs + MARGIN_MS, this.#firstMs + MAX_WAIT_MS);
    this.untilMs = Math.max(this.untilMs, wantedMs);
  }
}

/** The key under which a step of a call gets the call's extension. Users cannot name it. */
export const EXTENSION: unique symbol = Symbol("extension");

export interface Timed {
  readonly timeoutMs?: number | undefined;
  readonly signal?: Signal | undefined;
  readonly [EXTENSION]?: TimeoutExtension | undefined;
}

/** Undefined if the user has given a timeout, which is exact. */
export const extensionOf = (options: Timed): TimeoutExtension | undefined =>
  options[EXTENSION] ??
  (typeof options.timeoutMs === "number" ? undefined : new TimeoutExtension());
