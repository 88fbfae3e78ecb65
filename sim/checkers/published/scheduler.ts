/** The bounds that the transaction scheduler maintains: `max_ts`, `min_commit_ts` and latches. */
import { inRange } from "../../../engine/base/bytes.ts";
import * as idMap from "../../../engine/base/id-map.ts";
import * as tree from "../../../engine/base/tree.ts";
import { keyOfVersion } from "../../../engine/mvcc/keys.ts";
import { Action, Op } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall, TikvReply } from "../../../engine/protocol/services.ts";
import type { StoreState } from "../../../engine/store/state.ts";
import { reached } from "../../cluster/coverage-points.ts";
import { blocks, timestampOf } from "./pending-commits.ts";
import { rangePrewriteProblem } from "./range-prewrites.ts";
import { groupRecord, type OpenRequest, publishedOf } from "../published-state.ts";
import { protectedTs, type StoreStep, type Problem, verify, replicaIn } from "../published-step.ts";
import type { Running } from "../../../engine/store/scheduler/state.ts";

const LOCKS_PER_ENTRY = 256;
const { MinCommitTSPushed } = Action;

/** Call before the step's reads are recorded: they may have come after its writes. */
export function checkScheduler(step: StoreStep): void {
  const [before, after] = [step.before.scheduler, step.after.scheduler];
  if (step.after.timestamps.concurrency.maxTs < step.before.timestamps.concurrency.maxTs)
    verify(step, "max_ts", "lowers max_ts");
  if (step.after.timestamps.concurrency.maxTs !== step.before.timestamps.concurrency.maxTs)
    checkIssued(step, "raises max_ts to", step.after.timestamps.concurrency.maxTs);
  if (before.running === after.running) return;
  for (const write of idMap.values(after.running)) {
    if (
      write.operations.length === 0 ||
      idMap.get(before.running, write.ticket)?.operations === write.operations
    )
      continue;
    verify(step, "latches", latchProblem(step, write), write.region);
    verify(step, "memory bounds", batchProblem(write), write.region);
    checkCommitTs(step, write);
    if (write.memoryLocks.length > 0)
      verify(step, "max_ts", minCommitTsProblem(step, write), write.region);
  }
  if (before.waitQueues.size > 0) checkWakeUps(step);
}

function checkIssued(step: StoreStep, action: string, ts: bigint): void {
  const { issuedTs } = publishedOf(step.world);
  const problem = `${action} ${ts}, but the oracle has issued only ${issuedTs}`;
  verify(step, "max_ts", ts > issuedTs ? problem : undefined);
}

/** Only a transaction's own client can move its commit above the oracle's next timestamp. */
function checkCommitTs(step: StoreStep, { call, response: reply }: Running): void {
  const { method, request } = call;
  if (method === "KvImport" || method === "KvResolveLock") {
    checkIssued(step, `commits by ${method} at`, request.commitVersion);
  } else if (reply?.method === "KvCheckTxnStatus" && reply.response.action === MinCommitTSPushed) {
    const minCommitTs = reply.response.lockInfo?.minCommitTs ?? 0n;
    checkIssued(step, "pushes a commit above", minCommitTs - 1n);
  }
}

/** A write that has also read a key protects that read like any other. */
export function checkMaxTsOfWrite(
  step: StoreStep,
  { call, issuedTs }: OpenRequest,
  reply: TikvReply,
): void {
  if (reply.method !== "KvPrewrite" && reply.method !== "KvPessimisticLock") return;
  const { regionError, errors } = reply.response;
  const ts = readTsOf(call);
  if (regionError !== undefined || errors.length > 0 || ts === undefined || ts > issuedTs) return;
  const maxTs = protectedTs(step.after);
  const problem = `answers ${call.method}, which has read at ${ts}, with max_ts ${maxTs}`;
  verify(step, "max_ts", maxTs < ts ? problem : undefined);
}

function readTsOf({ method, request }: TikvCall): bigint | undefined {
  if (method === "KvPrewrite") {
    const reads = request.mutations.some(({ op }) => op === Op.Insert || op === Op.CheckNotExists);
    return reads ? request.startVersion : undefined;
  }
  if (method !== "KvPessimisticLock" || request.mutations.length === 0) return undefined;
  return request.returnValues || request.checkExistence ? request.forUpdateTs : undefined;
}

