/**
 * The slow score, by TiKV's rule. An inspection times out if a log write of the previous one is
 * still not durable. A round with timeouts raises the score, at most to its double; a round without
 * lowers it by one. A store reports the highest score while its disk hangs.
 */
import type { HealthFeedback } from "../../protocol/gen/kvrpcpb.ts";
import { pressure } from "../../storage/lsm/pressure.ts";
import { oldestRead, type Waiters } from "../../storage/table/waiters.ts";
import { DEFAULT_LOAD } from "../defaults.ts";
import { continueWait, isDiskHung, reportHungDisk } from "./hung-disk.ts";
import type { FlowWindow, Health } from "./state.ts";
import type { LoadTurn } from "./turn.ts";
import type { Uses } from "../context.ts";

const INSPECTIONS_PER_ROUND = 30;
/** So many timeouts in a round double the score. */
const DOUBLING_TIMEOUTS = 3;
const MAX_SCORE = 100;
const MAX_INTERVALS = 3;

export function hasInspectionWork(
  { load, disk }: Pick<LoadTurn, "load" | "disk">,
  waiters: Waiters,
): boolean {
  const { slowScore, timeouts, read, write } = load.health;
  return (
    disk.unsynced.length + waiters.byKind.size + timeouts > 0 ||
    slowScore > 1 ||
    (read ?? write) !== undefined
  );
}

export function inspectDisk(turn: LoadTurn, waiters: Waiters): void {
  const { events, window, health } = turn.load;
  const inspectedAt = turn.now.monotonicMs;
  const { load = DEFAULT_LOAD, tickMs } = turn.storeConfig;
  const elapsedMs = inspectedAt - health.inspectedAt;
  if (elapsedMs < load.inspectMs) return;
  // A process that did not run could not see its write complete.
  const runningMs = Math.min(elapsedMs, load.inspectMs + 2 * tickMs);
  const isOnTime = runningMs === elapsedMs;
  const { unsynced } = turn.disk;
  const inspections = health.inspections + 1;
  const isDue = isOnTime && (health.write?.ms ?? Infinity) >= graceOf(window) * load.inspectMs;
  let timeouts =
    health.timeouts + Number(isDue && unsynced.some(({ ticket }) => ticket === health.awaited));
  let { slowScore } = health;
  if (inspections % INSPECTIONS_PER_ROUND === 0) {
    const factor = 1 + Math.min(timeouts / DOUBLING_TIMEOUTS, 1);
    slowScore =
      timeouts === 0 ? Math.max(slowScore - 1, 1) : Math.min(slowScore * factor, MAX_SCORE);
    timeouts = 0;
  }
  const awaited = unsynced[0]?.ticket;
  const read = continueWait(turn, health.read, oldestRead(waiters), runningMs);
  // A write that waits for free space is reported as that.
  const writing = awaited !== undefined && pressure(turn.storage).blocked ? undefined : awaited;
  const write = continueWait(turn, health.write, writing, runningMs);
  turn.load = {
    events,
    window,
    health: { slowScore, inspections, inspectedAt, awaited, timeouts, read, write },
  };
  reportHungDisk(turn, health);
}

/**
 * A busy thread sees a completion late. So a write gets further intervals, until the thread's spare
 * time adds up to about one.
 */
const graceOf = ({ processor }: FlowWindow): number =>
  Math.min(Math.floor(1 / (1 - (processor?.utilization ?? 0))), MAX_INTERVALS) - 1;

export const slowScoreOf = (health: Health): number =>
  isDiskHung(health) ? MAX_SCORE : Math.round(health.slowScore);

/** The sequence number grows with each inspection, and across restarts. */
export const healthFeedback = ({
  identity,
  pd,
  load: { health },
}: Pick<Uses<LoadTurn>, "identity" | "pd" | "load">): HealthFeedback => ({
  storeId: identity?.store ?? 0,
  feedbackSeqNo: pd.startedSeconds * 1000 + health.inspections,
  slowScore: slowScoreOf(health),
});
