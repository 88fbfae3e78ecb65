/** Makes the oracle follow the members' clocks, and reports the clocks that are wrong. */
import { withoutProblems, withProblem } from "../base/problems.ts";
import type { Now } from "../base/time.ts";
import { findMember } from "./discovery.ts";
import { withOracle } from "./leadership.ts";
import { agreedNow, unconfirmedUntilMs, wallAt } from "./member-clocks.ts";
import { follow, followExactly, holdUntil, leadMs, type Oracle } from "./oracle.ts";
import type { PlacementState } from "./state.ts";
import type { Turn } from "./turn.ts";

const OFF_CLOCK = "timestamps differ from the clock";
const OFF_MEMBERS = "a member's clock differs from the others";
const TOLERANCE_MS = 5000;
const GRACE_MS = 3000;
/** A member that has been silent for longer is not reported. */
const FRESH_MS = 2000;

export function oracleAt(state: PlacementState, oracle: Oracle, now: Now): Oracle {
  if (state.config.allowsFakeClock === true) return followExactly(oracle, now);
  const agreed = agreedNow(state, now);
  const followed = follow(oracle, agreed);
  return agreed === now ? followed : holdUntil(followed, unconfirmedUntilMs(state, now));
}

/** Precedes every use of the oracle in a step. */
export function followClock({ draft, now, effects }: Turn): void {
  const { leadership } = draft;
  if (leadership?.ready !== true) return;
  const before = leadership.oracle;
  const oracle = oracleAt(draft, before, now);
  draft.leadership = withOracle(leadership, oracle);
  const elapsedMs = now.monotonicMs - before.followed.monotonicMs;
  const stepMs = oracle.physical - before.physical - elapsedMs;
  if (stepMs <= TOLERANCE_MS) return;
  const message = "timestamps have followed a step of the clock, or a suspension";
  effects.push({ type: "log", level: "warn", message, fields: { seconds: secondsOf(stepMs) } });
}

export function reportClocks(turn: Turn): void {
  const { draft, now } = turn;
  if (draft.leadership?.ready !== true) return;
  const { oracle } = draft.leadership;
  const found = new Set<string>();
  const report = (message: string, subject: string, cause: string): void => {
    found.add(subject);
    const problem = { message, subject, cause, graceMs: GRACE_MS };
    draft.problems = withProblem(draft.problems, problem, turn);
  };
  if (leadMs(oracle) > TOLERANCE_MS) {
    const cause = `they are ${secondsOf(leadMs(oracle))} s ahead, because the clock was set back or they were moved. Values expire on time, but expiresAtMs and times given to --at, --from and AS OF are off by as much`;
    report(OFF_CLOCK, "PD", cause);
  }
  const agreedMs = agreedNow(draft, now).wallMs;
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
