/** The work budget of the reads inside transactional writes. */
import type { Replica } from "../../region/replica.ts";
import { regionNotFound } from "../../region/errors.ts";
import { tryRead } from "../../region/try-read.ts";
import type { Stack } from "../../storage/lsm/types.ts";
import { ReadBudget } from "../../storage/read-budget.ts";
import type { ColumnFamily } from "../../storage/types.ts";
import type { KvView } from "../../storage/view.ts";
import { budgetedView, takeSnapshot } from "../reads/snapshot.ts";
import { setRunning, type SchedulerTurn } from "./turn.ts";
import { type Running, runningOf } from "./state.ts";
import { EMPTY_KEY } from "../../base/bytes.ts";
import type { Ticket } from "../../base/ids.ts";
import { type Chunk, chunkOf } from "../../mvcc/calls.ts";
import { Timestamp } from "../../base/timestamp.ts";
import { isBlindBatch } from "../../mvcc/command/prewrite.ts";
import { sourcesFrom } from "../backup/changed-sources.ts";
import { isFlashback } from "./flashback.ts";
import { chargeWork, suspendWrite } from "../reads/work.ts";

/**
 * Runs `read` on the current data. Returns undefined if it was interrupted or waits for the disk:
 * the write is then evaluated again in a later step. The tombstones it has skipped stay valid
 * within the term, because its keys are latched. A flashback reads beyond its latches, but only
 * entries applied while the region is closed can change its result.
 *
 * Corruption fails the write, and also gives undefined. `sourcesOf` may leave out tables.
 */
export function readForWrite<T extends object>(
  turn: SchedulerTurn,
  running: Running,
  replica: Replica,
  scanFamily: ColumnFamily | undefined,
  read: (view: KvView, budget: ReadBudget) => T,
  sourcesOf?: (stack: Stack) => Stack,
): T | undefined {
  const { ticket, skipped } = running;
  const { term } = replica.raft;
  const applied = replica.region.isInFlashback ? replica.applied : 0;
  const known = skipped?.term === term && skipped.applied === applied ? skipped.runs : undefined;
  const budget = new ReadBudget(turn.work.config.sliceWork, scanFamily, known);
  const whole = takeSnapshot(turn, replica, true);
  const snapshot = sourcesOf === undefined ? whole : { ...whole, stack: sourcesOf(whole.stack) };
  const result = tryRead(turn, "write", ticket, (view) =>
    read(budgetedView(snapshot, view, budget), budget),
  );
  chargeWork(turn, "writes", budget.used);
  if (result.type === "value" && !budget.interrupted) return result.value;
  if (result.type !== "corrupt") {
    const next: Running = { ...running, skipped: { term, applied, runs: budget.skipped } };
    setRunning(turn, result.type === "pending" ? running : next);
    suspendWrite(turn, ticket);
  } else {
    turn.applyResults.push({ ticket, error: regionNotFound(running.region) });
  }
  return undefined;
}

/** As `readForWrite`, for the evaluation of a write's keys. */
export function readForEvaluation<T extends object>(
  turn: SchedulerTurn,
  running: Running,
  replica: Replica,
  read: (view: KvView) => T,
): T | undefined {
  const { call } = running;
  // A prewrite scans only to save lookups, and may give that up.
  const family = isFlashback(call) ? undefined : "write";
  if (call.method !== "KvPrewrite" || !isBlindBatch(call.request))
    return readForWrite(turn, running, replica, family, read);
  const bounds = { start: replica.region.startKey, end: replica.region.endKey };
  return readForWrite(turn, running, replica, family, read, (stack) =>
    sourcesFrom(stack, bounds, Timestamp(call.request.startVersion)),
  );
}

/** Finds the keys of the next chunk. A search that runs out of budget gives a chunk with fewer. */
export function findChunk(
  turn: SchedulerTurn,
  running: Running,
  replica: Replica,
): Chunk | undefined {
  const { call, from = EMPTY_KEY } = running;
  const bounds = { start: replica.region.startKey, end: replica.region.endKey };
  const family = call.method === "KvFlashbackToVersion" ? "write" : "lock";
  return readForWrite(turn, running, replica, family, (view, budget) => {
    const chunk = chunkOf(view, call, bounds, from);
    return { ...chunk, next: chunk.next ?? budget.stoppedAt };
  });
}

/** Ends a cancelled write at its next evaluation if it is scanning. Other writes run to the end. */
export function cancelScan(turn: SchedulerTurn, ticket: Ticket): void {
  const running = runningOf(turn.scheduler, ticket);
  if (running === undefined) return;
  if (running.skipped === undefined && (running.from ?? EMPTY_KEY) === EMPTY_KEY) return;
  const next: Running = { ...running, deadlineAt: Number.NEGATIVE_INFINITY };
  setRunning(turn, next);
}
