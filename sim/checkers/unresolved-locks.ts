/**
 * PD never lets stores collect at or above the commit of a transaction that still has a lock: the
 * primary's record could be removed, and the lock would then be rolled back. The start timestamp is
 * no bound, because a lock may arrive after the collector's scan and commit above its target.
 */
import { escaped } from "../../engine/base/bytes.ts";
import { safePointOf } from "../../engine/base/keyspace.ts";
import { Timestamp } from "../../engine/base/timestamp.ts";
import { decodeKey } from "../../engine/mvcc/keys.ts";
import { decodeLock } from "../../engine/mvcc/record/lock.ts";
import { PLACEMENT_CHANGED } from "../kernel/events.ts";
import { on } from "../kernel/run-state.ts";
import type { World } from "../kernel/world.ts";
import { allowedGc } from "./safe-points.ts";
import { checkName, passed, violated } from "./verdict.ts";
import { archiveOf } from "./version-archive.ts";

const UNRESOLVED_LOCKS = checkName("unresolved locks");

/** Subscribe after `watchSafePoints`, which records the points. */
export function watchUnresolvedLocks(world: World): void {
  let seen = { ...allowedGc(world) };
  on(world, PLACEMENT_CHANGED, (_, machine) => {
    const { safePoint, keyspaceSafePoints } = allowedGc(world);
    if (safePoint === seen.safePoint && keyspaceSafePoints === seen.keyspaceSafePoints) return;
    seen = { safePoint, keyspaceSafePoints };
    const problem = passedLock(world);
    if (problem === undefined) passed(world, UNRESOLVED_LOCKS);
    else violated(world, UNRESOLVED_LOCKS, `${machine.name} ${problem}`, { nodes: [machine.name] });
  });
}

function passedLock(world: World): string | undefined {
  const archive = archiveOf(world);
  const { safePoint, keyspaceSafePoints } = allowedGc(world);
  for (const [encoded, { record, addedAt }] of archive.heldLocks) {
    const [key, decoded] = [decodeKey(encoded), decodeLock(record)];
    if (key === undefined || !decoded.ok || archive.isUnknown(key)) continue;
    const { type, primary, startTs } = decoded.lock;
    if (type !== "put" && type !== "delete") continue;
    const commit = archive.versionsOf(primary).find((version) => version.startTs === startTs);
    // A prewrite that arrives after the commit is no part of it.
    if (commit === undefined || commit.addedAt < addedAt) continue;
    const point = safePointOf(commit.encoded, Timestamp(safePoint), keyspaceSafePoints);
    if (commit.commitTs <= point)
      return `lets stores collect at ${point}, but the transaction that committed at ${commit.commitTs} still locks "${escaped(key)}"`;
  }
  return undefined;
}
