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
import { traceOf } from "../traffic/own-calls.ts";
import { isAwaited, type Target } from "../traffic/targets.ts";
import type { Transaction } from "../traffic/transactions.ts";
import { type Attempts, outagePolicy, type Policy } from "./repeats.ts";

export interface CutOptions {
  /** A whole transaction, or the requests that pass a test. */
  readonly scope: Transaction | ((target: Target) => boolean);
  /** Whether the first attempt is still to arrive at the store. */
  readonly isLate?: boolean;
  /** Without it, each call gets the answers of an outage. */
  readonly policy: Policy | undefined;
  /** Called with true at the first failure, and with false if the client outlasts the cut. */
  readonly onSeen: (isSeen: boolean) => void;
}

/** No client pauses longer between two attempts. */
const IDLE_MS = 12_000;
/** A client that repeats a call for longer than this gets its answer. client-go takes 82 s. */
const LONGEST_MS = 120_000;
/** After its client has given up, a transaction stays cut off while the client cleans up. */
const CLEAN_UP_MS = 10_000;
/** A late commit gets this long to arrive before its own client can roll it back. */
const LATE_MS = 1000;
/** Clients pause for up to this long before the next attempt, which is time of the fault. */
const PAUSE_MS = 2000;

export class Cut {
  /** The number of attempts that have failed. */
  failures = 0;
  readonly scope: CutOptions["scope"];
  readonly #options: CutOptions;
  readonly #time: FaultTime;
  #lastMs: number;
  #endMs: number;
  /** By identity, the calls that their client still repeats. */
  readonly #calls = new Map<string, Attempts>();

  constructor(options: CutOptions, time: FaultTime) {
    this.scope = options.scope;
    this.#options = options;
    this.#time = time;
    this.#lastMs = time.elapsedMs;
    this.#endMs = this.#lastMs + LONGEST_MS;
  }

  isIdle(nowMs: number): boolean {
    return nowMs - this.#lastMs > IDLE_MS || (nowMs >= this.#endMs && this.#calls.size === 0);
  }

  /** For a request in its scope. Undefined if the request is to pass. */
  refuse(target: Target): Outcome | undefined {
    const { policy = outagePolicy(target), onSeen } = this.#options;
    const nowMs = this.#time.elapsedMs;
    if (nowMs >= this.#endMs) {
      if (this.#calls.delete(target.identity) && isAwaited(target)) onSeen(false);
      return undefined;
    }
    let attempts = this.#calls.get(target.identity) ?? firstAttempt(target, nowMs);
    let step = policy(target, attempts, nowMs);
    if (step.type === "new call") {
      // If a client tells the repeats of two equal calls apart, its first call fails on.
      const marksRepeats = target.exchange.client === "go" || attempts.trace !== undefined;
      if (!this.#isWhole && !marksRepeats) this.#giveUp(target, nowMs);
      if (!this.#isWhole) return undefined;
      attempts = firstAttempt(target, nowMs);
      step = policy(target, attempts, nowMs);
    }
    assert(step.type === "fail", "the first attempt of a call fails");
    if (this.failures === 0) onSeen(true);
    this.#count(target, attempts, nowMs);
    if (step.isLast) this.#giveUp(target, nowMs);
    // The pauses of a client double, so the next is about as long as all before it.
    else if (isAwaited(target))
      this.#time.extend(Math.min(PAUSE_MS, 50 + nowMs - attempts.firstMs));
    return step.outcome;
  }

  get #isWhole(): boolean {
    return typeof this.scope !== "function";
  }

  #count(target: Target, attempts: Attempts, nowMs: number): void {
    attempts.count += 1;
    attempts.longestPauseMs = Math.max(attempts.longestPauseMs, nowMs - attempts.lastMs);
    attempts.lastMs = this.#lastMs = nowMs;
    this.#calls.set(target.identity, attempts);
    this.failures += 1;
  }

  #giveUp(target: Target, nowMs: number): void {
    this.#calls.delete(target.identity);
    if (!isAwaited(target)) return;
    this.#endMs = Math.min(this.#endMs, nowMs + this.#remainingMs(target));
  }

  /** For how long the cut lasts after the client has given this call up. */
  #remainingMs({ commits, exchange }: Target): number {
    if (!this.#isWhole) return 0;
    if (!commits || exchange.client !== "rutile" || this.#calls.size > 0) return CLEAN_UP_MS;
    // `rutile/client` now settles the commit, which `outcome()` waits for.
    return this.#options.isLate === true ? LATE_MS : 0;
  }
}

/** The cuts of a run. */
export class Cuts {
  readonly #ofTransactions = new WeakMap<Transaction, Cut>();
  readonly #ofCalls = new Map<Cut, (target: Target) => boolean>();

  add(cut: Cut): Cut {
    const { scope } = cut;
    if (typeof scope === "function") this.#ofCalls.set(cut, scope);
    else this.#ofTransactions.set(scope, cut);
    return cut;
  }

  /** Undefined if no cut fails the request. */
  refuse(target: Target, nowMs: number): Outcome | undefined {
    for (const [cut, matches] of this.#ofCalls) {
      if (cut.isIdle(nowMs)) this.#ofCalls.delete(cut);
      const outcome = this.#ofCalls.has(cut) && matches(target) ? cut.refuse(target) : undefined;
      if (outcome !== undefined) return outcome;
    }
    return target.txn && this.#ofTransactions.get(target.txn)?.refuse(target);
  }
}

const firstAttempt = ({ exchange }: Target, nowMs: number): Attempts => ({
  trace: traceOf(exchange),
  count: 0,
  firstMs: nowMs,
  lastMs: nowMs,
  longestPauseMs: 0,
});
