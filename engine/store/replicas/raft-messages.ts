/**
 * Hands Raft messages to their replicas, and creates or removes replicas as the messages require.
 */
import type { LogIndex, PeerId, StoreId, Term } from "../../base/ids.ts";
import { Peer, type Region, RegionEpoch } from "../../protocol/gen/metapb.ts";
import { NO_MEMBERS } from "../../raft/configuration.ts";
import { restore, start, withPromiseUntil } from "../../raft/start.ts";
import type { RaftMessage } from "../../raft/types.ts";
import {
  epochOf,
  isInitialized,
  isStale,
  peerById,
  unknownRegion,
} from "../../region/descriptor.ts";
import { canLeave, destroy } from "../../region/destroy.ts";
import { drive } from "../../region/drive.ts";
import { tellRemoved } from "../../region/members.ts";
import { raftConfig } from "../../region/raft-config.ts";
import { rememberPeers, newReplica, type Replica, withReplica } from "../../region/replica.ts";
import { canRestore } from "../../region/restore-snapshot.ts";
import type { PeerRemoved, RaftEnvelope } from "../../region/types.ts";
import type { RecoveredGroup } from "../../storage/types.ts";
import { runLockChecks } from "../timestamps/lock-checks.ts";
import { removeStaleSources } from "./stale.ts";
import { excludeOlderPeers, lookUp } from "./tombstones.ts";
import { tombstoneWatermark } from "../disk/tombstone-records.ts";
import type { PeerCheck } from "../pd/state.ts";
import type { ReplicasTurn } from "./turn.ts";
import { assert } from "../../base/assert.ts";
import { noteRegion } from "./pending-splits.ts";

export function onRemoved(turn: ReplicasTurn, replica: Replica, message: PeerRemoved): void {
  const newer = message.confVer > epochOf(replica.region).confVer;
  if (newer && canLeave(turn, replica)) destroy(turn, replica, message);
}

export function onEnvelope(
  turn: ReplicasTurn,
  from: StoreId,
  envelope: RaftEnvelope,
  existing: Replica | undefined,
): void {
  const replica = receiverOf(turn, from, envelope, existing);
  if (replica === undefined) return;
  if (isRequest(envelope.message) && isOutsider(replica, envelope)) {
    tellRemoved(turn, replica, from, envelope.from);
    return;
  }
  const acquainted = withSender(withMessageEpoch(replica, envelope), envelope.from, from);
  const { message } = envelope;
  // Raft may take a snapshot only once its data is here; the leader will offer it again.
  if (message.type === "snapshot" && !canRestore(turn, acquainted, message.metadata)) return;
  if (message.type === "read_index_request" && message.note.length > 0) {
    const note = runLockChecks(turn, message.note);
    if (note === undefined) return;
    const answered = { ...message, note };
    drive(turn, acquainted, { type: "received", from: envelope.from, message: answered });
    return;
  }
  drive(turn, acquainted, { type: "received", from: envelope.from, message });
}

const isRequest = ({ type }: RaftMessage): boolean =>
  type === "vote_request" || type === "append_request" || type === "heartbeat_request";

/** True if the sender is a removed peer with a stale epoch. */
const isOutsider = ({ region }: Replica, envelope: RaftEnvelope): boolean =>
  isInitialized(region) &&
  peerById(region, envelope.from) === undefined &&
  envelope.confVer < epochOf(region).confVer;

/** Finds or creates the replica for `envelope`. Undefined if the message must be dropped. */
function receiverOf(
  turn: ReplicasTurn,
  from: StoreId,
  envelope: RaftEnvelope,
  existing: Replica | undefined,
): Replica | undefined {
  if (existing !== undefined) {
    if (existing.peer.id === envelope.to) return existing;
    if (existing.peer.id > envelope.to) return undefined;
    // The region has put a newer peer on this store, so the one that is here was removed.
    if (!isStale(epochOf(existing.region), withEpoch(existing.region, envelope))) return undefined;
    if (!canLeave(turn, existing)) return undefined;
    destroy(turn, existing, envelope);
  }
  if (envelope.message.type === "vote_request") removeStaleSources(turn, envelope);
  if (isRequest(envelope.message)) noteRegion(turn, envelope.region, envelope.version, envelope);
  if (!mayCreate(turn, envelope)) return undefined;
  if (envelope.to > tombstoneWatermark(turn)) return create(turn, from, envelope);
  lookUp(turn, { type: "check_peer", region: envelope.region, from, envelope });
  return undefined;
}

