/**
 * Quarantines the replicas in which a step has found corruption, and repeats the failed reads. A
 * replica serves again once its read succeeds. That needs no check of its other blocks: nothing
 * unreadable is ever dropped, and every read verifies what it uses.
 */
import { assert } from "../../base/assert.ts";
import { keyAfter } from "../../base/bytes.ts";
import * as idMap from "../../base/id-map.ts";
import { concerned, ownerless, exposed } from "../../region/damage.ts";
import { drive } from "../../region/drive.ts";
import { quarantine } from "../../region/quarantine.ts";
import { regionId, type Replica, withReplica } from "../../region/replica.ts";
import { isWaiting, tryRead, noteFailingFile } from "../../region/try-read.ts";
import { findTable } from "../../storage/lsm/damage.ts";
import { isCovered } from "../../storage/lsm/exposure.ts";
import type { TableDamage } from "../../storage/table/types.ts";
import { isReadableAt } from "../../storage/table/verify.ts";
import { stepDisk } from "./io.ts";
import type { DiskTurn } from "./turn.ts";
import { keyRangeOf } from "../../base/range-set.ts";
import { applyDeferred } from "../../region/deferred-swaps.ts";
import { isDetached } from "../../region/detached.ts";
import { pendingSplit } from "../../region/pending-split.ts";
import { latentDamage } from "./latent-damage.ts";
import { clearRange } from "../../region/destroy.ts";

/** The pause between two rounds of repeated reads. */
export const REREAD_MS = 1000;
export const MAX_REREAD_MS = 30_000;
const REREADS_PER_STEP = 16;

export const QUARANTINE_ENDED = "the replica's data can be read again: its quarantine has ended";

/**
 * Returns true if a replica was quarantined. The scheduler must then run again to fail its writes.
 */
export function quarantineDamaged(turn: DiskTurn): boolean {
  let found = false;
  for (let damage = turn.damage.pop(); damage !== undefined; damage = turn.damage.pop()) {
    scheduleRereading(turn);
    for (const replica of concerned(turn, damage)) {
      drive(turn, quarantine(turn, replica, damage), { type: "request_snapshot" });
      found = true;
    }
  }
  if (found) recordUnreadable(turn);
  return found;
}

export function scheduleRereading({ disk, now }: DiskTurn): void {
  disk.rereadAt = Math.min(disk.rereadAt, now.monotonicMs + disk.rereadMs);
}

/** A repair divides the damaged table, and must not stop the other replicas in it. */
export function onCompactionDamage(turn: DiskTurn, damage: TableDamage): void {
  if (latentDamage(turn.storage).some(({ table }) => table === damage.table))
    turn.tree.noteLatentDamage(damage);
  else turn.damage.push(...exposed(turn, damage));
  clearOwnerless(turn, damage);
}

function clearOwnerless(turn: DiskTurn, damage: TableDamage): void {
  for (const { start, end } of ownerless(turn, damage)) clearRange(turn, start, end);
}

export const hasDamageWork = ({ disk, storage }: Pick<DiskTurn, "disk" | "storage">): boolean =>
  disk.rereadAt < Infinity || storage.tree.damaged.size + storage.tree.verifying.damage.length > 0;

export function tickDamage(turn: DiskTurn): void {
  const { disk, now } = turn;
  const { damaged } = turn.storage.tree;
  if (disk.toReread.length === 0) endRound(turn);
  if (damaged.size + latentDamage(turn.storage).length > 0) scheduleRereading(turn);
  if (disk.toReread.length === 0 && now.monotonicMs >= disk.rereadAt) {
    applyPendingSplits(turn);
    disk.toReread = knownDamage(turn);
    disk.rereadSince = now.monotonicMs;
    if (disk.toReread.length === 0) endRound(turn);
    disk.rereadAt = disk.toReread.length === 0 ? Infinity : now.monotonicMs + REREAD_MS;
    recordUnreadable(turn);
  }
  continueRereading(turn);
}

const knownDamage = (turn: DiskTurn): readonly TableDamage[] => [
  ...new Set([
    ...causesOf(turn),
    ...turn.storage.tree.damaged.values(),
    ...latentDamage(turn.storage),
  ]),
];

/** A disk may retry a bad sector for seconds, and serve nothing else meanwhile. */
function endRound(turn: DiskTurn): void {
  const { disk, now } = turn;
  if (disk.rereadSince === undefined) return;
  const tookMs = now.monotonicMs - disk.rereadSince;
  const isSlow =
    tookMs >= REREAD_MS / 2 && knownDamage(turn).some(({ reason }) => reason === "unreadable");
  disk.rereadSince = undefined;
  disk.rereadMs = isSlow ? Math.min(2 * Math.max(disk.rereadMs, tookMs), MAX_REREAD_MS) : REREAD_MS;
  if (isSlow) disk.rereadAt = now.monotonicMs + disk.rereadMs;
}

/**
 * A snapshot would erase the ranges of a split's new regions, which may need this copy. So such a
 * replica first applies its committed entries. Those with the damage are quarantined again at once.
 */
