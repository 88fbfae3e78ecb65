/** Coprocessor requests as tasks of the read pool. */
import type { Key } from "../../base/bytes.ts";
import { conflictWith } from "../../concurrency/concurrency.ts";
import type { Coprocessor, Job } from "../../coprocessor/job.ts";
import { maxTsOf } from "../../mvcc/calls.ts";
import { encodeKey } from "../../mvcc/keys.ts";
import { snapshotOf } from "../../mvcc/read/snapshot.ts";
import { type Request, Response } from "../../protocol/gen/coprocessor.ts";
import { isLeader } from "../../raft/query.ts";
import { containsKey, idOf } from "../../region/descriptor.ts";
import type { ReadView } from "../../storage/table/cache.ts";
import { protectRead } from "../timestamps/oracle.ts";
import type { ReadTask, TaskStep } from "./task.ts";
import type { TableReader } from "../../storage/lsm/memtable/stack.ts";
import type { ReadsTurn } from "./turn.ts";

/** Runs one slice. `isNew`: the task's snapshot was taken just now. */
export function runCoprocessor(
  turn: ReadsTurn,
  view: ReadView,
  task: ReadTask,
  request: Request,
  isNew: boolean,
): TaskStep {
  const { coprocessor } = turn.work.ports;
  if (coprocessor === undefined) {
    const response = Response.make({ otherError: "this store has no coprocessor" });
    return { type: "done", work: 0, reply: { method: "Coprocessor", response } };
  }
  const { monotonicMs } = turn.now;
  const running = task.running ?? {
    job: startJob(coprocessor, turn, view, task, request, isNew),
    since: monotonicMs,
  };
  const { job, since } = running;
  const response = job.run(turn.work.config.sliceWork, monotonicMs - since);
  const { work, fault, fittingBytes } = job;
  if (response === undefined)
    return { type: "suspended", work, task: { ...task, running, bytes: job.heldBytes } };
  const reply = { method: "Coprocessor", response } as const;
  if (fault === undefined) return { type: "done", work, reply, fittingBytes };
  const message = "a coprocessor request failed with an unexpected error";
  const fields = { region: task.region.id, type: request.tp, error: String(fault).slice(0, 1024) };
  return { type: "done", work, reply, log: { type: "log", level: "error", message, fields } };
}

function startJob(
  coprocessor: Coprocessor,
  turn: ReadsTurn,
  view: ReadView,
  task: ReadTask,
  request: Request,
  isNew: boolean,
): Job {
  const { context, startTs } = request;
  const { region } = task;
  const { concurrency } = turn.timestamps;
  const { config } = turn.work;
  const snapshot = snapshotOf(context, startTs, task.snapshot.oracleMs);
  // Admission has checked in-memory locks only for the request's ranges. Other keys need the
  // leader's locks as they were when the snapshot was taken.
  const hasLocks = isNew && context?.replicaRead !== true && isLeading(turn, task);
  const mayLookUp = (user: Key): boolean => {
    const key = encodeKey(user);
    return (
      hasLocks &&
      containsKey(region, key) &&
      conflictWith(concurrency, snapshot, { type: "keys", keys: [key] }) === undefined
    );
  };
  const { stack, bounds } = task.snapshot;
  const protectLookups = (): void => {
    const maxTs = maxTsOf({ method: "Coprocessor", request });
    if (hasLocks) protectRead(turn, maxTs, { type: "range", range: bounds });
  };
  return coprocessor(request, {
    stack,
    tables: scanReader(view),
    attempt: view.reads,
    snapshot,
    bounds,
    wallMs: turn.now.wallMs,
    maxBytes: config.replyBytes,
    mayLookUp,
    protectLookups,
  });
}

const scanReader = (tables: ReadView): TableReader => ({
  get: (table, key) => tables.get(table, key),
  ceiling: (table, key) => tables.ceiling(table, key),
  cursor: (table) => tables.scanCursor(table),
  cachedCursor: (table) => tables.cachedCursor(table),
  mayContain: (table, key) => tables.mayContain(table, key),
  hash: tables.hash,
});

function isLeading(turn: ReadsTurn, { region }: ReadTask): boolean {
  const replica = turn.replicas.get(idOf(region));
  return replica !== undefined && isLeader(replica.raft);
}
