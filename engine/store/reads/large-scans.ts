/** Reads whose reply has outgrown its limit. `split/large-scans.ts` splits their regions. */
import { isLeader } from "../../raft/query.ts";
import { idOf } from "../../region/descriptor.ts";
import { type RegionError, serverIsBusy } from "../../region/errors.ts";
import { isScan, type ReadTask, type TaskStep } from "./task.ts";
import type { ReadsTurn } from "./turn.ts";

const SPLIT_MS = 500;

/** If the read needs a split and one can be made: asks for it, and returns an error to retry. */
export function askForSplit(
  turn: ReadsTurn,
  task: ReadTask,
  step: TaskStep | undefined,
): RegionError | undefined {
  const limit = step === undefined ? undefined : exceededLimit(turn, task, step);
  if (limit === undefined || turn.storeConfig.split.checkMs === 0) return undefined;
  const region = idOf(task.region);
  const replica = turn.replicas.get(region);
  if (replica === undefined || !isLeader(replica.raft)) return undefined;
  (turn.work.largeScans ??= new Map()).set(region, limit);
  const reason = `reply is too large: over ${limit} bytes; region ${region} is being split`;
  return serverIsBusy(reason, SPLIT_MS);
}

/** The larger limit of scans is for one that runs alone: memory does not hold several. */
function exceededLimit(turn: ReadsTurn, task: ReadTask, step: TaskStep): number | undefined {
  const { config } = turn.work;
  if (step.type === "done") return step.fittingBytes;
  if (step.task.bytes <= config.replyBytes || !isScan(task.call)) return undefined;
  const isAlone = turn.readPool.tasks.every(
    (one) => one.ticket === task.ticket || !isScan(one.call),
  );
  return isAlone ? undefined : config.replyBytes;
}