function applyPendingSplits(turn: DiskTurn): void {
  for (const region of idMap.values(turn.replicas.worklists.unsettled)) {
    const replica = turn.replicas.get(region);
    const cause = replica?.damaged?.cause;
    if (replica === undefined || cause === undefined || isDetached(replica)) continue;
    const { commit, restoring } = replica.raft;
    if (restoring !== undefined || commit <= replica.applied) continue;
    if (pendingSplit(turn, replica) === undefined) continue;
    if (replica.damaged!.isVoluntary === true) {
      returnToService(turn, replica);
      continue;
    }
    turn.defersSwaps = true;
    drive(turn, withReplica(replica, { damaged: undefined }), { type: "data_recovered" });
    turn.defersSwaps = false;
    turn.damage.push(cause);
    // A swap that stays deferred reports its damage again, for the region that now has its key.
    applyDeferred(turn, keyRangeOf(replica.region));
    quarantineLostSwaps(turn);
    quarantineDamaged(turn);
  }
}

export function quarantineLostSwaps(turn: DiskTurn): void {
  const detail = "a compare-and-swap in the log could not read its key";
  for (const { swap, isLost } of turn.deferredSwaps) {
    if (isLost !== true) continue;
    for (const replica of turn.replicas.overlapping(swap.key, keyAfter(swap.key))) {
      // A memtable that lacks the swap may be frozen already.
      stepDisk(turn, { type: "quarantine", region: regionId(replica) });
      if (replica.damaged !== undefined && replica.damaged.cause === undefined) continue;
      const { file, offset } = turn.damage.at(-1)!;
      drive(turn, quarantine(turn, replica, { file, offset, detail }), {
        type: "request_snapshot",
      });
    }
  }
}

export function continueRereading(turn: DiskTurn): void {
  const { disk } = turn;
  if (disk.toReread.length === 0 || isWaiting(turn, "reread", 0)) return;
  const passed = new Set<TableDamage | undefined>();
  for (const damage of disk.toReread.slice(0, REREADS_PER_STEP)) {
    const table = findTable(turn.data.current(), damage.table);
    if (table !== undefined && damage.reason === "unreadable") noteFailingFile(turn, damage.file);
    // A table leaves the tree only when all that is needed of it has been read.
    const read = tryRead(turn, "reread", 0, (view) =>
      table === undefined ? true : isReadableAt(view.disk, table, damage.start),
    );
    if (read.type !== "value") break;
    disk.toReread = disk.toReread.slice(1);
    if (read.value) passed.add(damage);
    const { version, damaged } = turn.storage.tree;
    const isObsolete = !read.value && isCovered(version, damage);
    if (isObsolete) stepDisk(turn, { type: "purge", table: table! });
    if ((read.value || isObsolete) && damaged.get(damage.table) === damage)
      stepDisk(turn, { type: "readable", table: damage.table });
    if (latentDamage(turn.storage).includes(damage)) updateLatent(turn, damage, read.value);
  }
  if (passed.size === 0) return;
  for (const region of idMap.values(turn.replicas.worklists.unsettled)) {
    // Applying the entries of one replica may change others.
    const replica = turn.replicas.get(region);
    if (passed.has(replica?.damaged?.cause) && replica!.raft.restoring === undefined)
      endQuarantine(turn, replica!);
  }
  recordUnreadable(turn);
}

/** Damage stays listed until its table is gone, so that a failed purge is repeated. */
function updateLatent(turn: DiskTurn, damage: TableDamage, isGone: boolean): void {
  if (isGone) {
    const rest = latentDamage(turn.storage).filter((other) => other !== damage);
    return stepDisk(turn, { type: "verified", change: { damage: rest } });
  }
  clearOwnerless(turn, damage);
  // A purge needs durable range tombstones, and an idle store would not flush them.
  const { version, layers } = turn.storage.tree;
  if (layers.length === 0 && !turn.data.isExposed(damage, damage) && !isCovered(version, damage))
    turn.wantsFreeze = true;
}

function endQuarantine(turn: DiskTurn, replica: Replica): void {
  const region = regionId(replica);
  assert(!turn.storage.tree.toQuarantine.has(region), "only a complete replica serves again");
  const cause = applyDeferred(turn, keyRangeOf(replica.region));
  if (cause !== undefined)
    return turn.replicas.put(withReplica(replica, { damaged: { ...replica.damaged!, cause } }));
  const fields = { region, peer: replica.peer.id, file: replica.damaged!.file };
  turn.effects.push({ type: "log", level: "warn", message: QUARANTINE_ENDED, fields });
  returnToService(turn, replica);
}

export function returnToService(turn: DiskTurn, replica: Replica): void {
  turn.events.push({ type: "role_changed", region: regionId(replica) });
  drive(turn, withReplica(replica, { damaged: undefined }), { type: "data_recovered" });
}

const causesOf = ({ replicas }: DiskTurn): readonly TableDamage[] =>
  idMap
    .values(replicas.worklists.unsettled)
    .flatMap((region) => replicas.get(region)?.damaged ?? [])
    .flatMap(({ cause, isVoluntary }) => (isVoluntary === true ? [] : (cause ?? [])));

/** Without this record, the damage is found again only by the next read of it. */
function recordUnreadable(turn: DiskTurn): void {
  const tables = [...new Set(causesOf(turn).map(({ table }) => table))].sort((a, b) => a - b);
  if (tables.join() !== turn.storage.tree.toVerify.join())
    stepDisk(turn, { type: "unreadable", tables });
}
