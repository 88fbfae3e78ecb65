/** The apply states that a flush makes durable. */
import { idKey } from "../../base/big-endian.ts";
import type { LogIndex } from "../../base/ids.ts";
import * as tree from "../../base/tree.ts";
import { isInitialized } from "../../region/descriptor.ts";
import { encodeTombstone, hasFieldsBeforeWrites } from "../../region/meta.ts";
import { regionId, type Replica } from "../../region/replica.ts";
import { applyStateOf } from "../../region/snapshot/restore.ts";
import type { ApplyState } from "../../storage/lsm/types.ts";
import type { DiskTurn } from "./turn.ts";

/**
 * How far everything applied goes at this moment: an apply state for each replica with data, and
 * one with `applied` 0 for each tombstone.
 */
export function applyStatesOf(turn: DiskTurn): readonly ApplyState[] {
  const applyStates = turn.replicas
    .all()
    .filter(({ region }) => isInitialized(region))
    .map((replica) => unchangedState(turn, replica) ?? applyStateOf(turn, replica));
  const here = new Set(applyStates.map(({ region }) => region));
  for (const [, tombstone] of tree.entries(turn.replicas.done().tombstones)) {
    // A region that is here again needs no tombstone: its own peer id is the newer one.
    if (here.has(tombstone.region)) continue;
    applyStates.push({
      region: tombstone.region,
      applied: 0 as LogIndex,
      appliedTerm: 0 as ApplyState["appliedTerm"],
      meta: encodeTombstone(tombstone, turn.wire),
    });
  }
  return applyStates.sort((a, b) => a.region - b.region);
}

/** An idle region keeps its record of applied writes, which is costly to encode at every flush. */
function unchangedState({ storage, wire }: DiskTurn, replica: Replica): ApplyState | undefined {
  if (replica.appliedWrites === undefined) return undefined;
  const { applied, appliedTerm, region, peer, merge } = replica;
  const known = tree.get(storage.tree.applyStates, idKey(regionId(replica)));
  if (known?.applied !== applied || known.appliedTerm !== appliedTerm) return undefined;
  // Only entries change the record, but GC also changes the descriptor.
  return hasFieldsBeforeWrites(known.meta, region, peer.id, wire, merge) ? known : undefined;
}
