/**
 * Invariants of region merge, and of the removal of replicas:
 *
 * - A source is merged only when each of its peers has stopped at the same version.
 * - A prepared source answers no read, and is sealed only after each of its peers has flushed.
 * - A merged source never reaches a later version: commit and rollback exclude each other.
 * - The replicas of a store do not overlap after a merge.
 * - A target that may calculate commit timestamps has `max_ts` at or above the source's reads.
 * - A peer that a running store has destroyed is not created again.
 */
import { idKey } from "../../engine/base/big-endian.ts";
import * as idMap from "../../engine/base/id-map.ts";
import * as tree from "../../engine/base/tree.ts";
import { DENIED } from "../../engine/protocol/status.ts";
import { epochOf, isInitialized, overlaps } from "../../engine/region/descriptor.ts";
import type { Replica } from "../../engine/region/replica.ts";
import type { Outcome, StoreMachine, World } from "../kernel/world.ts";
import { reached } from "../cluster/coverage-points.ts";
import { narrateNow } from "../base/trace/trace.ts";
import { passed, violated } from "./verdict.ts";
import { MAX_TIMESTAMP } from "../../engine/base/timestamp.ts";
import { maxTsOf } from "../../engine/mvcc/calls.ts";
import type { TikvCall, TikvReply } from "../../engine/protocol/services.ts";
import { isSynced } from "../../engine/store/timestamps/max-ts.ts";
import { isLeader } from "../../engine/raft/query.ts";
import { isMergeFlushed, isMergeSource } from "../../engine/region/merge-state.ts";
import { groupChecker } from "./group.ts";
import { on, perRun } from "../kernel/run-state.ts";
import { REPLICA_CHANGED, REPLICA_REMOVED } from "../kernel/events.ts";
import { isDetached } from "../../engine/region/detached.ts";
import { isBackupMark } from "../../engine/protocol/request-source.ts";

const mergeChecker = perRun(() => ({
  /** The merges, by the id of their source. */
  merged: new Map<number, { readonly target: number; readonly version: number }>(),
  /** By peer: the incarnation of the store that destroyed it. A crash may undo that. */
  destroyed: new Map<number, number>(),
  /** By region: the latest timestamp of a read that its leader has answered. */
  reads: new Map<number, bigint>(),
  /** By `region/version` of a prepared source: the peers that have flushed it. */
  prepared: new Map<string, Set<number>>(),
}));

export function watchMerges(world: World): void {
  on(world, REPLICA_CHANGED, checkMergeState);
  on(world, REPLICA_REMOVED, (_, machine, replica) => {
    if (!isDetached(replica)) checkRemoval(world, machine, replica);
  });
}

/** A replica has appeared on `machine`, or has changed. */
export function checkMergeState(
  world: World,
  machine: StoreMachine,
  before: Replica | undefined,
  replica: Replica,
): void {
  if (before?.peer.id !== replica.peer.id) checkNotDestroyed(world, machine, replica);
  if (before !== undefined && before.merge?.phase !== replica.merge?.phase)
    cover(world, before, replica);
  if (isMergeSource(replica)) checkSource(world, replica);
  if (
    replica.mergedAt > (before?.mergedAt ?? 0) &&
    isLeader(replica.raft) &&
    isSynced(machine.state!, replica)
  ) {
    const text = `${machine.name} trusts a max_ts from before the merge into region ${replica.region.id}`;
    violated(world, "merges", text, { nodes: [machine.name], group: replica.region.id });
  }
  if (replica.mergedAt > 0 && isLeader(replica.raft)) checkMaxTs(world, machine, replica);
  if (before?.region === replica.region || mergeChecker(world).merged.size === 0) return;
  checkNotRolledBack(world, machine, replica.region.id);
  if (isInitialized(replica.region)) checkDisjoint(world, machine, replica);
}

/** `replica`, as it was last seen, is no longer on `machine`. */
export function checkRemoval(world: World, machine: StoreMachine, replica: Replica): void {
  const { merged, destroyed } = mergeChecker(world);
  const { region, peer } = replica;
  const { replicas } = machine.state!;
  const tombstone = tree.get(replicas.tombstones, idKey(region.id));
  const member = groupChecker(world).groups.get(region.id)?.members.get(replica.raft.config.id);
  const isSuspended = tree.has(replicas.sleeping, idKey(region.id));
  if (member?.incarnation === machine.incarnation && !isSuspended) {
    destroyed.set(peer.id, machine.incarnation);
  }
  if (tombstone?.mergedInto === undefined) {
    if (merged.has(region.id)) reached(world, "stale source removed");
    return;
  }
  if (merged.has(region.id)) return;
  const { mergedInto: target, version } = tombstone;
  merged.set(region.id, { target, version });
  reached(world, "regions merged");
  narrateNow(world, "cluster", `region ${region.id} is merged into region ${target}`);
  checkNotRolledBack(world, machine, region.id);
  const survivor = machine.seen.get(target);
  if (survivor !== undefined && isLeader(survivor.raft)) checkMaxTs(world, machine, survivor);
  for (const store of world.stores) {
    if (store === machine || !region.peers.some(({ storeId }) => storeId === store.id)) continue;
    const other = store.seen.get(region.id);
    if (other === undefined || epochOf(other.region).version >= version) continue;
    const text = `region ${region.id} is merged on ${machine.name} before its peer on ${store.name} is prepared`;
    violated(world, "merges", text, { nodes: [machine.name, store.name], group: region.id });
  }
}

