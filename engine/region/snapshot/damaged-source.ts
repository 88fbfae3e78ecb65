/**
 * A leader with damage cannot repair a follower. That follower still has its log and its vote, so
 * the leader keeps serving. Only a peer that needs a snapshot to catch up quarantines it.
 */
import type { PeerId } from "../../base/ids.ts";
import type { TableDamage } from "../../storage/table/types.ts";
import { regionId, type Replica, storeOf } from "../replica.ts";
import type { Turn } from "../turn.ts";

const isRepair = ({ raft }: Replica, to: PeerId): boolean =>
  raft.peers.find(({ peer }) => peer === to)?.state !== "snapshot";

/** A snapshot could not be generated because of `damage`. */
export function noteDamagedSource(turn: Turn, replica: Replica, damage: TableDamage): void {
  const isLatent = replica.outgoing.every(({ to }) => isRepair(replica, to));
  if (isLatent) turn.tree.noteLatentDamage(damage);
  else turn.damage.push(damage);
}

/** Returns true after telling `to` that this replica has no intact data for its repair. */
export function refuseRepair(turn: Turn, replica: Replica, to: PeerId): boolean {
  const store = storeOf(replica, to);
  if (store === undefined || !isRepair(replica, to)) return false;
  if (replica.damaged === undefined && !turn.tree.hasLatentDamage(replica.region)) return false;
  const address = { region: regionId(replica), from: replica.peer.id as PeerId, to };
  const answer = { index: replica.applied, attempt: 0, next: 0, status: "unavailable" } as const;
  turn.effects.push({
    type: "send",
    to: store,
    message: { type: "snapshot_ack", ...address, ...answer },
  });
  return true;
}
