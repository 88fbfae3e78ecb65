/**
 * The sending side of a snapshot. The tables are made once (see `generation.ts`); then each
 * follower gets their pieces (`transfer.ts`). The driver reads a piece whenever it is sent, so
 * a transfer keeps nothing in memory. Where the disk had no room for the tables, each is built
 * again when it is sent.
 */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { LogIndex, PeerId } from "../../base/ids.ts";
import { isLeader, term } from "../../raft/query.ts";
import type { RaftInput } from "../../raft/types.ts";
import { admitsBulk, chargeBulk } from "../bulk-limit.ts";
import { sendMessage } from "../envelope.ts";
import { tryRead } from "../try-read.ts";
import {
  ended,
  isUsable,
  isEnoughFor,
  advanceGeneration,
  type Sent,
  cancelGeneration,
} from "./generation.ts";
import {
  type OutgoingSnapshot,
  type Replica,
  regionId,
  type Sending,
  storeOf,
  withReplica,
} from "../replica.ts";
import { attemptAt } from "./attempt.ts";
import { encodeHead, type SnapshotHead } from "./head.ts";
import {
  fillWindow,
  MAX_WINDOW,
  type Moved,
  openWindow,
  pieceAt,
  pieceCount,
  rangeOfPiece,
  repeatPiece,
  slideWindow,
  windowShare,
} from "../transfer.ts";
import type { Turn } from "../turn.ts";
import type { FileRange, SnapshotAck } from "../types.ts";
import { buildTable } from "../../storage/lsm/jobs/unwritten.ts";
import type { ExtractJob } from "../../storage/lsm/types.ts";
import { noteSnapshotFailure, noteSnapshotSuccess } from "./failure.ts";
import { noteDamagedSource, refuseRepair } from "./damaged-source.ts";

const NOTHING: readonly RaftInput[] = [];

/** Raft wants a snapshot at or above `atLeast` to be sent to `to`. */
export function startSending(turn: Turn, replica: Replica, to: PeerId, atLeast: LogIndex): Sent {
  const known = replica.outgoing.find((other) => other.to === to);
  if (known !== undefined && (known.sending !== undefined || known.atLeast >= atLeast)) {
    return { replica, inputs: NOTHING };
  }
  const since = known?.since ?? turn.now.monotonicMs;
  const wanted: OutgoingSnapshot = { to, atLeast, since, sending: undefined };
  const waiting = withOutgoing(replica, known, wanted);
  // Corrupt data must not be sent.
  if (refuseRepair(turn, replica, to) || replica.damaged !== undefined)
    return failAllRequests(waiting, wanted);
  return advanceSending(turn, waiting);
}

/** Starts the transfers whose tables are ready, and requests the missing tables. */
export function advanceSending(turn: Turn, replica: Replica): Sent {
  let current = advanceGeneration(turn, replica);
  const inputs: RaftInput[] = [];
  const made = current.generation?.made;
  const mayBegin = made !== undefined && isLeader(current.raft) && isUsable(current, made);
  if (!mayBegin) return { replica: current, inputs };
  for (const snapshot of current.outgoing) {
    const { index, term: at } = made.metadata;
    if (snapshot.sending !== undefined || !isEnoughFor(snapshot, made.region, index)) continue;
    const now = turn.now.monotonicMs;
    const attempt = attemptAt(term(current.raft), now);
    current = sendPieces(
      turn,
      current,
      snapshot,
      { index, term: at, attempt, begunAt: now },
      openWindow(now),
      inputs,
    );
  }
  return { replica: current, inputs };
}

