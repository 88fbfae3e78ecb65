/**
 * What feature levels 1 to 3 need. Their stores give no support, so a leader has a lease only while
 * it sends heartbeats, and its requests do not carry the commit index. It therefore stays awake
 * until it has been idle for `idleMs`. At level 1 nothing hibernates.
 */
import { allows } from "../../base/features.ts";
import { lacksCommit } from "../../raft/progress.ts";
import type { LeaseRequest } from "../../region/lease-messages.ts";
import { regionId, type Replica } from "../../region/replica.ts";
import { isRequested, markBusy } from "../../region/wake.ts";
import type { LeasesTurn } from "./turn.ts";
import { isPaced } from "./wake-queue.ts";

interface OlderProtocol {
  readonly request: (request: LeaseRequest) => LeaseRequest;
  /** For a leader that is awake and has applied its log. */
  readonly staysAwake: (turn: LeasesTurn, leader: Replica) => boolean;
}

/** Undefined from level 4. */
export const olderProtocol = ({ level }: LeasesTurn): OlderProtocol | undefined =>
  allows(level, "leader_leases") ? undefined : OLDER;

const OLDER: OlderProtocol = {
  request: ({ type, ts, regions }) => ({ type, ts, regions }),
  staysAwake(turn, leader) {
    const { hibernation } = turn.storeConfig;
    if (hibernation === undefined || !allows(turn.level, "hibernation")) return true;
    const { raft } = leader;
    const { busyAt, lastIndex } = turn.replicas.awakeEntry(regionId(leader))!;
    if (lastIndex !== raft.log.last) {
      markBusy(turn, leader);
      return true;
    }
    if (raft.peers.some((peer) => peer.matched === raft.commit && lacksCommit(peer, raft.commit)))
      return true;
    // Without clients, the region may hold a slot: it stays only for its next tick's heartbeat.
    const waitMs = isPaced(turn) && !isRequested(turn, leader) ? 1 : Infinity;
    return turn.now.monotonicMs - busyAt < Math.min(waitMs, hibernation.idleMs);
  },
};
