/**
 * A store serves no transaction while the oracle is below its commits, or below timestamps that it
 * has issued before. PD then runs on an older copy of its data, and reads would miss commits. It
 * moves its oracle when it gets these times, with the registration or a heartbeat.
 */
import { withoutProblems } from "../../base/problems.ts";
import { composeTimestamp } from "../../base/timestamp.ts";
import { noteProblem } from "../../region/turn.ts";
import type { Uses } from "../context.ts";
import { noteTimes } from "../pd/directory-marks.ts";
import { heartbeatWithin } from "../pd/heartbeat-timer.ts";
import type { KnownTimes } from "../pd/state.ts";
import type { TimestampsTurn } from "./turn.ts";

export const ORACLE_BEHIND = "the store waits until PD's timestamps are above its commits";
export const COMMITS_AHEAD = "the store has commits that are ahead of PD's timestamps";

/** Responses can overtake each other. */
const REORDERED_MS = 1000;

const neededMs = ({ commitsEndMs, issuedMs }: KnownTimes): number =>
  Math.max(commitsEndMs, issuedMs - REORDERED_MS);

export function isOracleBehind({
  timestamps,
  pd,
}: Pick<Uses<TimestampsTurn>, "timestamps" | "pd">): boolean {
  const { sample } = timestamps.oracle;
  return sample !== undefined && sample.ms < neededMs(pd.times);
}

/** Call it before a response with the physical time `ms` becomes the latest sample. */
export function compareOracle(turn: TimestampsTurn, ms: number): void {
  const { times } = turn.pd;
  if (ms > times.issuedMs) noteTimes(turn, { issuedMs: ms });
  if (ms < neededMs(times)) {
    if (!isOracleBehind(turn)) heartbeatWithin(turn, 0);
    const ts = composeTimestamp(Math.max(times.commitsEndMs, times.issuedMs), 0);
    const cause = `PD runs on an older copy of its data, and has not caught up by itself. Upgrade it, or run rutile ctl reset-ts ${ts} --allow-early-expiry`;
    noteProblem(turn, { message: ORACLE_BEHIND, subject: "PD", cause, graceMs: 3000 });
  } else if (isOracleBehind(turn)) {
    turn.problems = withoutProblems(turn.problems, ({ message }) => message === ORACLE_BEHIND);
  }
  if (turn.timestamps.oracle.sample === undefined && ms < times.unconfirmedEndMs) {
    const cause =
      "reads miss them. Probably a client has made up their timestamps. If instead an older copy of PD was put back, rebuild PD with rutile ctl recover-pd";
    turn.effects.push({ type: "log", level: "warn", message: COMMITS_AHEAD, fields: { cause } });
  }
}