/** Creates a peer below the tombstone watermark if `current`, from PD, lists it. */
export function onPeerCheck(
  turn: ReplicasTurn,
  { region, from, envelope }: PeerCheck,
  current: Region | undefined,
): void {
  if (current === undefined || peerById(current, envelope.to) === undefined) return;
  if (turn.replicas.get(region) !== undefined || !mayCreate(turn, envelope)) return;
  onEnvelope(turn, from, envelope, create(turn, from, envelope));
}

/** An uninitialized replica takes its epoch from a message, so it is never too new. */
const withEpoch = (region: Region, { confVer, version }: RaftEnvelope): Region => ({
  ...region,
  regionEpoch: RegionEpoch.make({ confVer, version }),
});

function mayCreate(turn: ReplicasTurn, envelope: RaftEnvelope): boolean {
  if (!isRequest(envelope.message) || envelope.version === 0 || envelope.region === 0) return false;
  const gone = turn.replicas.tombstone(envelope.region);
  if (gone?.mergedInto !== undefined) return false;
  if (gone !== undefined && gone.peer >= envelope.to) return false;
  const asleep = turn.replicas.sleeping(envelope.region);
  if (asleep !== undefined && hasLog(asleep)) return false;
  // An overlapping parent must apply its split first. A later region is no parent: the candidate
  // may need this vote to learn that it has split that region off (`pending-splits.ts`).
  const isCandidate = envelope.message.type === "vote_request";
  return turn.replicas
    .overlapping(envelope.startKey, envelope.endKey)
    .every(({ region }) => isCandidate && epochOf(region).version > envelope.version);
}

/** A recovered group with a log comes from a split, and waits for it to be applied again. */
const hasLog = ({ entries, truncated }: RecoveredGroup): boolean =>
  entries.length > 0 || truncated.index > 0;

function create(turn: ReplicasTurn, from: StoreId, envelope: RaftEnvelope): Replica {
  const nothing = {
    index: 0 as LogIndex,
    term: 0 as Term,
    configuration: NO_MEMBERS,
  };
  assert(turn.replicas.get(envelope.region) === undefined, "a store has one replica of a region");
  const config = raftConfig(turn, envelope.region, envelope.to);
  const asleep = turn.replicas.sleeping(envelope.region);
  const now = turn.now.monotonicMs;
  excludeOlderPeers(turn, envelope);
  turn.replicas.awake(envelope.region);
  // Keep a vote from before the restart.
  const raft =
    asleep === undefined
      ? start(config, nothing, now)
      : restore(config, { ...asleep, ...nothing, applied: nothing.index }, now);
  // While PD does not know the peer, it is unloaded between two campaigns. If it waited for an
  // election timeout each time, as after a restart, it would never vote.
  const untilMs = envelope.message.type === "vote_request" ? asleep?.promisedUntilMs : undefined;
  const replica = newReplica({
    region: withEpoch(unknownRegion(envelope.region), envelope),
    peer: Peer.make({ id: envelope.to, storeId: turn.store }),
    raft: untilMs === undefined ? raft : withPromiseUntil(raft, untilMs),
    applied: nothing.index,
    appliedTerm: nothing.term,
    configuration: nothing.configuration,
  });
  turn.replicas.put(replica);
  turn.effects.push({
    type: "log",
    level: "info",
    message: "replica created by a message",
    fields: { region: envelope.region, peer: envelope.to, from },
  });
  return replica;
}

/** Restores the epoch of an uninitialized replica, which a restart loses. */
function withMessageEpoch(replica: Replica, envelope: RaftEnvelope): Replica {
  const { region } = replica;
  if (isInitialized(region) || epochOf(region).confVer > 0) return replica;
  return withReplica(replica, { region: withEpoch(region, envelope) });
}

/** Caches the store of a peer that the descriptor does not list yet. */
function withSender(replica: Replica, peer: PeerId, store: StoreId): Replica {
  if (peerById(replica.region, peer) !== undefined) return replica;
  const known = replica.unlistedPeers.find(({ id }) => id === peer);
  if (known?.storeId === store) return replica;
  return rememberPeers(replica, [Peer.make({ id: peer, storeId: store })]);
}
