/**
 * A resolved timestamp is below every pending commit. `safe-timestamps.ts` compares it with the
 * commits of the run.
 */
import * as idMap from "../../engine/base/id-map.ts";
import { decodeLock } from "../../engine/mvcc/record/lock.ts";
import { containsKey, epochOf, isInitialized } from "../../engine/region/descriptor.ts";
import type { Replica } from "../../engine/region/replica.ts";
import type { SafeTimestamp } from "../../engine/region/types.ts";
import { view as viewOf } from "../../engine/store/query.ts";
import type { SharedTs } from "../../engine/store/resolved-ts/state.ts";
import type { StoreState } from "../../engine/store/state.ts";
import type { ReplicaChange } from "../kernel/events.ts";
import { groupRecord, publishedOf } from "./published-state.ts";
import {
  type StoreStep,
  type Problem,
  verify,
  replicaIn,
  unjudged,
  CHANGED,
} from "./published-step.ts";
import { transactionAuthors } from "./authors.ts";
import { checkSafeTs } from "./safe-timestamps.ts";

export function checkResolvedTs(step: StoreStep, resolved: SafeTimestamp): void {
  const { region, ts, index } = resolved;
  const group = groupRecord(step.world, region);
  // Each follower gets the same object.
  if (group.resolved === resolved) return;
  group.resolved = resolved;
  checkSafeTs(step.world, step.machine.name, resolved);
  const reason = objectionTo(step, resolved);
  verify(step, "resolved ts", reason && `resolves ${ts} at entry ${index}, but ${reason}`, region);
}

/** Checks the safe ts of replicas whose version or resolved timestamps have changed. */
export function checkOwnSafeTs(step: StoreStep, changes: readonly ReplicaChange[]): void {
  const { world, machine, before, after } = step;
  for (const [old, replica] of changes)
    if (old !== undefined && old.mergedAt !== replica.mergedAt) checkMerged(step, old, replica);
  const replicas = changes.flatMap(([old, replica]) =>
    old?.region === replica.region ? [] : replica,
  );
  if (before.resolver.resolved !== after.resolver.resolved) {
    for (const [id, resolved] of idMap.entries(after.resolver.resolved)) {
      const replica = resolved !== idMap.get(before.resolver.resolved, id) && replicaIn(after, id);
      if (replica) replicas.push(replica);
    }
  }
  for (const replica of replicas) {
    const { region, applied: index } = replica;
    const ts = safeTsIn(after, replica);
    const safe = { region: region.id, version: epochOf(region).version, index, ts };
    if (ts > 0n) checkSafeTs(world, machine.name, safe as SafeTimestamp);
  }
}

/** After a merge, a follower's safe ts is one that a leader has resolved for the new keys too. */
function checkMerged(step: StoreStep, old: Replica, merged: Replica): void {
  const { before, after, inputs } = step;
  const hasNews = inputs.some((one) => one.type === "received" && one.message.type !== "raft");
  const ts = safeTsIn(after, merged);
  if (hasNews || ts === 0n || [old, merged].some(({ raft }) => raft.role === "leader")) return;
  const isResolved = ({ region: { id } }: Replica, aboveVersion: number): boolean =>
    [
      ...(idMap.get(before.resolver.resolved, id) ?? []),
      ...[...before.resolver.shared.values()].map((shared) => ({
        ts: shared.ts,
        version: idMap.get(shared.regions, id)?.version ?? 0,
      })),
    ].some((one) => one.version > aboveVersion && one.ts >= ts);
  if (isResolved(old, epochOf(old.region).version)) return;
  for (const source of idMap.values(before.replicas.byId)) {
    const { region, raft } = source;
    if (!isInitialized(region) || raft.role === "leader" || replicaIn(after, region.id)) continue;
    if (!containsKey(merged.region, region.startKey)) continue;
    const problem = `has safe ts ${ts} after a merge, which region ${region.id} had not reached`;
    verify(step, "resolved ts", isResolved(source, 0) ? undefined : problem, merged.region.id);
  }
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
      const { region } = unchanged;
      if (old?.ts === ts && idMap.get(old.regions, region) === unchanged) continue;
      const resolved = { ...unchanged, ts };
      if (store === after.identity?.store) checkResolvedTs(step, resolved);
      else checkSafeTs(step.world, step.machine.name, resolved);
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

function objectionTo(step: StoreStep, { region, ts, index, version }: SafeTimestamp): Problem {
  const { world, machine, before, after } = step;
  const { issuedTs, lostTs = 0n } = publishedOf(world);
  if (ts > issuedTs && ts > lostTs) return "PD has not issued it";
  if (ts > after.timestamps.concurrency.maxTs) return "max_ts is lower";
  const replica = replicaIn(after, region);
  if (replica === undefined || epochOf(replica.region).version !== version)
    return unjudged(step, "resolved ts", CHANGED);
  // A later input of the step has replaced the peer that resolved it.
  if ((replicaIn(before, region) ?? replica).peer.id !== replica.peer.id)
    return unjudged(step, "resolved ts", CHANGED);
  if (index > replica.applied) return `it has applied ${replica.applied}`;
  const committed = replicaIn(before, region)?.raft.commit ?? 0;
  if (before.resolver.scans.length === 0 && index < committed)
    return `entry ${committed} was committed before`;
  // Locks that arrive during a scan of several steps commit above its timestamp, so the store's
  // present locks prove nothing. `safe-timestamps.ts` still compares it with every commit.
  if (before.resolver.scans.length > 0)
    return unjudged(step, "resolved ts", "locks are being scanned");
  if (transactionAuthors(world).size === 0) return undefined;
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
