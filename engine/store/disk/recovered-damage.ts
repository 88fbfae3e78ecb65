/**
 * Decides at a start which replicas are quarantined. The manifest names those that may be
 * incomplete. Releases before 0.9.0 named every replica of which a read had failed, so a replica is
 * released if its files prove that it lacks nothing.
 */
import { idKey } from "../../base/big-endian.ts";
import type { LogIndex, RegionId } from "../../base/ids.ts";
import { intersecting, keyRangeOf } from "../../base/range-set.ts";
import { EVERYWHERE } from "../../base/range.ts";
import * as tree from "../../base/tree.ts";
import type { Region } from "../../protocol/gen/metapb.ts";
import { exposed, findDamage, needsNoTable } from "../../region/damage.ts";
import { applyDeferred } from "../../region/deferred-swaps.ts";
import { epochOf } from "../../region/descriptor.ts";
import { drive } from "../../region/drive.ts";
import { quarantinedBefore } from "../../region/quarantine.ts";
import { regionId } from "../../region/replica.ts";
import { findTable, tablesMeeting } from "../../storage/lsm/damage.ts";
import type { Recovered } from "../../storage/types.ts";
import { quarantineDamaged, quarantineLostSwaps } from "./damage.ts";
import { stepDisk } from "./io.ts";
import type { DiskTurn } from "./turn.ts";
import { unite } from "../../storage/lsm/range-tombstones.ts";

/** A replica as of the last flush. */
export interface Flushed {
  readonly region: Region;
  readonly applied: LogIndex;
}

/** `begun` has the descriptors before replay, so that regions split off since inherit. */
export function recoverQuarantine(
  turn: DiskTurn,
  begun: ReadonlyMap<RegionId, Region>,
  known: ReadonlyMap<number, Flushed>,
  recovered: Recovered,
): void {
  const { quarantined, groups, history } = recovered;
  const incomplete: Region[] = [];
  let lost = history.compacted;
  const damage = recovered.damage.filter(({ table }) => findTable(turn.data.current(), table));
  for (const id of quarantined) {
    const replaced = groups.some(({ region, restored }) => region === id && restored !== undefined);
    if (replaced) continue;
    const regions = [begun.get(id) ?? [], replayedSources(turn, known, id)].flat();
    const hasApplied =
      turn.replicas.get(id)?.damaged === undefined && hasAppliedAll(turn, recovered, known.get(id));
    if (!hasApplied) lost = unite(lost, regions.map(keyRangeOf));
    if (regions.some((region) => intersecting(lost, keyRangeOf(region)).length > 0)) {
      incomplete.push(...regions);
      continue;
    }
    stepDisk(turn, { type: "end_quarantine", region: id });
    damage.push(...regions.flatMap((region) => findDamage(turn, keyRangeOf(region))));
  }
  for (const { startKey, endKey } of incomplete) {
    for (const replica of turn.replicas.overlapping(startKey, endKey)) {
      stepDisk(turn, { type: "quarantine", region: regionId(replica) });
      drive(turn, quarantinedBefore(replica, lost, turn.now.wallMs), { type: "request_snapshot" });
    }
  }
  applyDeferred(turn, EVERYWHERE);
  quarantineLostSwaps(turn);
  for (const one of damage) turn.damage.push(...exposed(turn, one));
  quarantineDamaged(turn);
}

/**
 * True if the flushed data is known to have the effect of each applied entry. A replica can have
 * passed a swap whose key it could not read, or an ingestion whose tables it lacked.
 */
function hasAppliedAll(
  { wire, regionConfig }: DiskTurn,
  { history, groups, stack }: Recovered,
  flushed: Flushed | undefined,
): boolean {
  if (flushed === undefined) return true;
  const { region, applied } = flushed;
  // A replica that has never had a peer has made all its tables, and only raw keys are swapped.
  const hasOnlyVersions =
    regionConfig.raw.apiV2 !== true &&
    tablesMeeting(stack, keyRangeOf(region)).every(({ summary }) => summary?.hasRawKeys === false);
  if (epochOf(region).confVer === 1 && region.peers.length === 1 && hasOnlyVersions) return true;
  const before = tree.get(history.applyStates, idKey(region.id))?.applied;
  const group = groups.find((one) => one.region === region.id);
  if (before === undefined || group === undefined) return false;
  const since = group.entries.filter(({ index }) => index > before && index <= applied);
  return since.length === applied - before && since.every((entry) => needsNoTable(entry, wire));
}

/** The sources of merges since the last flush in which region `id` was the source or the target. */
function replayedSources(
  turn: DiskTurn,
  known: ReadonlyMap<number, Flushed>,
  id: RegionId,
): readonly Region[] {
  return [...known.values()].flatMap(({ region }) => {
    const target = turn.replicas.tombstone(region.id as RegionId)?.mergedInto;
    return target !== undefined && (target === id || region.id === id) ? [region] : [];
  });
}
