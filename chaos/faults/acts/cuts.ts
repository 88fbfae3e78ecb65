/**
 * A cut fails a call and its repeats before they reach a store, until the client has given up.
 * `repeats.ts` has the answers that each client gets.
 *
 * The cut of a transaction's write covers all of that transaction. The client can then neither roll
 * back half of a commit nor keep its locks alive, and the program's retry passes, because it is
 * another transaction. Any other cut ends with its call, because a retry looks like that call.
 */
import { assert } from "../../../engine/base/assert.ts";
import type { Outcome } from "../../relay/exchange.ts";
import type { FaultTime } from "../fault-time.ts";
import { contextOf, isAwaited, type Target } from "../traffic/targets.ts";
import { type Attempts, outagePolicy, type Policy } from "./repeats.ts";

export interface CutOptions {
  readonly matches: (target: Target) => boolean;
  /** Whether it covers a whole transaction. */
  readonly isWhole: boolean;
  /** Without it, each call gets the answers of an outage. */
  readonly policy: Policy | undefined;
  /** Called with true at the first failure, and with false if the client outlasts the cut. */
  readonly onSeen: (isSeen: boolean) => void;
}

/** No client pauses longer between two attempts. */
const IDLE_MS = 12_000;
/** A client that repeats a call for longer than this gets its answer. client-go takes 82 s. */
const LONGEST_MS = 120_000;
/** Clients pause for about this long before the next attempt, which is time of the fault. */
const PAUSE_MS = 2000;

export class Cut {
  /** The number of attempts that have failed. */
  failures = 0;
  readonly #options: CutOptions;
  readonly #time: FaultTime;
  readonly #firstMs: number;
  #lastMs: number;
  #isOver = false;
  /** By identity, the calls that their client still repeats. */
  readonly #calls = new Map<string, Attempts>();

  constructor(options: CutOptions, time: FaultTime) {
    this.#options = options;
    this.#time = time;
    this.#firstMs = this.#lastMs = time.elapsedMs;
  }

  get isOver(): boolean {
    return this.#isOver || this.#time.elapsedMs - this.#lastMs > IDLE_MS;
  }

  /** Undefined if the request is to pass. */
  refuse(target: Target): Outcome | undefined {
    const { matches, isWhole, policy, onSeen } = this.#options;
    if (this.#isOver || !matches(target)) return undefined;
    const nowMs = this.#time.elapsedMs;
    if (nowMs - this.#firstMs > LONGEST_MS) {
      if (isAwaited(target) && this.#calls.has(target.identity)) onSeen(false);
      this.#isOver = true;
      return undefined;
    }
    const attempts = this.#calls.get(target.identity) ?? firstAttempt(nowMs);
    const step = (policy ?? outagePolicy(target))(target, attempts, nowMs);
    if (step.type === "new call" && !isWhole) return undefined;
    if (this.failures === 0) onSeen(true);
    const { outcome, isLast } = step.type === "fail" ? step : this.#restart(target, nowMs);
    this.#count(target, attempts, nowMs);
    if (isLast) this.#giveUp(target);
    else if (isAwaited(target))
      this.#time.extend(Math.min(PAUSE_MS, 50 + nowMs - attempts.firstMs));
    return outcome;
  }

  /** A new call in a transaction that is cut off fails like the first. */
  #restart(target: Target, nowMs: number): { outcome: Outcome; isLast: boolean } {
    const step = outagePolicy(target)(target, firstAttempt(nowMs), nowMs);
    assert(step.type === "fail", "the first attempt of a call fails");
    return step;
  }

  #count(target: Target, attempts: Attempts, nowMs: number): void {
    attempts.count += 1;
    attempts.longestPauseMs = Math.max(attempts.longestPauseMs, nowMs - attempts.lastMs);
    attempts.lastMs = this.#lastMs = nowMs;
    if (contextOf(target)?.isRetryRequest !== true) attempts.unmarkedMs = nowMs;
    this.#calls.set(target.identity, attempts);
    this.failures += 1;
  }

  #giveUp(target: Target): void {
    this.#calls.delete(target.identity);
    // `rutile/client` rolls back nothing that may have committed, and `outcome()` needs the store.
    const isDecided = target.commits && target.exchange.client === "rutile";
    this.#isOver = !this.#options.isWhole || (isDecided && this.#calls.size === 0);
  }
}

/** The cuts of a run. */
export class Cuts {
  #all: Cut[] = [];

  add(cut: Cut): Cut {
    this.#all.push(cut);
    return cut;
  }

  /** Undefined if no cut fails the request. */
  refuse(target: Target): Outcome | undefined {
    if (this.#all.length === 0) return undefined;
    this.#all = this.#all.filter(({ isOver }) => !isOver);
    for (const cut of this.#all) {
      const outcome = cut.refuse(target);
      if (outcome !== undefined) return outcome;
    }
    return undefined;
  }

  clear(): void {
    this.#all = [];
  }
}

const firstAttempt = (nowMs: number): Attempts => ({
  count: 0,
  firstMs: nowMs,
  lastMs: nowMs,
  longestPauseMs: 0,
  unmarkedMs: nowMs,
});
