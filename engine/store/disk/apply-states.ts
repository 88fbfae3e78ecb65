/** The apply states that a flush makes durable. */
import * as idMap from "../../base/id-map.ts";
import type { LogIndex, RegionId } from "../../base/ids.ts";
import * as tree from "../../base/tree.ts";
import { isInitialized } from "../../region/descriptor.ts";
import { encodeTombstone } from "../../region/meta.ts";
import type { Replica } from "../../region/replica.ts";
import { applyStateOf } from "../../region/restore-snapshot.ts";
import type { ApplyState } from "../../storage/lsm/types.ts";
import type { DiskTurn } from "./turn.ts";
import { withLists } from "../../region/worklists.ts";

/**
 * The apply states of the replicas that have changed since the last call, and one with `applied` 0
 * for each tombstone. `removed` lists the changed regions that have neither data nor a tombstone.
 */
export function takeApplyStates(turn: DiskTurn): {
  readonly applyStates: readonly ApplyState[];
  readonly removed: readonly RegionId[];
} {
  const { replicas } = turn;
  const withData = (region: RegionId): Replica | undefined => {
    const replica = replicas.get(region);
    return replica !== undefined && isInitialized(replica.region) ? replica : undefined;
  };
  const applyStates: ApplyState[] = [];
  const removed: RegionId[] = [];
  // A quarantine may reach the manifest after the removal of its replica.
  const { quarantined, toQuarantine } = turn.storage.tree;
  const changed = idMap.values(replicas.worklists.unfrozen);
  for (const region of new Set([...changed, ...quarantined, ...toQuarantine.keys()])) {
    const replica = withData(region);
    if (replica !== undefined) applyStates.push(applyStateOf(turn, replica));
    else if (replicas.tombstone(region) === undefined) removed.push(region);
  }
  for (const [, tombstone] of tree.entries(replicas.done().tombstones)) {
    // A region that is here again needs no tombstone: its own peer id is the newer one.
    if (withData(tombstone.region) !== undefined) continue;
    applyStates.push({
      region: tombstone.region,
      applied: 0 as LogIndex,
      appliedTerm: 0 as ApplyState["appliedTerm"],
      meta: encodeTombstone(tombstone, turn.wire),
    });
  }
  replicas.worklists = withLists(replicas.worklists, { unfrozen: idMap.empty() });
  return { applyStates: applyStates.sort((a, b) => a.region - b.region), removed };
}
