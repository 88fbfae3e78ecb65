/**
 * The Raft checkers of a group, called together. After every step of a server the groups that
 * changed are looked at again; a member whose state is the same value as before costs one
 * comparison.
 */
import type { PeerId } from "../../engine/base/ids.ts";
import type { RaftState } from "../../engine/raft/state.ts";
import type { RaftMessage } from "../../engine/raft/types.ts";
import { isInitialized } from "../../engine/region/descriptor.ts";
import type { Replica } from "../../engine/region/replica.ts";
import {
  PLACEMENT_CHANGED,
  RAFT_MESSAGE_PRODUCED,
  REPLICA_CHANGED,
  REPLICA_REMOVED,
} from "../kernel/events.ts";
import { emit, on } from "../kernel/run-state.ts";
import type { Machine, World } from "../kernel/world.ts";
import { checkConfiguration } from "./configurations.ts";
import { groupChecker, groupOf, memberOf, PEER_CHANGED, type PeerChange } from "./group.ts";
import { checkLeases } from "./leases.ts";
import { checkAcknowledged, checkPromises, notePromise } from "./promises.ts";
import {
  checkCandidate,
  checkChange,
  checkCommitted,
  checkElection,
  checkLog,
  checkMonotone,
  checkOwnTerm,
} from "./raft-safety.ts";

export function watchRaftGroups(world: World): void {
  on(world, RAFT_MESSAGE_PRODUCED, recordSentMessage);
  on(world, REPLICA_CHANGED, (_, machine, before, replica) => {
    const { region, peer, raft } = replica;
    if (raft !== before?.raft) checkRaftPeer(world, machine, region.id, peer.id as PeerId, raft);
    if (region !== before?.region) noteRange(world, replica);
  });
  // A removed replica holds no lease and keeps no promise.
  on(world, REPLICA_REMOVED, (_world, _machine, { region, peer }) => {
    const member = groupChecker(world)
      .groups.get(region.id)
      ?.members.get(peer.id as PeerId);
    if (member !== undefined) member.raft = undefined;
  });
  on(world, PLACEMENT_CHANGED, (_, machine, { joining, raft }) => {
    if (joining === undefined) checkRaftPeer(world, machine, 0, raft.config.id, raft);
  });
}

/** Checks one peer after a step of its server. */
export function checkRaftPeer(
  world: World,
  machine: Machine,
  region: number,
  peer: PeerId,
  raft: RaftState,
): void {
  const group = groupOf(groupChecker(world), region);
  const member = memberOf(group, peer, machine);
  const sameLife = member.incarnation === machine.incarnation && member.raft !== undefined;
  const before = sameLife ? member.raft : undefined;
  if (before === raft) return;
  const change: PeerChange = { world, group, member, before, raft };
  if (before === undefined) {
    checkPromises(change);
    // What a disk gave back is compared from its first entry on.
    member.logIndex = 0;
    member.logTerm = 0;
    member.committedIndex = 0;
  }
  checkMonotone(change);
  checkElection(change);
  checkLog(change);
  checkCommitted(change);
  checkOwnTerm(change);
  checkConfiguration(change);
  checkChange(change);
  checkCandidate(change);
  member.machine = machine;
  member.raft = raft;
  member.incarnation = machine.incarnation;
  checkAcknowledged(change);
  checkLeases(change);
  emit(world, PEER_CHANGED, group, member, before, raft);
}

/** Records the votes and acknowledgements that a peer sends. */
export function recordSentMessage(
  world: World,
  machine: Machine,
  region: number,
  from: PeerId,
  to: PeerId,
  message: RaftMessage,
): void {
  const type = message.type;
  if (type !== "vote_response" && type !== "append_response") return;
  const group = groupOf(groupChecker(world), region);
  notePromise({ world, group, member: memberOf(group, from, machine) }, to, message);
}

/** Records a region's range, which is needed if all its replicas are lost. */
function noteRange(world: World, { region }: Replica): void {
  if (!isInitialized(region)) return;
  const group = groupOf(groupChecker(world), region.id);
  const version = region.regionEpoch?.version ?? 0;
  if (version < (group.range?.version ?? 0)) return;
  group.range = { start: region.startKey, end: region.endKey, version };
}
