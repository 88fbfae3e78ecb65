/** Keeps the empty ranges that scans find, as far as nothing was written there in the meantime. */
import { isEmptyRange, type KeyRange, within } from "../../base/range.ts";
import { Timestamp } from "../../base/timestamp.ts";
import { rangeOfScan } from "../../mvcc/command/scan.ts";
import { withEmpty, withUnchanged } from "../../mvcc/read/empty-ranges.ts";
import type { ReadTask, TaskStep } from "./task.ts";
import type { ReadsTurn } from "./turn.ts";

/** `step` is undefined if the scan waits for the disk. `isNew`: its snapshot was taken just now. */
export function noteEmptyRanges(
  turn: ReadsTurn,
  task: ReadTask,
  step: TaskStep | undefined,
  isNew: boolean,
): void {
  const { call, ticket, snapshot } = task;
  if (call.method !== "KvScan") return;
  const found = step?.emptyRanges ?? [];
  if (step?.type === "done" && found.length === 0) return;
  const unchanged: KeyRange | undefined = isNew
    ? within(rangeOfScan(call.request), snapshot.bounds)
    : turn.emptyRanges.unchanged.find((one) => one.ticket === ticket);
  if (unchanged === undefined) return;
  for (const range of found) {
    const subrange = within(range, unchanged);
    if (!isEmptyRange(subrange))
      turn.emptyRanges = withEmpty(turn.emptyRanges, subrange, Timestamp(call.request.version));
  }
  if (step?.type === "done") return;
  const { rest = unchanged } = (step?.task ?? task).at;
  const scan = { ticket, reverse: call.request.reverse };
  turn.emptyRanges = withUnchanged(turn.emptyRanges, scan, within(unchanged, rest));
}

/** `tasks` are all suspended reads. */
export function forgetEndedScans(turn: ReadsTurn, tasks: readonly ReadTask[]): void {
  const { ranges, unchanged } = turn.emptyRanges;
  if (unchanged.length === 0) return;
  const left = unchanged.filter(({ ticket }) => tasks.some((task) => task.ticket === ticket));
  turn.emptyRanges = { ranges, unchanged: left };
}
