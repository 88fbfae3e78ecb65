/**
 * Quarantines replicas with corrupt data. Such a replica serves no requests, applies nothing, gives
 * up leadership and requests a snapshot, which replaces its whole range. It deletes nothing. So if
 * the cause is a failed read, the quarantine also ends when that read succeeds
 * (`store/disk/damage.ts`).
 */
import type { TableDamage } from "../storage/table/types.ts";
import { abandon } from "./destroy.ts";
import { regionNotFound } from "./errors.ts";
import { cancelGeneration } from "./snapshot/generation.ts";
import { type Damaged, type Replica, regionId, withReplica } from "./replica.ts";
import type { Turn } from "./turn.ts";
import type { KeyRange } from "../base/range.ts";

/** A failed read of a table, or another reason to distrust a replica. */
type Finding = TableDamage | Omit<Damaged, "sinceMs">;

const UNTIL_READABLE =
  "corruption detected: the replica is quarantined until its data can be read again or another replica replaces it";
const UNTIL_REPLACED =
  "corruption detected: the replica may be incomplete, and is quarantined. Only another replica or an operator can repair it";

/** Quarantines `replica`. The caller must then give its Raft group `request_snapshot`. */
export function quarantine(turn: Turn, replica: Replica, damage: Finding): Replica {
  const region = regionId(replica);
  turn.effects.push({
    type: "log",
    level: "error",
    message: "table" in damage || damage.cause !== undefined ? UNTIL_READABLE : UNTIL_REPLACED,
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
export function takeOutOfService(turn: Turn, replica: Replica, damage: Finding): Replica {
  const reason = "the replica is quarantined because its data is corrupt";
  abandon(turn, replica, reason, regionNotFound(regionId(replica)));
  const cause = "table" in damage ? damage : damage.cause;
  // Until the next flush, a replay finds the cause again. An earlier record would also quarantine
  // the regions of an unflushed split.
  if (cause === undefined) turn.tree.quarantine(replica.region);
  const damaged: Damaged = {
    cause,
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

/** A replica that was quarantined before the store was started, and may be incomplete. */
export const quarantinedBefore = (
  replica: Replica,
  lost: readonly KeyRange[],
  nowMs: number,
): Replica =>
  withReplica(replica, {
    damaged: {
      file: "",
      offset: 0,
      detail: "quarantined before the last restart",
      lost,
      sinceMs: nowMs,
    },
  });