/**
 * `issuedTs` is the oracle's last timestamp when the call was sent. Later ones are not protected.
 */
export function noteRead(world: World, call: TikvCall, outcome: Outcome, issuedTs: bigint): void {
  if (call.method !== "KvGet" && call.method !== "KvBatchGet" && call.method !== "KvScan") return;
  if (isBackupMark(call)) return;
  const { context } = call.request;
  if (outcome.type !== "reply" || context === undefined || context.staleRead || context.replicaRead)
    return;
  const { response } = outcome.reply as Extract<TikvReply, { method: typeof call.method }>;
  const ts = maxTsOf(call);
  const { reads, prepared } = mergeChecker(world);
  if (response.regionError !== undefined || ts === MAX_TIMESTAMP) return;
  // A request that lacks a permission has read nothing.
  if (response.error?.abort.startsWith(DENIED) === true) return;
  if (prepared.has(`${context.regionId}/${context.regionEpoch?.version}`)) {
    const text = `region ${context.regionId} answers ${call.method} while it is prepared for a merge`;
    violated(world, "merges", text, { group: context.regionId });
  }
  if (ts <= issuedTs && ts > (reads.get(context.regionId) ?? 0n)) reads.set(context.regionId, ts);
}

function checkSource(world: World, replica: Replica): void {
  const { region, peer, merge } = replica;
  const { prepared } = mergeChecker(world);
  const attempt = `${region.id}/${epochOf(region).version}`;
  const flushed = prepared.getOrInsertComputed(attempt, () => new Set());
  if (isMergeFlushed(replica)) flushed.add(peer.id);
  if (merge?.phase !== "sealed") return;
  for (const { id, storeId } of region.peers) {
    // A store that has crashed within a step may have flushed unobserved.
    const store = world.stores.find((one) => one.id === storeId && one.state !== undefined);
    if (store === undefined || flushed.has(id)) continue;
    const text = `the merge of region ${region.id} is sealed before ${store.name} has flushed it`;
    violated(world, "merges", text, { nodes: [store.name], group: region.id });
  }
}

function checkMaxTs(world: World, { state, name }: StoreMachine, replica: Replica): void {
  if (state === undefined || !isSynced(state, replica)) return;
  const { merged, reads } = mergeChecker(world);
  const { maxTs } = state.timestamps.concurrency;
  for (const [source, { target }] of merged) {
    const readTs = reads.get(source);
    if (readTs === undefined || target !== replica.region.id) continue;
    if (readTs <= maxTs) {
      passed(world, "merges");
      continue;
    }
    // A deposed leader may not have applied this merge.
    if (tree.get(state.replicas.tombstones, idKey(source))?.mergedInto !== target) continue;
    const text = `${name} leads region ${target} with max_ts ${maxTs}; its source ${source} was read at ${readTs}`;
    violated(world, "merges", text, { nodes: [name], group: target });
  }
}

function checkNotDestroyed(world: World, machine: StoreMachine, { region, peer }: Replica): void {
  if (mergeChecker(world).destroyed.get(peer.id) !== machine.incarnation) {
    return passed(world, "removed peers");
  }
  const text = `${machine.name} creates peer ${peer.id} of region ${region.id} after destroying it`;
  violated(world, "removed peers", text, { nodes: [machine.name], group: region.id });
}

function checkNotRolledBack(world: World, { name }: StoreMachine, region: number): void {
  const merge = mergeChecker(world).merged.get(region);
  if (merge === undefined) return;
  const latest = groupChecker(world).groups.get(region)?.range?.version ?? 0;
  if (latest <= merge.version) return passed(world, "merges");
  const text =
    `region ${region} is merged into region ${merge.target} at version ${merge.version}, ` +
    `and also continues with version ${latest}`;
  violated(world, "merges", text, { nodes: [name], group: region });
}

function checkDisjoint(world: World, { state, name }: StoreMachine, { region }: Replica): void {
  for (const { region: other } of idMap.values(state!.replicas.byId)) {
    if (other.id === region.id || !isInitialized(other) || !overlaps(other, region)) continue;
    const text = `regions ${region.id} and ${other.id} overlap on ${name}`;
    violated(world, "merges", text, { nodes: [name], group: region.id });
  }
}

function cover(world: World, { merge, region, mergedAt }: Replica, replica: Replica): void {
  if (merge === undefined || epochOf(replica.region).version <= epochOf(region).version) return;
  if (merge.phase === "prepared") reached(world, "merge rolled back");
  else if (replica.raft.restoring !== undefined && replica.mergedAt === mergedAt) {
    if (overlaps(replica.region, merge.other)) reached(world, "merge by snapshot");
  }
}
