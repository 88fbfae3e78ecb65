/** Tells `ctl health` and the dashboard whether the leader's GC fails or falls behind. */
import { physicalOf } from "../../engine/base/timestamp.ts";
import type { GcScope, Round } from "../../client/core/gc/collector.ts";
import { ClientError } from "../../client/core/errors.ts";
import type { Findings } from "../../engine/placement/admin/dashboard-types.ts";

/** An election can delay a round this long, which is no problem even with a shorter interval. */
const MIN_DELAY_MS = 30_000;
const MAX_SCOPES = 4;
const MAX_CAUSE_LENGTH = 512;

const DAMAGED_LOCK =
  "if a raw client has written this key in the column family lock, delete it; otherwise run rutile ctl verify";

export const remedyFor = ({ message }: ClientError): string | undefined =>
  message.includes("damaged record") ? DAMAGED_LOCK : undefined;

/**
 * What one check of the GC worker has found. A check runs the rounds of all scopes that are due.
 */
interface Check {
  readonly startMs: number;
  /** Both maps hold a message for each keyspace. */
  readonly failed: Map<number | undefined, string>;
  readonly held: Map<number | undefined, string>;
}

export class GcHealth {
  readonly #intervalMs: number;
  readonly #allowedMs: number;
  readonly #nowMs: () => number;
  #running: Check | undefined;
  #last: Check | undefined;
  #lastTookMs = 0;

  constructor(intervalMs: number, nowMs: () => number) {
    this.#intervalMs = intervalMs;
    this.#allowedMs = Math.max(intervalMs, MIN_DELAY_MS);
    this.#nowMs = nowMs;
  }

  startCheck(): void {
    this.#running = { startMs: this.#nowMs(), failed: new Map(), held: new Map() };
  }

  endCheck(): void {
    this.#lastTookMs = this.#runningMs();
    [this.#last, this.#running] = [this.#running, undefined];
  }

  record(result: Round | ClientError, { keyspace, limit }: GcScope): void {
    const subject = keyspace === undefined ? "GC" : `GC of keyspace ${keyspace}`;
    if (result instanceof ClientError) {
      const remedy = remedyFor(result);
      const text = `${subject} fails: ${result.message.slice(0, MAX_CAUSE_LENGTH)}`;
      this.#running?.failed.set(keyspace, remedy === undefined ? text : `${text}; ${remedy}`);
      return;
    }
    const { points, target, oldest } = result;
    const behindMs = physicalOf(target) - physicalOf(points.garbage);
    // With a limit, a client's own GC decides how long versions are kept.
    if (limit !== undefined || behindMs <= this.#allowedMs) return;
    const cause =
      oldest !== undefined && oldest <= points.garbage + 1n
        ? `transaction ${oldest} still has locks`
        : "a barrier holds the safe point, as a backup or a watch does";
    this.#running?.held.set(keyspace, `${subject} is ${timeText(behindMs)} behind: ${cause}`);
  }

  /** Barriers and transactions are meant to hold GC back, so they cause only warnings. */
  findings(): Findings {
    const problems = this.#messages("failed");
    const tookMs = Math.max(this.#lastTookMs, this.#runningMs());
    if (problems.length === 0 && tookMs > this.#allowedMs) {
      const interval = `gc.run-interval is ${timeText(this.#intervalMs)}`;
      problems.push(`GC falls behind: a round has taken ${timeText(tookMs)}, and ${interval}`);
    }
    return { problems, warnings: this.#messages("held") };
  }

  #runningMs(): number {
    return this.#running === undefined ? 0 : this.#nowMs() - this.#running.startMs;
  }

  #messages(kind: "failed" | "held"): string[] {
    const all = new Map([...(this.#last?.[kind] ?? []), ...(this.#running?.[kind] ?? [])]);
    return [...all.values()].slice(0, MAX_SCOPES);
  }
}

const timeText = (ms: number): string =>
  ms < 120_000 ? `${Math.ceil(ms / 1000)} s` : `${Math.ceil(ms / 60_000)} min`;