/** If a piece cannot be read, all transfers of these tables end. */
function sendPieces(
  turn: Turn,
  replica: Replica,
  snapshot: OutgoingSnapshot,
  transfer: Pick<Sending, "index" | "term" | "attempt" | "begunAt">,
  { window, pieces, isRepeated = false }: Moved & { readonly isRepeated?: boolean },
  inputs: RaftInput[],
): Replica {
  const { to } = snapshot;
  const store = storeOf(replica, to);
  const { made, source } = replica.generation ?? {};
  const { index, term: at, attempt } = transfer;
  const upTo = (next: number): Replica => {
    const sending = { ...transfer, ...window, next, isHeld: next < window.next };
    return withOutgoing(replica, snapshot, { ...snapshot, sending });
  };
  if (store === undefined || made === undefined) return upTo(window.next);
  const address = { region: regionId(replica), from: replica.peer.id as PeerId, to };
  for (const sequence of pieces) {
    // A repeated piece does not wait, so each transfer advances, however many there are.
    if (sequence > 0 && !isRepeated && !admitsBulk(turn)) return upTo(sequence);
    const content = pieceOf(turn, replica, made, source, sequence);
    if (content === undefined) {
      noteSnapshotFailure(turn, replica, "its tables cannot be read");
      const cancelled = cancelGeneration(turn, upTo(sequence));
      inputs.push(...cancelled.inputs);
      return cancelled.replica;
    }
    chargeBulk(turn, content.length);
    const last = sequence === pieceCount(made.tables, turn.regionConfig.chunkBytes);
    const isRange = "file" in content;
    const piece = {
      index,
      term: at,
      attempt,
      sequence,
      last,
      bytes: isRange ? EMPTY_BYTES : content,
    };
    const message = { type: "snapshot_chunk", ...address, ...piece } as const;
    turn.effects.push({ type: "send", to: store, message, ...(isRange && { range: content }) });
  }
  return upTo(window.next);
}

function pieceOf(
  turn: Turn,
  replica: Replica,
  made: SnapshotHead,
  source: ExtractJob | undefined,
  sequence: number,
): Uint8Array | FileRange | undefined {
  if (sequence === 0) return encodeHead(made, turn.wire);
  const place = pieceAt(made.tables, sequence, turn.regionConfig.chunkBytes);
  if (place === undefined) return undefined;
  if (source === undefined) return rangeOfPiece(place);
  const { table, offset, length } = place;
  const read = tryRead(turn, "blocking", 0, ({ disk }) => buildTable(source, table, disk), {
    cause: "snapshot",
  });
  if (read.type !== "value") return undefined;
  const built = read.value;
  if (!built.ok && built.damage !== undefined) noteDamagedSource(turn, replica, built.damage);
  return built.ok ? built.bytes.subarray(offset, offset + length) : undefined;
}

/** A table that is not on the disk takes a step to build, and goes alone. */
const windowOf = (turn: Turn, { generation }: Replica): number =>
  generation?.source === undefined ? windowShare(MAX_WINDOW, turn.replicas.sendingCount) : 1;

/** The pieces that have waited for the rate limit. */
function waitingPieces(turn: Turn, replica: Replica, sending: Sending): Moved | undefined {
  const made = replica.generation?.made;
  if (made === undefined || !admitsBulk(turn)) return undefined;
  const last = pieceCount(made.tables, turn.regionConfig.chunkBytes);
  // With no piece in flight, the time for a repetition starts now.
  const sentAt = sending.next === sending.sequence ? turn.now.monotonicMs : sending.sentAt;
  const moved = fillWindow({ ...sending, sentAt }, last, windowOf(turn, replica));
  return moved.pieces.length > 0 ? moved : undefined;
}

/** Continues after the receiver's acknowledgement. */
export function onAck(turn: Turn, replica: Replica, ack: SnapshotAck): Sent {
  const snapshot = replica.outgoing.find(
    ({ to, sending }) => to === ack.from && sending?.attempt === ack.attempt,
  );
  const made = replica.generation?.made;
  if (snapshot?.sending === undefined || made === undefined) return { replica, inputs: NOTHING };
  const { sending } = snapshot;
  if (ack.status === "writing") {
    // `cutAt` stays, so a disk that hangs does not occupy one of this store's transfers for ever.
    const waiting = { ...snapshot, sending: { ...sending, sentAt: turn.now.monotonicMs } };
    return { replica: withOutgoing(replica, snapshot, waiting), inputs: NOTHING };
  }
  if (ack.status === "more") {
    const last = pieceCount(made.tables, turn.regionConfig.chunkBytes);
    const size = windowOf(turn, replica);
    const moved = slideWindow(sending, ack.next, last, size, turn.now.monotonicMs);
    if (moved === undefined) return { replica, inputs: NOTHING };
    const inputs: RaftInput[] = [];
    return { replica: sendPieces(turn, replica, snapshot, sending, moved, inputs), inputs };
  }
  if (ack.status === "refused") {
    noteSnapshotFailure(turn, replica, `store ${storeOf(replica, snapshot.to)} refuses it`);
    // Whatever the cause, the next transfer gets new tables.
    const left = failAllRequests(replica, snapshot);
    if (left.replica.outgoing.some((other) => other.sending !== undefined))
      return sending.sequence === 0 ? left : { ...left, replica: asSuspect(left.replica) };
    const cancelled = cancelGeneration(turn, left.replica);
    return { replica: cancelled.replica, inputs: [...left.inputs, ...cancelled.inputs] };
  }
  noteSnapshotSuccess(turn, replica);
  // A deposed leader must not send a message in the next leader's term.
  if (isLeader(replica.raft)) {
    const { metadata } = made;
    sendMessage(turn, replica, snapshot.to, {
      type: "snapshot",
      term: term(replica.raft),
      metadata,
    });
  }
  const input = ended(snapshot, true);
  return { replica: withOutgoing(replica, snapshot, undefined), inputs: [input] };
}

