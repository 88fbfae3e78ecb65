/**
 * Every commit must be above the safe point of its time. Otherwise a version could appear below
 * collected ones, and earlier reads there would have missed it. Each log entry is checked when it
 * is first known to be committed, against PD's safe point at that time. Rollback records, and
 * records that are rewritten for a rollback, are ignored.
 */
import type { LogIndex } from "../../engine/base/ids.ts";
import { decodeKey, keyOfVersion, timestampOfVersion } from "../../engine/mvcc/keys.ts";
import { decodeWrite, isChange } from "../../engine/mvcc/record/write.ts";
import type { KeyspaceScope } from "../../engine/protocol/gen/pdpb.ts";
import { entryAt, termAt } from "../../engine/raft/log.ts";
import type { RaftState } from "../../engine/raft/state.ts";
import { decodeEntry } from "../../engine/region/command.ts";
import type { World } from "../kernel/world.ts";
import { RESTORED_PREFIX } from "./backups.ts";
import { type Group, type Member, nameOf } from "./group.ts";
import { passed, violated } from "./verdict.ts";
import { mergeSafePoints, safePointOf } from "../../engine/base/keyspace.ts";
import { Timestamp } from "../../engine/base/timestamp.ts";
import type { Catalog } from "../../engine/placement/catalog/catalog.ts";
import { listKeyspaces } from "../../engine/placement/keyspaces/keyspaces.ts";
import { isApiV2 } from "../../engine/placement/catalog/stores.ts";

import type { KeyspaceSafePoints } from "../../engine/base/keyspace.ts";
import { type PerRun, perRun, on } from "../kernel/run-state.ts";
import { PLACEMENT_CHANGED } from "../kernel/events.ts";

/** The safe points up to which PD lets versions be collected. */
export const allowedGc: PerRun<{ safePoint: bigint; keyspaceSafePoints: KeyspaceSafePoints }> =
  perRun(() => ({ safePoint: 0n, keyspaceSafePoints: new Map() }));

/** By keyspace id. */
const transactionSafePoints: PerRun<Map<number | undefined, bigint>> = perRun(() => new Map());

/** PD accepts no GC barrier below it. */
export const transactionSafePoint = (world: World, keyspace: number | undefined): bigint =>
  transactionSafePoints(world).get(keyspace) ?? 0n;

/** A barrier in another scope protects nothing. The default keyspace shares the unified scope. */
export function barrierScopeProblem(
  scope: KeyspaceScope | undefined,
  keyspace: number | undefined,
): string | undefined {
  const named = scope?.keyspace?.case === "keyspaceId" ? scope.keyspace.value : undefined;
  if ((named ?? 0) === (keyspace ?? 0)) return undefined;
  return `a GC barrier for keyspace ${keyspace ?? "none"} names the scope ${named ?? "none"}`;
}

export function watchSafePoints(world: World): void {
  on(world, PLACEMENT_CHANGED, (_world, _machine, { catalog }) => {
    noteSafePoint(world, catalog.safePoints.gc);
    noteTransactionSafePoint(world, undefined, catalog.safePoints.transaction);
    noteKeyspaceSafePoints(world, catalog);
  });
}

export function noteTransactionSafePoint(
  world: World,
  keyspace: number | undefined,
  ts: bigint,
): void {
  if (ts > transactionSafePoint(world, keyspace)) transactionSafePoints(world).set(keyspace, ts);
}

/** Records PD's current safe point. */
export function noteSafePoint(world: World, safePoint: bigint): void {
  if (safePoint > allowedGc(world).safePoint) allowedGc(world).safePoint = safePoint;
}

export function noteKeyspaceSafePoints(world: World, catalog: Catalog): void {
  if (!isApiV2(catalog.stores)) return;
  const keyspaces = listKeyspaces(catalog.keyspaces);
  for (const { id, safePoints = catalog.safePoints } of keyspaces)
    noteTransactionSafePoint(world, id, safePoints.transaction);
  const points = keyspaces.map(
    ({ id, safePoints = catalog.safePoints }) => [id, Timestamp(safePoints.gc)] as const,
  );
  allowedGc(world).keyspaceSafePoints = mergeSafePoints(
    allowedGc(world).keyspaceSafePoints,
    points,
  );
}

/** Checks the newly committed entries, from index `from` on. */
export function checkAboveSafePoint(
  world: World,
  group: Group,
  member: Member,
  raft: RaftState,
  from: number,
): void {
  const { safePoint, keyspaceSafePoints } = allowedGc(world);
  if ((safePoint === 0n && keyspaceSafePoints.size === 0) || group.region === 0) return;
  for (let index = from; index <= raft.commit; index++) {
    if (index <= raft.log.base || termAt(raft.log, index as LogIndex) === undefined) continue;
    const { type, data } = entryAt(raft.log, index as LogIndex);
    if (type !== "normal" || data.length === 0) continue;
    const late = lateCommit(world, data, safePoint);
    if (late === undefined) continue;
    const tellers = world.members.filter(({ state }) => state?.catalog.safePoints.gc === safePoint);
    const names = [member.machine, ...tellers].map(({ name }) => name);
    violated(
      world,
      "safe points",
      `${nameOf(group, member)} commits at ${late.commitTs} by entry ${index}, when the safe point ` +
        `is ${late.safePoint} already`,
      { nodes: names, group: group.region },
    );
    return;
  }
  passed(world, "safe points", Math.max(0, raft.commit - from + 1));
}

/** Describes a change that is committed at or below the safe point, if there is one. */
function lateCommit(
  world: World,
  data: Uint8Array,
  unified: bigint,
): { readonly commitTs: bigint; readonly safePoint: bigint } | undefined {
  const entry = decodeEntry(data, world.wire);
  if (entry.type !== "write") return undefined;
  for (const operation of entry.operations) {
    if (operation.type !== "put" || operation.cf !== "write") continue;
    const commitTs = timestampOfVersion(operation.key);
    const safePoint = safePointOf(
      operation.key,
      Timestamp(unified),
      allowedGc(world).keyspaceSafePoints,
    );
    if (commitTs === undefined || commitTs > safePoint) continue;
    const decoded = decodeWrite(operation.value);
    if (!decoded.ok || !isChange(decoded.write) || decoded.write.overlappedRollback) continue;
    // The last batches of an interrupted restore can outlive its barrier. No client uses those keys
    // yet.
    if (decodeKey(keyOfVersion(operation.key))?.includes(RESTORED_PREFIX) === true) continue;
    return { commitTs, safePoint };
  }
  return undefined;
}
