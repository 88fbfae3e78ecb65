/** Makes the oracle follow the members' clocks, and reports the clocks that are wrong. */
import type { Term } from "../base/ids.ts";
import { withoutProblems, withProblem } from "../base/problems.ts";
import type { Now } from "../base/time.ts";
import type { Command } from "./catalog/command.ts";
import { findMember } from "./discovery.ts";
import { makeReady, withOracle } from "./leadership.ts";
import {
  agreedNow,
  firstNow,
  knowsClocks,
  slowestClock,
  unconfirmedUntilMs,
  wallAt,
} from "./member-clocks.ts";
import { leadMs, type Oracle, withEstimate } from "./oracle/oracle.ts";
import {
  follow,
  followExactly,
  heldMs,
  holdUntil,
  type TimeEstimate,
  withoutLag,
} from "./oracle/time-estimate.ts";
import type { PlacementState } from "./state.ts";
import type { Turn } from "./turn.ts";

const OFF_CLOCK = "timestamps differ from the clock";
const OFF_MEMBERS = "a member's clock differs from the others";
const TOLERANCE_MS = 5000;
const GRACE_MS = 3000;
/** A member that has been silent for longer is not reported. */
const FRESH_MS = 2000;

export const oracleAt = (state: PlacementState, oracle: Oracle, now: Now): Oracle =>
  withEstimate(oracle, estimateAt(state, oracle, now));

/** The source of every estimate after a leader's first. */
function estimateAt(
  state: PlacementState,
  { allocator, estimate }: Oracle,
  now: Now,
): TimeEstimate {
  if (state.config.allowsFakeClock === true) return followExactly(estimate, now);
  const agreed = agreedNow(state, now);
  let followed = follow(estimate, allocator.physical, agreed);
  if (followed.offsetMs < 0 && !state.catalog.stores.some(({ hasExpiry }) => hasExpiry))
    followed = withoutLag(followed);
  if (agreed.wallMs === now.wallMs) return followed;
  return holdUntil(followed, unconfirmedUntilMs(state, now));
}

/** A new leader begins once it has applied an entry of its term, and knows the time. */
export function beginIfReady({ draft, now, effects }: Turn, appliedTerm: Term): void {
  const { leadership, catalog, config } = draft;
  if (leadership?.ready !== false || leadership.term !== appliedTerm || !knowsClocks(draft)) return;
  const isAssumed = catalog.windowLengthMs === 0 && config.hasFixedWindow === true;
  const stored = isAssumed ? { ...catalog, windowLengthMs: config.windowMs } : catalog;
  draft.leadership = makeReady(leadership, stored, firstNow(draft, now), config.windowMs);
  const waitMs = heldMs(draft.leadership.oracle.estimate);
  if (waitMs <= GRACE_MS) return;
  const message = "timestamps wait until the window of the last leader has passed";
  effects.push({ type: "log", level: "warn", message, fields: { seconds: secondsOf(waitMs) } });
}

/** The command that saves a window. */
export function windowCommand(
  { draft, now }: Turn,
  { offsetMs, doubtMs, followed }: TimeEstimate,
  end: number,
  lengthMs: number,
): Command {
  const slowClock = slowestClock(draft, now, followed.wallMs + doubtMs);
  return {
    type: "save_window",
    end,
    offsetMs: Math.ceil(offsetMs - doubtMs) || 0,
    known: { lengthMs, doubtMs: Math.floor(doubtMs), ...(slowClock && { slowClock }) },
  };
}

/** Precedes every use of the oracle in a step. */
export function followClock(turn: Turn): void {
  const { draft, now, effects } = turn;
  beginIfReady(turn, draft.applied.term);
  const { leadership } = draft;
  if (leadership?.ready !== true) return;
  const before = leadership.oracle;
  const oracle = oracleAt(draft, before, now);
  draft.leadership = withOracle(leadership, oracle);
  const elapsedMs = now.monotonicMs - before.estimate.followed.monotonicMs;
  const stepMs = oracle.allocator.physical - before.allocator.physical - elapsedMs;
  if (stepMs <= TOLERANCE_MS) return;
  const message = "timestamps have followed a step of the clock, or a suspension";
  effects.push({ type: "log", level: "warn", message, fields: { seconds: secondsOf(stepMs) } });
}

/** The usual case: the oracle and all members are too close to this clock to be reported. */
function clocksAgree({ discovery }: PlacementState, oracle: Oracle, now: Now): boolean {
  if (oracle.estimate.offsetMs !== 0 || leadMs(oracle) > TOLERANCE_MS) return false;
  for (const clock of discovery.clocks?.heard.values() ?? [])
    if (Math.abs(wallAt(clock, now) - now.wallMs) > TOLERANCE_MS / 2) return false;
  return true;
}

export function reportClocks(turn: Turn): void {
  const { draft, now } = turn;
  if (draft.leadership?.ready !== true) return;
  const { oracle } = draft.leadership;
  if (draft.problems.length === 0 && clocksAgree(draft, oracle, now)) return;
  const { offsetMs, doubtMs } = oracle.estimate;
  const found = new Set<string>();
  const report = (message: string, subject: string, cause: string): void => {
    found.add(subject);
    const problem = { message, subject, cause, graceMs: GRACE_MS };
    draft.problems = withProblem(draft.problems, problem, turn);
  };
  // If two clocks disagree, the one that timestamps are closer to counts as right.
  const slowMs = offsetMs > doubtMs / 2 ? doubtMs : 0;
  const aheadMs = leadMs(oracle) - slowMs - heldMs(oracle.estimate);
  if (offsetMs < -TOLERANCE_MS) {
    const cause = `they are ${secondsOf(-offsetMs)} s behind, because they followed a slow clock while no third member ran. Values expire on time, but expiresAtMs and times given to --at, --from and AS OF are off by as much. To catch up, run rutile ctl reset-ts with the present time and --allow-early-expiry`;
    report(OFF_CLOCK, "PD", cause);
  } else if (aheadMs > TOLERANCE_MS) {
    const cause = `they are ${secondsOf(aheadMs)} s ahead, because the clock was set back or they were moved. Values expire on time, but expiresAtMs and times given to --at, --from and AS OF are off by as much`;
    report(OFF_CLOCK, "PD", cause);
  }
  const agreedMs = agreedNow(draft, now).wallMs + slowMs;
  for (const [id, clock] of [
    [draft.config.id, now] as const,
    ...(draft.discovery.clocks?.heard ?? []),
  ]) {
    const offMs = wallAt(clock, now) - agreedMs;
    if (Math.abs(offMs) <= TOLERANCE_MS || now.monotonicMs - clock.monotonicMs > FRESH_MS) continue;
    const cause = `it is ${secondsOf(Math.abs(offMs))} s ${offMs > 0 ? "ahead" : "behind"}. Set it right`;
    report(OFF_MEMBERS, `member ${findMember(draft, id)?.name ?? id}`, cause);
  }
  draft.problems = withoutProblems(
    draft.problems,
    ({ message, subject }) =>
      (message === OFF_CLOCK || message === OFF_MEMBERS) && !found.has(subject),
  );
}

const secondsOf = (ms: number): number => Math.round(ms / 1000);
