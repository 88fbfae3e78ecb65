/**
 * A resolved timestamp is below every pending commit, and no later entry commits at or below it.
 */
import * as idMap from "../../../engine/base/id-map.ts";
import { inRange, type Key } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import type { LogIndex } from "../../../engine/base/ids.ts";
import { timestampOfVersion } from "../../../engine/mvcc/keys.ts";
import { decodeLock } from "../../../engine/mvcc/record/lock.ts";
import { decodeWrite, isChange } from "../../../engine/mvcc/record/write.ts";
import { entryAt } from "../../../engine/raft/log.ts";
import type { RaftState } from "../../../engine/raft/state.ts";
import { decodeEntry, type RegionEntry } from "../../../engine/region/command.ts";
import { epochOf } from "../../../engine/region/descriptor.ts";
import type { Replica } from "../../../engine/region/replica.ts";
import type { SafeTimestamp } from "../../../engine/region/types.ts";
import { view as viewOf } from "../../../engine/store/query.ts";
import type { SharedTs } from "../../../engine/store/resolved-ts/state.ts";
import type { StoreState } from "../../../engine/store/state.ts";
import type { World } from "../../kernel/world.ts";
import { type CommitAt, type TimestampAt, groupRecord, publishedOf } from "./state.ts";
import {
  type Step,
  type StoreStep,
  type PeerStep,
  type Problem,
  verify,
  replicaIn,
} from "./step.ts";
import { transactionAuthors } from "../authors.ts";

/** Resolved timestamps and commits remembered per region, and of all regions. */
const KEPT = 16;
const KEPT_OF_ALL = 64;

export function checkResolvedTs(step: StoreStep, resolved: SafeTimestamp): void {
  const { region, ts, index } = resolved;
  const group = groupRecord(step.world, region);
  // Each follower gets the same object.
  if (group.resolved.at(-1) === resolved) return;
  keep(group.resolved, resolved);
  const late = group.commits.find((commit) => contradicts(commit, resolved));
  const reason = late
    ? `entry ${late.index} has committed at ${late.ts}`
    : (laterVersionObjection(step, resolved) ?? objectionTo(step, resolved));
  verify(step, "resolved ts", reason && `resolves ${ts} at entry ${index}, but ${reason}`, region);
}

/** Checks each region of a shared timestamp: fully at its leader, and against commits elsewhere. */
export function checkSharedTs(step: StoreStep): void {
  const { before, after } = step;
  if (before.resolver.shared === after.resolver.shared) return;
  for (const [store, shared] of after.resolver.shared) {
    const { ts, regions } = shared;
    const old = before.resolver.shared.get(store);
    if (store !== after.identity?.store && old !== shared)
      verify(step, "resolved ts", missedUpdate(step, store, old, shared));
    for (const unchanged of idMap.values(regions)) {
      const { region, index } = unchanged;
      if (old?.ts === ts && idMap.get(old.regions, region) === unchanged) continue;
      const resolved = { ...unchanged, ts };
      if (store === after.identity?.store) checkResolvedTs(step, resolved);
      const late = groupRecord(step.world, region).commits.find((one) =>
        contradicts(one, resolved),
      );
      const problem =
        late &&
        `shares ${ts} at entry ${index}, but entry ${late.index} has committed at ${late.ts}`;
      verify(step, "resolved ts", problem, region);
    }
  }
}

/** Any update may remove a region, so a receiver needs all of a series. */
function missedUpdate(
  { inputs }: StoreStep,
  store: number,
  old: SharedTs | undefined,
  { start, series, number }: SharedTs,
): Problem {
  const received = inputs.flatMap((input) =>
    input.type === "received" && input.from === store && input.message.type === "shared_ts"
      ? input.message.number
      : [],
  );
  const known = old?.start === start && old.series === series ? old.number : 0;
  for (let next = known + 1; next <= number; next++) {
    if (!received.includes(next))
      return `applies update ${number} of store ${store}'s shared ts without update ${next}`;
  }
  return undefined;
}

function laterVersionObjection({ world, after }: StoreStep, resolved: SafeTimestamp): Problem {
  const published = publishedOf(world);
  const region = replicaIn(after, resolved.region)?.region;
  if (region === undefined || epochOf(region).version !== resolved.version) return undefined;
  if (published.mayHaveLostCommits) return undefined;
  const range = { ...resolved, start: region.startKey, end: region.endKey };
  keep(published.resolvedRanges, range, KEPT_OF_ALL);
  const late = published.commits.find((commit) => contradictsRange(commit, range));
  return late && `version ${late.version} of its range has committed at ${late.ts}`;
}

