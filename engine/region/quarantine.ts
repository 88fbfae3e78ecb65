/**
 * Quarantines replicas with corrupt data. The quarantine is durable. Such a replica serves no
 * requests, gives up leadership and requests a snapshot, which replaces its whole range. If no
 * replica has an intact copy, it stays quarantined.
 */
import type { TableDamage } from "../storage/table/types.ts";
import { abandon } from "./destroy.ts";
import { regionNotFound } from "./errors.ts";
import { cancelGeneration } from "./snapshot/generation.ts";
import { type Damaged, type Replica, regionId, withReplica } from "./replica.ts";
import type { Turn } from "./turn.ts";

/** Quarantines `replica`. The caller must then give its Raft group `request_snapshot`. */
export function quarantine(
  turn: Turn,
  replica: Replica,
  damage: Pick<TableDamage, "file" | "offset" | "detail">,
): Replica {
  const region = regionId(replica);
  turn.effects.push({
    type: "log",
    level: "error",
    message: "corruption detected: the replica is quarantined until a snapshot replaces it",
    fields: {
      region,
      peer: replica.peer.id,
      file: damage.file,
      offset: damage.offset,
      detail: damage.detail,
    },
  });
  return takeOutOfService(turn, replica, damage);
}

/** `quarantine` without its log line. */
export function takeOutOfService(
  turn: Turn,
  replica: Replica,
  damage: Pick<TableDamage, "file" | "offset" | "detail">,
): Replica {
  const reason = "the replica is quarantined because its data is corrupt";
  abandon(turn, replica, reason, regionNotFound(regionId(replica)));
  turn.tree.quarantine(replica.region);
  const damaged: Damaged = {
    file: damage.file,
    offset: damage.offset,
    detail: damage.detail,
    sinceMs: turn.now.wallMs,
  };
  const idle = cancelGeneration(turn, replica).replica;
  return withReplica(idle, { damaged, pending: [], reads: [] });
}

/**
 * Quarantines `replica` before its next entry, which it cannot apply. To skip the entry would make
 * its data differ from that of replicas with an intact copy.
 */
export function quarantineForEntry(turn: Turn, replica: Replica, reason: string): Replica {
  if (replica.damaged !== undefined) return replica;
  const detail = `Raft entry ${replica.applied + 1} is malformed (${reason}). If no replica can apply it, restore the range from a backup`;
  return quarantine(turn, replica, { file: "", offset: 0, detail });
}

/** A replica that was found to be damaged before the store was started. */
export const quarantinedBefore = (replica: Replica, nowMs: number): Replica =>
  withReplica(replica, {
    damaged: { file: "", offset: 0, detail: "quarantined before the last restart", sinceMs: nowMs },
  });