const asSuspect = (replica: Replica): Replica =>
  withReplica(replica, { generation: { ...replica.generation!, isSuspect: true } });

const failAllRequests = (replica: Replica, snapshot: OutgoingSnapshot): Sent => ({
  replica: withOutgoing(replica, snapshot, undefined),
  inputs: [ended(snapshot, false)],
});

function withOutgoing(
  replica: Replica,
  before: OutgoingSnapshot | undefined,
  after: OutgoingSnapshot | undefined,
): Replica {
  const others = replica.outgoing.filter((other) => other !== before);
  return withReplica(replica, { outgoing: after === undefined ? others : [...others, after] });
}

/** Ends the requests of followers that have become silent, before tables are made for them. */
export function dropSilentFollowers(turn: Turn, replica: Replica): Sent {
  const sinceMs = turn.now.monotonicMs - turn.regionConfig.raft.electionMs;
  const silent = replica.outgoing.filter(({ to }) =>
    replica.raft.peers.some(({ peer, heardMs }) => peer === to && heardMs <= sinceMs),
  );
  return {
    replica: silent.reduce((left, snapshot) => withOutgoing(left, snapshot, undefined), replica),
    inputs: silent.map((snapshot) => ended(snapshot, false)),
  };
}

/** Resends unacknowledged pieces, abandons stalled transfers, and starts waiting ones. */
export function tickSending(turn: Turn, replica: Replica): Sent {
  const now = turn.now.monotonicMs;
  const { snapshotGiveUpMs, chunkRetryMs } = turn.regionConfig;
  const inputs: RaftInput[] = [];
  let current = replica;
  for (const snapshot of replica.outgoing) {
    const { sending, to } = snapshot;
    // A follower whose transfer has not begun gets its snapshot from the new leader.
    if (isRemoved(replica, to) || (sending === undefined && !isLeader(replica.raft))) {
      current = withOutgoing(current, snapshot, undefined);
      continue;
    }
    if (sending === undefined) continue;
    if (now - sending.cutAt > snapshotGiveUpMs) {
      const hint = sending.sequence === 0 ? ", perhaps because it is busy with others" : "";
      const cause = `store ${storeOf(replica, to)} does not acknowledge it${hint}`;
      noteSnapshotFailure(turn, replica, cause);
      current = withOutgoing(current, snapshot, undefined);
      inputs.push(ended(snapshot, false));
    } else if (now - sending.sentAt > chunkRetryMs) {
      const moved = { ...repeatPiece(sending, now), isRepeated: true };
      current = sendPieces(turn, current, snapshot, sending, moved, inputs);
    } else if (sending.isHeld) {
      const moved = waitingPieces(turn, current, sending);
      if (moved !== undefined)
        current = sendPieces(turn, current, snapshot, sending, moved, inputs);
    }
  }
  const next = advanceSending(turn, current);
  return { replica: next.replica, inputs: [...inputs, ...next.inputs] };
}

/** No new snapshot lists such a peer, and it acknowledges no piece once it is destroyed. */
const isRemoved = ({ region, raft }: Replica, peer: PeerId): boolean =>
  !region.peers.some(({ id }) => id === peer) && !raft.peers.some((other) => other.peer === peer);
