/**
 * What a run of a deployment has measured, as plain data. Times count from the end of the setup.
 */
import type { TimeBound } from "../../cluster/deployment.ts";
import { type PerRun, perRun } from "../../kernel/run-state.ts";

export interface Period {
  readonly fromMs: number;
  readonly lastsMs: number;
  /** Set if the period had not ended when the measurement did, so it lasts at least `lastsMs`. */
  readonly isOpen?: true;
  /** Set if the period cannot end without a recovery by the operator. */
  readonly isForGood?: true;
  /** What was affected, as in `region 7`. */
  readonly subject: string;
  /** The faults and steps that were in effect. */
  readonly cause: string;
}

export interface StepOutcome {
  readonly text: string;
  readonly fromMs: number;
  /** Undefined while the step is unfinished. */
  readonly lastsMs: number | undefined;
  readonly state: "done" | "refused" | "unfinished";
  /** Why the step is refused or unfinished, or else the warnings of its check. */
  readonly detail: string;
}

/** A stretch of time. */
export type Stretch = Pick<Period, "fromMs" | "lastsMs">;

export const PHASES = ["before", "during", "after"] as const;
/** Before the first fault or step, while one is in effect, and after the last. */
export type Phase = (typeof PHASES)[number];

export const CALL_KINDS = ["read", "commit"] as const;
export type CallKind = (typeof CALL_KINDS)[number];

/** What the clients of one zone have seen. */
export interface ClientFigures {
  /** Undefined in a cluster without zones. */
  readonly zone: string | undefined;
  readonly writesUnavailable: Period | undefined;
  readonly readsUnavailable: Period | undefined;
  /** A phase is missing if no call that began in it has succeeded. */
  readonly medianMs: Readonly<Record<CallKind, Partial<Record<Phase, number>>>>;
  /** When some call waited far longer than its round trips take. */
  readonly outages: Readonly<Record<CallKind, readonly Stretch[]>>;
}

/** Whether the cluster would survive one more loss. */
export interface Verdict {
  /** As `rutile ctl health` prints it. */
  readonly text: string;
  /** By `node` or by a label such as `zone`. */
  readonly survives: Readonly<Record<string, boolean>>;
}

/**
 * `writesUnavailable` and `readsUnavailable` are those of the worst zone. `redundancyReduced`
 * is the sum of all periods in which a region lacked a voter, and has the cause of the first.
 */
export interface Downtime extends Readonly<Record<TimeBound, Period | undefined>> {
  /** When the setup ended, in the time of the run's schedule. */
  readonly startMs: number;
  readonly clients: readonly ClientFigures[];
  /** `end` is missing if the run has failed earlier. */
  readonly verdicts: { readonly start: Verdict; readonly end?: Verdict };
  /** The quiet time that was not simulated. */
  readonly skipped: readonly Stretch[];
  /** As `redundancyReduced`, for the members of the placement driver. */
  readonly placementReduced: Period | undefined;
  /** The groups that one event has left without a quorum are one entry. */
  readonly lostQuorums: readonly Period[];
  readonly steps: readonly StepOutcome[];
}

/** Set when the run ends. */
export const measured: PerRun<{ downtime?: Downtime }> = perRun(() => ({}));

export const FIGURE_NAMES: Readonly<Record<TimeBound | "placementReduced", string>> = {
  writesUnavailable: "writes unavailable",
  readsUnavailable: "reads unavailable",
  redundancyReduced: "redundancy reduced",
  placementReduced: "PD's redundancy reduced",
};

export const lengthMs = (period: Period | undefined): number =>
  period?.isForGood ? Infinity : (period?.lastsMs ?? 0);

/** `0.04s`, `2.9s`, `30m12s`. */
export function timeText(ms: number): string {
  if (ms < 120_000) return `${Number((ms / 1000).toFixed(ms < 1000 ? 2 : 1))}s`;
  const seconds = Math.round(ms / 1000);
  return `${Math.floor(seconds / 60)}m${seconds % 60 === 0 ? "" : `${seconds % 60}s`}`;
}

/** `0.8ms`, `24ms`, `3.1s`. */
export function latencyText(ms: number | undefined): string {
  if (ms === undefined) return "-";
  return ms >= 1000 ? timeText(ms) : `${Number(ms.toFixed(ms < 10 ? 1 : 0))}ms`;
}

export const lengthText = (period: Period | undefined): string =>
  period?.isForGood
    ? "for good"
    : `${period?.isOpen ? "at least " : ""}${timeText(period?.lastsMs ?? 0)}`;

export const periodText = ({ fromMs, subject, cause }: Period): string =>
  `from ${timeText(fromMs)}, ${subject}; cause: ${cause}`;
