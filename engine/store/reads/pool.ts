/**
 * Schedules reads so that none blocks the thread. A read takes a snapshot and runs one slice at
 * once, which completes most reads. The others take turns in later steps, between which the driver
 * handles I/O. A slice that lacks a block is repeated when the disk has delivered it, unless it
 * keeps its progress.
 */
import type { Ticket } from "../../base/ids.ts";
import { isBackupScan } from "../../protocol/request-source.ts";
import { admitsBulk, chargeBulk } from "../../region/bulk-limit.ts";
import { epochOf, idOf } from "../../region/descriptor.ts";
import {
  deadlineExceeded,
  epochNotMatch,
  type RegionError,
  regionNotFound,
  serverIsBusy,
  staleCommand,
  awaitsRepair,
} from "../../region/errors.ts";
import type { Replica } from "../../region/replica.ts";
import { tooOld } from "../../region/safe-point.ts";
import { isWaiting, releaseWaiter, tryRead } from "../../region/try-read.ts";
import { reply } from "../../region/turn.ts";
import type { ReadView } from "../../storage/table/cache.ts";
import { answerError } from "../admission/errors.ts";
import { deadlineOf } from "../admission/checks.ts";
import { runCoprocessor } from "./coprocessor.ts";
import { runDataFile } from "./data-file.ts";
import { finishMetLocks } from "./met-locks.ts";
import { withExecDetails } from "./details.ts";
import { forgetEndedScans, noteEmptyRanges } from "./empty-ranges.ts";
import { askForSplit } from "./large-scans.ts";
import { overMemoryLimit, pinTables } from "./pins.ts";
import { getNow } from "./point.ts";
import { START } from "./slice.ts";
import { isSmallRead } from "./small-reads.ts";
import { takeSnapshot } from "./snapshot.ts";
import { EMPTY_POOL, NO_BACKLOG, type ReadBacklog } from "./state.ts";
import { isMvcc, type ReadTask, runTask, type TaskStep } from "./task.ts";
import type { ReadsTurn } from "./turn.ts";

/** The deadline of a read that names none. */
const DEFAULT_DEADLINE_MS = 60_000;
const BACKOFF_MS = 100;
/** The scan of a backup yields to clients for this long, or for half of its time limit. */
const MAX_YIELD_MS = 5000;
/** After this many slices, a read no longer keeps new ones from starting. */
const LONG_READ_SLICES = 16;

/** Starts a read of what `replica` has applied by now. */
export function startRead(
  turn: ReadsTurn,
  replica: Replica,
  ticket: Ticket,
  call: ReadTask["call"],
): void {
  const { region } = replica;
  if (replica.damaged !== undefined)
    return answerError(turn, ticket, call, regionNotFound(region.id));
  // With a replica read of no keys, `may-stop` asks whether the region could rely on this replica.
  // A leader read of no keys must succeed: a client's calls wait for it after a change of leader.
  if (
    call.method === "RawBatchGet" &&
    call.request.keys.length === 0 &&
    call.request.context?.replicaRead === true &&
    turn.tree.hasLatentDamage(region)
  )
    return answerError(turn, ticket, call, awaitsRepair());
  const isTransactional = isMvcc(call);
  const refusal = isTransactional ? tooOld(turn, region.id, call) : undefined;
  if (refusal !== undefined) return reply(turn, ticket, refusal);
  const { work } = turn;
  const { stepWork, replyBytes } = work.config;
  const runsNow = work.newReads < stepWork;
  const isGet = runsNow && call.method === "RawGet";
  const answer = isGet ? getNow(turn, replica, ticket, call) : undefined;
  if (answer !== undefined) return reply(turn, ticket, answer);
  let task: ReadTask | undefined = {
    ticket,
    call,
    region,
    snapshot: takeSnapshot(turn, replica, isTransactional),
    queuedAt: turn.now.monotonicMs,
    startedAt: isGet ? turn.now.monotonicMs : undefined,
    deadlineAt: deadlineOf(turn, call.request.context, DEFAULT_DEADLINE_MS),
    slices: 0,
    at: START,
    skipped: undefined,
    fragments: undefined,
    bytes: 0,
  };
  const unstarted = task;
  if (runsNow && !isGet && !yieldsToClients(turn, task)) task = run(turn, task, "newReads", true);
  if (task === undefined) return;
  const { tasks } = turn.readPool;
  if (tasks.length + work.suspendedReads.length >= turn.storeConfig.limits.maxReadTasks) {
    fail(turn, task, serverIsBusy("the read queue is full", BACKOFF_MS));
  } else {
    // Without memory for its first fragment, the read starts again later.
    work.suspendedReads.push(task.bytes > 0 && heldBytes(tasks) >= replyBytes ? unstarted : task);
  }
}

/**
 * Runs the reads whose blocks have arrived. Those that hold no partial reply count as new ones, so
 * a point read does not wait for its turn behind scans. The others take their turn.
 */
