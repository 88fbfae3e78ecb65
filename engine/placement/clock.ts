/** Keeps the oracle near the leader's wall clock, and reports when it is not. */
import { withoutProblems, withProblem } from "../base/problems.ts";
import { followStep, leadMs, type Oracle } from "./oracle.ts";
import type { Turn } from "./turn.ts";

const OFF_CLOCK = "timestamps differ from the clock";
/** A new leader may be ahead by a window. A greater difference than that and this is reported. */
const MARGIN_MS = 2000;
const GRACE_MS = 3000;

export function followClock(turn: Turn, before: Oracle): Oracle {
  const { draft, now } = turn;
  const oracle = followStep(before, now);
  const toleranceMs = draft.config.windowMs + MARGIN_MS;
  if (oracle.physical - before.physical > toleranceMs) {
    const fields = { seconds: Math.round((oracle.physical - before.physical) / 1000) };
    const message = "timestamps were behind the clock, and have caught up";
    turn.effects.push({ type: "log", level: "warn", message, fields });
  }
  const lead = leadMs(oracle, now);
  if (Math.abs(lead) > toleranceMs) {
    const problem = { message: OFF_CLOCK, subject: "PD", cause: causeOf(lead), graceMs: GRACE_MS };
    draft.problems = withProblem(draft.problems, problem, turn);
  } else if (draft.problems.length > 0) {
    draft.problems = withoutProblems(draft.problems, ({ message }) => message === OFF_CLOCK);
  }
  return oracle;
}

function causeOf(lead: number): string {
  const seconds = Math.round(Math.abs(lead) / 1000);
  const advice =
    "Times given to --at, --from and AS OF are off by as much. Check the leader's clock";
  return lead > 0
    ? `they are ${seconds} s ahead, and run at half speed until it has caught up. ${advice}`
    : `they are ${seconds} s behind, and follow if the clock stays ahead. ${advice}`;
}