/** A command that finds its locks by a scan changes a bounded number per entry. */
function batchProblem({ call: { method, request }, operations }: Running): Problem {
  if (method !== "KvResolveLock" && method !== "KVPessimisticRollback") return undefined;
  const locks = operations.filter(({ cf }) => cf === "lock").length;
  return request.keys.length === 0 && locks > LOCKS_PER_ENTRY
    ? `changes ${locks} locks in one entry of ${method}`
    : undefined;
}

function latchProblem(step: StoreStep, write: Running): Problem {
  const [{ after }, { ticket, call, operations }] = [step, write];
  if (call.method === "KvPrewrite" && call.request.range !== undefined) {
    reached(step.world, "store deletes a range");
    return rangePrewriteProblem(step, write, call.request);
  }
  // A flashback excludes other writers by closing the region.
  if (call.method === "KvPrepareFlashbackToVersion" || call.method === "KvFlashbackToVersion")
    return undefined;
  if (call.method === "KvDeleteRange") return deletionProblem(after, ticket, operations);
  for (const operation of operations) {
    if (operation.type === "delete_range") continue;
    const key = operation.cf === "lock" ? operation.key : keyOfVersion(operation.key);
    if (tree.get(after.locks.latches.queues, key)?.[0] === ticket) continue;
    return `writes a key for ${call.method} without holding its latch`;
  }
  return undefined;
}

/** A range deletion takes no latches, so it must be the only write to its range. */
function deletionProblem(
  { scheduler }: StoreState,
  ticket: Running["ticket"],
  [range, ...rest]: Running["operations"],
): Problem {
  if (range?.type !== "delete_range") return "deletes no range for KvDeleteRange";
  const isInside = (operation: Running["operations"][number]): boolean =>
    operation.type !== "delete_range" && inRange(operation.key, range.start, range.end);
  if (rest.some((one) => one.type !== "delete_range" && !isInside(one)))
    return "writes a key outside the range of a KvDeleteRange";
  const other = idMap
    .values(scheduler.running)
    .find((write) => write.ticket !== ticket && write.operations.some(isInside));
  return other && `deletes a range while a ${other.call.method} of one of its keys is in the log`;
}

function minCommitTsProblem(
  { world, before, after }: StoreStep,
  { region, memoryLocks }: Running,
): Problem {
  const term = replicaIn(after, region)?.raft.term ?? 0;
  const readTs = groupRecord(world, region).readTs.get(term) ?? 0n;
  for (const memoryLock of memoryLocks) {
    const { key, lock } = memoryLock;
    const read = groupRecord(world, region).recentReads.find((one) =>
      blocks(memoryLock, one, after),
    );
    if (read !== undefined)
      return `calculates min_commit_ts ${lock.minCommitTs} for a key that was read at ${timestampOf(read)}`;
    const floors = [readTs, before.timestamps.concurrency.maxTs, lock.startTs, lock.forUpdateTs];
    const floor = floors.find((ts) => lock.minCommitTs <= ts);
    if (floor !== undefined)
      return `calculates min_commit_ts ${lock.minCommitTs}, which must exceed ${floor}`;
    if (!tree.has(after.timestamps.concurrency.locks, key))
      return "hides an async-commit lock from readers";
  }
  return undefined;
}

/** A write that has deleted a lock leaves no request waiting for that lock. */
function checkWakeUps(step: StoreStep): void {
  const [before, after] = [step.before.scheduler, step.after.scheduler];
  for (const effect of step.effects) {
    if (effect.type !== "reply") continue;
    const { response, method } = effect.reply;
    const write = idMap.get(before.running, effect.ticket);
    if (write === undefined || ("regionError" in response && response.regionError !== undefined))
      continue;
    for (const operation of write.operations) {
      if (operation.type !== "delete" || operation.cf !== "lock") continue;
      const left = tree.get(after.waitQueues, operation.key) ?? [];
      const missed = tree
        .get(before.waitQueues, operation.key)
        ?.find((waiter) => waiter.released === undefined && left.includes(waiter));
      verify(
        step,
        "latches",
        missed && `releases a lock by ${method} and does not wake transaction ${missed.startTs}`,
        write.region,
      );
    }
  }
}
