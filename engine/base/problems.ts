/**
 * What currently keeps a node from making progress. A problem is noted whenever it is observed,
 * logged at most once a minute, and forgotten when it has not been observed for a while.
 */
import type { LogEffect } from "./log.ts";
import type { Now } from "./time.ts";

export interface Problem {
  /** A constant sentence. */
  readonly message: string;
  /** What the problem is about, such as `region 7`. */
  readonly subject: string;
  /** Why, and what to do if the node cannot repair it. */
  readonly cause: string;
  /**
   * How long the problem may last in normal operation. Until then it is neither logged nor listed.
   */
  readonly graceMs: number;
}

export interface Observed extends Problem {
  /** This time is on the monotonic clock. */
  readonly firstMs: number;
  readonly lastMs: number;
  readonly loggedMs: number | undefined;
}

export type Problems = readonly Observed[];

export const NO_PROBLEMS: Problems = [];

/** No node logs this unless a data directory was restored, cloned or edited. */
export const INCONSISTENT = "state is inconsistent with another node's";

/** A store's leaders get no response from the subject, another store. PD marks that store. */
export const SILENT_STORE = "a store does not answer Raft messages";

/** A store notes it about a region, and about at most `MAX_SUBJECTS` of them. */
export const NO_LEADER = "a replica has no leader";

/** PD notes both about a region. It does not notice when their cause ends. */
export const OPERATOR_TIMED_OUT = "an operator timed out";
export const NO_OPERATOR = "no operator can be made";

/** Subjects that are kept for one message. */
export const MAX_SUBJECTS = 4;
const LOG_EVERY_MS = 60_000;
/** How long a problem is kept after its last observation. */
const KEPT_MS = 60_000;

interface Logging {
  readonly now: Now;
  readonly effects: { push(effect: LogEffect): unknown };
}

export const inconsistency = (subject: string, cause: string): Problem => ({
  message: INCONSISTENT,
  subject,
  cause,
  graceMs: 0,
});

/** Adds an observation, and logs the problem if that is due. */
export function withProblem(
  known: Problems,
  problem: Problem,
  { now, effects }: Logging,
): Problems {
  const nowMs = now.monotonicMs;
  const { message, subject, cause, graceMs } = problem;
  const current = known.filter(({ lastMs }) => nowMs - lastMs < KEPT_MS);
  const alike = current.filter((other) => other.message === message);
  const before = alike.find((other) => other.subject === subject);
  if (before === undefined && alike.length >= MAX_SUBJECTS) return known;
  const firstMs = before?.firstMs ?? nowMs;
  let loggedMs = before?.loggedMs;
  if (nowMs - firstMs >= graceMs && nowMs - (loggedMs ?? -Infinity) >= LOG_EVERY_MS) {
    loggedMs = nowMs;
    // At the first observation it is not known how long the problem has lasted.
    const seconds = Math.floor((nowMs - firstMs) / 1000);
    const fields = seconds === 0 ? { subject, cause } : { subject, cause, seconds };
    effects.push({
      type: "log",
      level: message === INCONSISTENT ? "error" : "warn",
      message,
      fields,
    });
  }
  const observed = { message, subject, cause, graceMs, firstMs, lastMs: nowMs, loggedMs };
  return [...current.filter((other) => other !== before), observed];
}

/** One line for each problem that has been logged and was observed recently. */
export const describeProblems = (known: Problems, now: Now): readonly string[] =>
  known
    .filter(({ loggedMs, lastMs }) => loggedMs !== undefined && now.monotonicMs - lastMs < KEPT_MS)
    .map(({ message, subject, cause }) => `${message}: ${subject}: ${cause}`);

/** Forgets the problems that are known to be over. */
export const withoutProblems = (
  known: Problems,
  isOver: (problem: Observed) => boolean,
): Problems => (known.some(isOver) ? known.filter((problem) => !isOver(problem)) : known);