function objectionTo(step: StoreStep, { region, ts, index, version }: SafeTimestamp): Problem {
  const { world, machine, before, after } = step;
  if (ts > publishedOf(world).issuedTs) return "PD has not issued it";
  if (ts > after.timestamps.concurrency.maxTs) return "max_ts is lower";
  const replica = replicaIn(after, region);
  if (replica === undefined || epochOf(replica.region).version !== version) return undefined;
  // A later input of the step has replaced the peer that resolved it.
  if ((replicaIn(before, region) ?? replica).peer.id !== replica.peer.id) return undefined;
  if (index > replica.applied) return `it has applied ${replica.applied}`;
  const committed = replicaIn(before, region)?.raft.commit ?? 0;
  if (before.resolver.scans.length === 0 && index < committed)
    return `entry ${committed} was committed before`;
  // Locks that arrive during a scan of several steps commit above its timestamp.
  if (before.resolver.scans.length > 0 || transactionAuthors(world).size === 0) return undefined;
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
  const authors = transactionAuthors(step.world);
  const published = publishedOf(step.world);
  if (region === 0 || published.resolvedRanges.length === 0 || authors.size === 0) return;
  for (let index = Math.max(group.commit, after.log.base) + 1; index <= after.commit; index++) {
    const commit = leastCommit(step.world, after, index as LogIndex);
    if (commit === undefined) continue;
    keep(group.commits, commit);
    const broken = group.resolved.find((resolved) => contradicts(commit, resolved));
    const problem =
      broken &&
      `commits at ${commit.ts} by entry ${index}; ${broken.ts} was resolved at entry ${broken.index}`;
    verify(step, "resolved ts", problem ?? clusterProblem(step, region, after, commit), region);
  }
}

/** Compares a commit with what was resolved for its key by other regions, and by PD. */
function clusterProblem(
  { world, after }: Step,
  region: number,
  raft: RaftState,
  commit: CommitAt,
): Problem {
  const published = publishedOf(world);
  if (published.mayHaveLostCommits) return undefined;
  keep(published.commits, commit, KEPT_OF_ALL);
  const broken = published.resolvedRanges.find((range) => contradictsRange(commit, range));
  if (broken !== undefined)
    return `commits at ${commit.ts}; ${broken.ts} was resolved at version ${broken.version}`;
  if (commit.ts > published.minResolvedTs || !("replicas" in after)) return undefined;
  const replica = replicaIn(after, region);
  if (replica === undefined || epochOf(replica.region).version !== commit.version) return undefined;
  // An entry is void if an earlier one changes the region's version.
  for (let index = replica.applied + 1; index < commit.index; index++) {
    const type = commandAt(world, raft, index as LogIndex)?.type;
    if (type === "split" || type === "merge" || type === "flashback") return undefined;
  }
  return `commits at ${commit.ts}; PD has shown min-resolved-ts ${published.minResolvedTs}`;
}

function commandAt({ wire }: World, { log }: RaftState, index: LogIndex): RegionEntry | undefined {
  const { type, data } = entryAt(log, index);
  return type === "normal" && data.length > 0 ? decodeEntry(data, wire) : undefined;
}

function leastCommit(world: World, raft: RaftState, index: LogIndex): CommitAt | undefined {
  const entry = commandAt(world, raft, index);
  if (entry?.type !== "write") return undefined;
  let least: { readonly ts: bigint; readonly key: Key } | undefined;
  for (const operation of entry.operations) {
    if (operation.type !== "put" || operation.cf !== "write") continue;
    const ts = timestampOfVersion(operation.key);
    const decoded = decodeWrite(operation.value);
    if (ts === undefined || !decoded.ok || !isChange(decoded.write)) continue;
    // An ingestion chooses its own timestamp, and an overlapped rollback rewrites an old record.
    if (decoded.write.startTs === ts || decoded.write.overlappedRollback) continue;
    if (least === undefined || ts < least.ts) least = { ts, key: operation.key };
  }
  return least === undefined ? undefined : { version: entry.version, index, ...least };
}

/** The greatest timestamp that the replica may serve stale reads at, or 0. */
export function safeTsIn({ resolver }: StoreState, { region, applied }: Replica): bigint {
  let safe = 0n;
  for (const { version, index, ts } of idMap.get(resolver.resolved, region.id) ?? []) {
    if (version === epochOf(region).version && index <= applied && ts > safe) safe = ts;
  }
  for (const { ts, regions } of resolver.shared.values()) {
    const { version, index = 0 } = idMap.get(regions, region.id) ?? {};
    if (version === epochOf(region).version && index <= applied && ts > safe) safe = ts;
  }
  return safe;
}

const contradicts = (commit: TimestampAt, resolved: TimestampAt): boolean =>
  commit.version === resolved.version && commit.index > resolved.index && commit.ts <= resolved.ts;

/** Every split and merge raises the version of the keys that it concerns. */
const contradictsRange = (commit: CommitAt, resolved: TimestampAt & KeyRange): boolean =>
  commit.version > resolved.version &&
  commit.ts <= resolved.ts &&
  inRange(commit.key, resolved.start, resolved.end);

function keep<Item>(list: Item[], item: Item, most: number = KEPT): void {
  if (list.push(item) > most) list.shift();
}
