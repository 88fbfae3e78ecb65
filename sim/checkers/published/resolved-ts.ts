/**
 * A resolved timestamp is below every pending commit, and no later entry commits at or below it.
 */
import * as tree from "../../../engine/base/tree.ts";
import { idKey } from "../../../engine/base/big-endian.ts";
import type { LogIndex } from "../../../engine/base/ids.ts";
import { timestampOfVersion } from "../../../engine/mvcc/keys.ts";
import { decodeLock } from "../../../engine/mvcc/record/lock.ts";
import { decodeWrite, isChange } from "../../../engine/mvcc/record/write.ts";
import { entryAt } from "../../../engine/raft/log.ts";
import type { RaftState } from "../../../engine/raft/state.ts";
import { decodeEntry } from "../../../engine/region/command.ts";
import { epochOf } from "../../../engine/region/descriptor.ts";
import type { Replica } from "../../../engine/region/replica.ts";
import type { SafeTimestamp } from "../../../engine/region/types.ts";
import { view as viewOf } from "../../../engine/store/query.ts";
import type { StoreState } from "../../../engine/store/state.ts";
import type { World } from "../../model.ts";
import { type TimestampAt, groupRecord } from "./state.ts";
import { type StoreStep, type PeerStep, type Problem, verify, replicaIn } from "./step.ts";

/** Resolved timestamps and commits remembered per region. */
const KEPT = 16;

export function checkResolvedTs(step: StoreStep, resolved: SafeTimestamp): void {
  const { region, ts, index } = resolved;
  const group = groupRecord(step.world, region);
  // Each follower gets the same object.
  if (group.resolved.at(-1) === resolved) return;
  keep(group.resolved, resolved);
  const late = group.commits.find((commit) => contradicts(commit, resolved));
  const reason = late
    ? `entry ${late.index} has committed at ${late.ts}`
    : objectionTo(step, resolved);
  verify(step, "resolved ts", reason && `resolves ${ts} at entry ${index}, but ${reason}`, region);
}

function objectionTo(step: StoreStep, { region, ts, index, version }: SafeTimestamp): Problem {
  const { world, machine, before, after } = step;
  if (ts > world.checks.published.issuedTs) return "PD has not issued it";
  if (ts > after.transactions.concurrency.maxTs) return "max_ts is lower";
  const replica = replicaIn(after, region);
  if (replica === undefined || epochOf(replica.region).version !== version) return undefined;
  if (index > replica.applied) return `it has applied ${replica.applied}`;
  // Locks that arrive during a scan of several steps commit above its timestamp.
  if (before.transactions.resolver.scans.length > 0 || world.checks.authors.size === 0)
    return undefined;
  const { startKey: lower, endKey: upper } = replica.region;
  const cursor = viewOf(after, machine.watched).cursor("lock", { lower, upper });
  let blocker: bigint | undefined;
  for (cursor.seek(lower); cursor.valid && blocker === undefined; cursor.next()) {
    const startTs = blockerAt(cursor.value, ts);
    if (startTs === undefined) continue;
    const old = viewOf(before, machine.watched).get("lock", cursor.key);
    if (old !== undefined && blockerAt(old, ts) === startTs) blocker = startTs;
  }
  if (machine.watched.takeDamage().length > 0 || blocker === undefined) return undefined;
  return `transaction ${blocker} holds a lock and may commit below it`;
}

/** The lock's start timestamp, if its change may be committed at or below `ts`. */
function blockerAt(bytes: Uint8Array, ts: bigint): bigint | undefined {
  const decoded = decodeLock(bytes);
  if (!decoded.ok) return undefined;
  const { type, startTs, minCommitTs } = decoded.lock;
  return (type === "put" || type === "delete") && startTs < ts && minCommitTs <= ts
    ? startTs
    : undefined;
}

/** Checks the entries that this peer is the first to commit. */
export function checkNewCommits({ step, region, group, after }: PeerStep): void {
  if (group.resolved.length === 0 || step.world.checks.authors.size === 0) return;
  for (let index = Math.max(group.commit, after.log.base) + 1; index <= after.commit; index++) {
    const commit = leastCommit(step.world, after, index as LogIndex);
    if (commit === undefined) continue;
    keep(group.commits, commit);
    const broken = group.resolved.find((resolved) => contradicts(commit, resolved));
    const problem =
      broken &&
      `commits at ${commit.ts} by entry ${index}; ${broken.ts} was resolved at entry ${broken.index}`;
    verify(step, "resolved ts", problem, region);
  }
}

function leastCommit(
  { wire }: World,
  { log }: RaftState,
  index: LogIndex,
): TimestampAt | undefined {
  const { type, data } = entryAt(log, index);
  const entry = type === "normal" && data.length > 0 ? decodeEntry(data, wire) : undefined;
  if (entry?.type !== "write") return undefined;
  let least: bigint | undefined;
  for (const operation of entry.operations) {
    if (operation.type !== "put" || operation.cf !== "write") continue;
    const ts = timestampOfVersion(operation.key);
    const decoded = decodeWrite(operation.value);
    if (ts === undefined || !decoded.ok || !isChange(decoded.write)) continue;
    // An ingestion chooses its own timestamp, and an overlapped rollback rewrites an old record.
    if (decoded.write.startTs === ts || decoded.write.overlappedRollback) continue;
    if (least === undefined || ts < least) least = ts;
  }
  return least === undefined ? undefined : { version: entry.version, index, ts: least };
}

/** The greatest timestamp that the replica may serve stale reads at, or 0. */
export function safeTsIn({ transactions }: StoreState, { region, applied }: Replica): bigint {
  let safe = 0n;
  for (const { version, index, ts } of tree.get(transactions.resolver.resolved, idKey(region.id)) ??
    []) {
    if (version === epochOf(region).version && index <= applied && ts > safe) safe = ts;
  }
  return safe;
}

/** The minimum that a store reports to PD is at or below each replica's safe ts. */
export function checkMinResolvedTs(step: StoreStep, reported: bigint): void {
  for (const [key, replica] of tree.entries(step.after.replicas.byId)) {
    const safe = safeTsIn(step.after, replica);
    if (safe === 0n || reported <= safe) continue;
    const old = tree.get(step.before.replicas.byId, key);
    if (old?.region !== replica.region || safeTsIn(step.before, old) === 0n) continue;
    return verify(
      step,
      "resolved ts",
      `has safe ts ${safe} and reports ${reported} to PD`,
      replica.region.id,
    );
  }
}

const contradicts = (commit: TimestampAt, resolved: TimestampAt): boolean =>
  commit.version === resolved.version && commit.index > resolved.index && commit.ts <= resolved.ts;

function keep(list: TimestampAt[], item: TimestampAt): void {
  if (list.push(item) > KEPT) list.shift();
}
