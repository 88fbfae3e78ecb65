/**
 * Applies the entries of a merge (docs/design/regions.md#merges). The source's log decides:
 * whichever of `seal` and `rollback` comes first makes the other void. Data does not move.
 */
import { assert, unreachable } from "../base/assert.ts";
import { Region, RegionEpoch } from "../protocol/gen/metapb.ts";
import type { MergeEntry } from "./command.ts";
import { epochOf, idOf } from "./descriptor.ts";
import { destroy } from "./destroy.ts";
import { quarantine } from "./quarantine.ts";
import { logCommit } from "./records.ts";
import { regionId, type Replica, withReplica } from "./replica.ts";
import type { Turn } from "./turn.ts";
import {
  areMergeable,
  endsAtStartOf,
  isMergeFlushed,
  isReservedFor,
  type MergeState,
  mergingFrom,
} from "./merge-state.ts";
import { mergedMarks } from "./backup-marks.ts";
import { mergedCollectedTs } from "./collected.ts";
import { inheritGaps } from "./feed-gaps.ts";
import type { LogIndex } from "../base/ids.ts";
import { mergedWrites } from "./applied-writes.ts";

/** Returns `replica` unchanged if the entry is void. */
export function applyMerge(turn: Turn, replica: Replica, entry: MergeEntry): Replica {
  const { region, merge } = replica;
  const { version, confVer } = epochOf(region);
  const { step, other } = entry;
  if (entry.version !== version) return replica;
  const canJoin = merge === undefined && entry.confVer === confVer && areMergeable(region, other);
  const join = (phase: MergeState["phase"]): Replica["merge"] =>
    mergingFrom({ phase, other }, replica.applied, turn.now.monotonicMs);
  switch (step) {
    case "prepare":
      return canJoin ? withNextVersion(turn, replica, join("prepared")) : replica;
    case "reserve":
      return canJoin ? withReplica(replica, { merge: join("reserved") }) : replica;
    case "seal":
      if (merge?.phase !== "prepared") return replica;
      return withReplica(replica, { merge: { ...merge, phase: "sealed" } });
    case "rollback":
      if (merge?.phase !== "prepared") return replica;
      log(turn, "region merge rolled back", region, other);
      return withNextVersion(turn, replica, undefined);
    case "commit":
      return isReservedFor(replica, other) ? commit(turn, replica, entry) : replica;
    case "release":
      return isReservedFor(replica, other) ? withReplica(replica, { merge: undefined }) : replica;
    default:
      return unreachable(step);
  }
}

/**
 * True if the target must stop before `entry`. A commit discards the source's log, so the source
 * must be flushed. It was when the merge was sealed, but a snapshot may have replaced it since.
 * Recovery repeats only the commits that the source's tombstone records.
 */
export function mustAwaitSource(turn: Turn, target: Replica, { step, other }: MergeEntry): boolean {
  if (step !== "commit" || !isReservedFor(target, other)) return false;
  if (turn.replaying) return turn.replicas.tombstone(idOf(other))?.mergedInto !== target.region.id;
  const source = localSource(turn, target);
  return source === undefined || !isMergeFlushed(source);
}

/** This store's replica of the source that `target` is reserved for, if it is prepared for that. */
export function localSource(turn: Turn, target: Replica): Replica | undefined {
  if (target.merge === undefined) return undefined;
  const source = turn.replicas.get(idOf(target.merge.other));
  return source?.merge !== undefined && isReservedFor(target, source.region) ? source : undefined;
}

/** The new version voids every request that was admitted before. */
function withNextVersion(turn: Turn, replica: Replica, merge: Replica["merge"]): Replica {
  const epoch = epochOf(replica.region);
  const regionEpoch = RegionEpoch.make({ ...epoch, version: epoch.version + 1 });
  turn.events.push({ type: "epoch_changed", region: regionId(replica), cause: "merge" });
  const region = Region.make({ ...replica.region, regionEpoch });
  const changed = withReplica(replica, { region, merge });
  turn.inheritSafeTs(changed, [replica]);
  return changed;
}

function commit(turn: Turn, target: Replica, { other, appliedWrites }: MergeEntry): Replica {
  const source = localSource(turn, target);
  assert(turn.replaying || source !== undefined, "a merge commits where its source is");
  assert(
    turn.replaying || (source !== undefined && isMergeFlushed(source)),
    "a merge discards its source's log only after a flush",
  );
  const merged = withReplica(cancelPendingGeneration(turn, target), {
    region: Region.make({
      ...union(target.region, other, target.applied),
      collectedTs: mergedCollectedTs(target.region, source?.region),
    }),
    merge: undefined,
    appliedWrites: mergedWrites(target.appliedWrites, appliedWrites),
    mergedAt: target.applied,
    splitAt: target.applied,
  });
  // Recovery must reach this entry whenever it finds the source's tombstone.
  logCommit(turn, merged);
  if (source !== undefined) turn.inheritSafeTs(merged, [target, source]);
  if (source !== undefined) destroy(turn, source, epochOf(source.region), regionId(target));
  turn.replicas.put(merged);
  turn.events.push({ type: "removed", region: idOf(other) });
  turn.events.push({ type: "epoch_changed", region: regionId(merged), cause: "merge" });
  log(turn, "regions merged", other, merged.region);
  return source?.damaged === undefined ? merged : quarantine(turn, merged, source.damaged);
}

function union(target: Region, source: Region, index: LogIndex): Region {
  const [left, right] = endsAtStartOf(source, target) ? [source, target] : [target, source];
  const { confVer, version } = epochOf(target);
  return Region.make({
    ...target,
    startKey: left.startKey,
    endKey: right.endKey,
    backupMarks: mergedMarks(target, source),
    feedGaps: inheritGaps(target.feedGaps, source.feedGaps, index),
    regionEpoch: RegionEpoch.make({
      confVer,
      version: Math.max(version, epochOf(source).version) + 1,
    }),
  });
}

/**
 * Snapshot tables that were ordered for the old range could get the new descriptor and lack the
 * source's data. Followers that wait for them have them ordered again.
 */
function cancelPendingGeneration(turn: Turn, replica: Replica): Replica {
  const { generation } = replica;
  if (generation?.ticket === undefined || generation.made !== undefined) return replica;
  turn.tree.release(generation.ticket);
  return withReplica(replica, { generation: undefined });
}

function log(turn: Turn, message: string, source: Region, target: Region): void {
  const fields = { source: source.id, target: target.id };
  turn.effects.push({ type: "log", level: "info", message, fields });
}