export function resumeWokenReads(turn: ReadsTurn, woken: ReadonlySet<Ticket>): void {
  const { work } = turn;
  const { stepWork, replyBytes } = work.config;
  let held = heldBytes(turn.readPool.tasks);
  const tasks: ReadTask[] = [];
  for (const task of turn.readPool.tasks) {
    const runs = woken.has(task.ticket) && task.bytes === 0 && work.newReads < stepWork;
    const rest = runs ? resume(turn, task, "newReads") : task;
    if (rest === undefined) continue;
    // Without memory for what the slice has read, the task repeats that slice later.
    tasks.push(held >= replyBytes ? task : rest);
    if (runs) held += rest.bytes;
  }
  turn.readPool = { ...turn.readPool, tasks };
}

/** Continues suspended reads in turn until the budget of the step is spent. */
export function resumeReads(turn: ReadsTurn): void {
  const { work } = turn;
  if (!work.resumes || turn.readPool.tasks.length === 0) return;
  const { resumeWork, replyBytes } = turn.work.config;
  const queue = resumeSmallReads(turn, withoutAbandoned(turn, turn.readPool.tasks));
  // When partial replies fill their memory, the largest finishes first.
  const isFull = heldBytes(queue) >= replyBytes;
  if (isFull) queue.sort((a, b) => b.bytes - a.bytes);
  let next = 0;
  const waiting: ReadTask[] = [];
  while (next < queue.length && work.resumedReads < resumeWork) {
    const task = queue[next++]!;
    if (awaitsDisk(turn, task) || (!isFull && yieldsToClients(turn, task))) {
      waiting.push(task);
      if (isFull) break;
      continue;
    }
    const rest = resume(turn, task, "resumedReads");
    if (rest === undefined) continue;
    if (isFull) {
      // The largest read keeps its place at the head of the queue.
      next -= 1;
      queue[next] = rest;
    } else queue.push(rest);
  }
  turn.readPool = { ...turn.readPool, tasks: waiting.concat(queue.slice(next)) };
}

/** Beside large partial replies, small reads get the first half of the budget. Returns the rest. */
function resumeSmallReads(turn: ReadsTurn, tasks: ReadTask[]): ReadTask[] {
  const { work } = turn;
  const { resumeWork, replyBytes } = work.config;
  const held = heldBytes(tasks);
  if (held < replyBytes / 64) return tasks;
  return tasks.flatMap((task) => {
    if (work.resumedReads >= resumeWork / 2 || !isSmallRead(task) || !isReady(turn, task))
      return task;
    const rest = resume(turn, task, "resumedReads");
    if (rest === undefined) return [];
    if (held < replyBytes || isSmallRead(rest)) return rest;
    // There is no memory for its growing reply, so it repeats the slice as a large read.
    return { ...task, isLarge: true };
  });
}

const isReady = (turn: ReadsTurn, task: ReadTask): boolean =>
  !awaitsDisk(turn, task) && !yieldsToClients(turn, task);

const awaitsDisk = (turn: ReadsTurn, { ticket }: ReadTask): boolean =>
  isWaiting(turn, "read", ticket);

/** Whether the task is the scan of a backup that must wait for a later tick. */
function yieldsToClients(turn: ReadsTurn, { call, queuedAt, deadlineAt }: ReadTask): boolean {
  if (!isBackupScan(call) || admitsBulk(turn)) return false;
  return turn.now.monotonicMs - queuedAt < Math.min(MAX_YIELD_MS, (deadlineAt - queuedAt) / 2);
}

/** Whether `resumeReads` would run a slice. */
function canResume(turn: ReadsTurn, tasks: readonly ReadTask[]): boolean {
  if (heldBytes(tasks) < turn.work.config.replyBytes)
    return tasks.some((task) => isReady(turn, task));
  if (tasks.some((task) => isSmallRead(task) && isReady(turn, task))) return true;
  const largest = tasks.reduce((most, task) => (task.bytes > most.bytes ? task : most));
  return !awaitsDisk(turn, largest);
}

/** Queues what this step has suspended, and asks the driver for another step. */
export function yieldIfSuspended(turn: ReadsTurn): void {
  const { readPool: pool } = turn;
  const { suspendedReads, suspendedWrites, resumes } = turn.work;
  if (pool === EMPTY_POOL && suspendedReads.length + suspendedWrites.length === 0) return;
  const tasks = withoutAbandoned(turn, [...pool.tasks, ...suspendedReads]);
  forgetEndedScans(turn, tasks);
  const writes = [...pool.writes, ...suspendedWrites];
  const pinned = pinTables(turn, tasks);
  const hasWork =
    canResume(turn, tasks) || writes.some((write) => !isWaiting(turn, "write", write));
  if (hasWork && (resumes || !pool.hasYielded)) turn.effects.push({ type: "yield" });
  const backlog = hasWork ? backlogOf(turn, tasks) : NO_BACKLOG;
  turn.readPool =
    tasks.length + writes.length > 0
      ? { tasks, writes, pinned, hasYielded: hasWork, backlog }
      : EMPTY_POOL;
}

function backlogOf(turn: ReadsTurn, tasks: readonly ReadTask[]): ReadBacklog {
  const ready = tasks.filter((task) => task.slices < LONG_READ_SLICES && isReady(turn, task));
  const small = ready.filter(isSmallRead).length;
  return { small, large: ready.length - small };
}

export const hasReadWork = ({ readPool }: Pick<ReadsTurn, "readPool">): boolean =>
  readPool.tasks.length + readPool.writes.length > 0;

/** At every tick: fails the oldest reads if their snapshots hold too much memory. */
export function limitSnapshots(turn: ReadsTurn): void {
  const { tasks, pinned } = turn.readPool;
  if (pinned.length < 2) return;
  const over = overMemoryLimit(turn.data.current(), tasks, turn.work.config.replyBytes);
  for (const task of over) {
    fail(turn, task, serverIsBusy("snapshots of long reads hold too much memory", BACKOFF_MS));
  }
  turn.readPool = { ...turn.readPool, tasks: tasks.filter((task) => !over.has(task)) };
}

/** Fails the reads that wait for the disk, in the regions for which `errorFor` has an error. */
export function failWaitingReads(
  turn: ReadsTurn,
  errorFor: (region: number) => RegionError | undefined,
): void {
  if (turn.readPool.tasks.length === 0) return;
  const tasks = turn.readPool.tasks.filter((task) => {
    const error = awaitsDisk(turn, task) ? errorFor(task.region.id) : undefined;
    if (error !== undefined) fail(turn, task, error);
    return error === undefined;
  });
  turn.readPool = { ...turn.readPool, tasks };
}

/** Which of the step's two budgets pays for a slice. */
type Account = "newReads" | "resumedReads";

function resume(turn: ReadsTurn, task: ReadTask, account: Account): ReadTask | undefined {
  const error = regionChange(turn, task);
  if (error === undefined) return run(turn, task, account, false);
  fail(turn, task, error);
  return undefined;
}

/**
 * Runs one slice. Returns the rest of the task, or undefined if it has been answered. `isNew` is
 * true if its snapshot was taken just now.
 */
function run(
  turn: ReadsTurn,
  task: ReadTask,
  account: Account,
  isNew: boolean,
): ReadTask | undefined {
  const { ticket, call } = task;
  const { work } = turn;
  const { monotonicMs } = turn.now;
  let used = 0;
  let repeated = task;
  const slice = (view: ReadView): TaskStep => {
    const step =
      call.method === "Coprocessor"
        ? runCoprocessor(turn, view, task, call.request, isNew)
        : (runDataFile(turn, view, task) ?? runTask(task, view, work.config));
    used = step.work;
    // A job keeps its progress, and repeats only its last batch.
    if (step.type === "suspended" && (step.keepsProgress ?? call.method === "Coprocessor"))
      repeated = step.task;
    return step;
  };
  const cause = isBackupScan(call) ? "backup" : "request";
  const continues = call.method !== "RawGet";
  const read = tryRead(turn, "read", ticket, slice, {
    continues,
    cause,
    isSmall: isSmallRead(task),
  });
  work[account] += used;
  if (isBackupScan(call)) chargeBulk(turn, used);
  const step = read.type === "value" ? read.value : undefined;
  if (read.type !== "corrupt") noteEmptyRanges(turn, task, step, isNew);
  const busy = askForSplit(turn, task, step);
  if (read.type === "corrupt") fail(turn, task, regionNotFound(task.region.id));
  else if (busy !== undefined) fail(turn, task, busy);
  else if (step?.type === "done") {
    releaseWaiter(turn, "read", ticket);
    if (step.log !== undefined) turn.effects.push(step.log);
    if (task.call.request.context?.reader !== undefined) finishMetLocks(turn, step.reply);
    reply(turn, ticket, withExecDetails(step.reply, task, monotonicMs));
  } else {
    const startedAt = task.startedAt ?? monotonicMs;
    return { ...(step?.task ?? repeated), startedAt, slices: task.slices + 1 };
  }
  return undefined;
}

function withoutAbandoned(turn: ReadsTurn, tasks: readonly ReadTask[]): ReadTask[] {
  const { cancelled } = turn.work;
  return tasks.filter((task) => {
    if (cancelled?.has(task.ticket) === true) fail(turn, task, staleCommand());
    else if (turn.now.monotonicMs >= task.deadlineAt) fail(turn, task, deadlineExceeded());
    else return true;
    return false;
  });
}

function regionChange(turn: ReadsTurn, { region }: ReadTask): RegionError | undefined {
  const replica = turn.replicas.get(idOf(region));
  if (replica === undefined || replica.damaged !== undefined) return regionNotFound(region.id);
  const isSame = epochOf(replica.region).version === epochOf(region).version;
  return isSame ? undefined : epochNotMatch([replica.region]);
}

const heldBytes = (tasks: readonly ReadTask[]): number =>
  tasks.reduce((sum, { bytes }) => sum + bytes, 0);

function fail(turn: ReadsTurn, { ticket, call }: ReadTask, error: RegionError): void {
  releaseWaiter(turn, "read", ticket);
  answerError(turn, ticket, call, error);
}
