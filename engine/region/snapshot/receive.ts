/**
 * The receiving side of a snapshot. Pieces are appended to new tables as they arrive, and
 * acknowledged when they are written (`transfer.ts`). The snapshot is complete when all are
 * verified and durable. Raft's snapshot message (`restore.ts`) or the next tick then restores it.
 * Until a `restore` record names the tables, the next start removes them.
 */
import type { LogIndex, PeerId, StoreId, Ticket } from "../../base/ids.ts";
import { committed, hasLostData } from "../../raft/query.ts";
import { isWellFormed, peerById } from "../descriptor.ts";
import { type IncomingSnapshot, type Replica, regionId, withReplica } from "../replica.ts";
import { isLater } from "./attempt.ts";
import { decodeHead, holdsOwnRange } from "./head.ts";
import { mayReceive } from "./limit.ts";
import {
  AFTER_HEAD,
  creations,
  isNoticeDue,
  takePieces,
  withPiece,
  renumbered,
} from "../transfer.ts";
import type { Turn } from "../turn.ts";
import type { SnapshotAck, SnapshotChunk } from "../types.ts";
import { isRangeAvailable, overlappedBy } from "./overlap.ts";
import { noteSnapshotFailure, noteSnapshotSuccess } from "./failure.ts";

/** Handles one piece from store `from`, and replies with the piece that it needs next. */
export function onChunk(
  turn: Turn,
  replica: Replica,
  chunk: SnapshotChunk,
  from: StoreId,
): Replica {
  const answer = (status: SnapshotAck["status"], next: number): void =>
    acknowledge(turn, replica, chunk, from, status, next);
  if (!isWanted(replica, chunk.index)) {
    // The replica does not need this snapshot. The answer stops the sender from repeating it.
    answer(hasLostData(replica.raft) ? "refused" : "done", 0);
    return replica;
  }
  const { incoming } = replica;
  if (incoming !== undefined && isComplete(incoming, chunk)) {
    if (isFree(turn, replica, incoming.head)) {
      answer("done", 0);
      return replica;
    }
    // Another region has taken a part of its range meanwhile: a later snapshot leaves that out.
    answer("refused", 0);
    return withoutIncoming(turn, replica);
  }
  if (incoming?.attempt !== chunk.attempt) {
    // The piece belongs to a transfer that a later one has replaced.
    if (incoming !== undefined && isLater(incoming.attempt, chunk.attempt)) return replica;
    if (chunk.sequence === 0) return begin(turn, replica, chunk, from);
    // The earlier pieces are lost, for example in a restart.
    answer("more", 0);
    return replica;
  }
  if (chunk.sequence < incoming.wanted) {
    if (incoming.writing === undefined) answer("more", incoming.wanted);
    return replica;
  }
  return writePieces(turn, replica, withPiece(incoming, chunk), from);
}

function acknowledge(
  turn: Turn,
  replica: Replica,
  { from: to, index, attempt }: Pick<SnapshotChunk, "from" | "index" | "attempt">,
  store: StoreId,
  status: SnapshotAck["status"],
  next: number,
): void {
  const region = regionId(replica);
  const from = replica.peer.id as PeerId;
  turn.effects.push({
    type: "send",
    to: store,
    message: { type: "snapshot_ack", region, from, to, index, attempt, next, status },
  });
}

/** Whether the replica can use a snapshot at this index. One without data can use its own. */
const isWanted = ({ raft, applied }: Replica, index: LogIndex): boolean =>
  hasLostData(raft) ? index >= applied : index > committed(raft);

/** Whether this or another transfer has already delivered the whole snapshot. */
const isComplete = (incoming: IncomingSnapshot, chunk: SnapshotChunk): boolean =>
  incoming.complete && incoming.index === chunk.index && incoming.term === chunk.term;

/** Handles the snapshot's head: creates files for its tables, and replaces any earlier transfer. */
function begin(turn: Turn, replica: Replica, chunk: SnapshotChunk, from: StoreId): Replica {
  // The sender repeats the head until there is room.
  if (!mayReceive(turn, replica)) return replica;
  const head = decodeHead(chunk.bytes, turn.wire);
  const isSound =
    head?.metadata.index === chunk.index && isWellFormed(head.region) && holdsOwnRange(head);
  if (!isSound || !isFree(turn, replica, head)) {
    noteSnapshotFailure(
      turn,
      replica,
      isSound ? whyTaken(turn, head.region) : `the header from store ${from} is malformed`,
    );
    acknowledge(turn, replica, chunk, from, "refused", 0);
    return replica;
  }
  const free = withoutIncoming(turn, replica);
  const tables = head.tables.map((table) => renumbered(table, turn.tree.reserve()));
  turn.tree.expect(tables, head.region);
  const ticket = turn.tree.files(regionId(replica), creations(tables));
  return withReplica(free, {
    incoming: {
      from: chunk.from,
      index: chunk.index,
      term: chunk.term,
      attempt: chunk.attempt,
      head: { ...head, tables },
      ...AFTER_HEAD,
      pieceAt: turn.now.monotonicMs,
      writing: { ticket, to: from },
      complete: false,
    },
  });
}

/** Whether the snapshot is of this replica's region, and overlaps no other region on this store. */
function isFree(
  turn: Turn,
  replica: Replica,
  { region }: { readonly region: Replica["region"] },
): boolean {
  if (region.id !== replica.region.id) return false;
  if (peerById(region, replica.peer.id as PeerId) === undefined) return false;
  return isRangeAvailable(turn, replica, region);
}

function whyTaken(turn: Turn, region: Replica["region"]): string {
  const [other] = overlappedBy(turn, region);
  return other === undefined
    ? "it does not list this replica"
    : `its range overlaps region ${other.region.id} on this store`;
}

/** Appends the pieces that are next, unless a write is under way. */
function writePieces(
  turn: Turn,
  replica: Replica,
  incoming: IncomingSnapshot,
  from: StoreId,
): Replica {
  if (incoming.writing !== undefined) return withReplica(replica, { incoming });
  const taken = takePieces(incoming, incoming.head.tables);
  if (taken === undefined) {
    noteSnapshotFailure(turn, replica, `the data from store ${from} fails its checksum`);
    acknowledge(turn, replica, incoming, from, "refused", 0);
    return withoutIncoming(turn, replica);
  }
  if (taken.operations.length === 0) return withReplica(replica, { incoming });
  const writing = { ticket: turn.tree.files(regionId(replica), taken.operations), to: from };
  const pieceAt = turn.now.monotonicMs;
  return withReplica(replica, { incoming: { ...incoming, ...taken.receipt, pieceAt, writing } });
}

/** The write with `ticket` has finished, so the sender may continue. */
export function onFilesWritten(turn: Turn, replica: Replica, ticket: Ticket): Replica {
  const { incoming } = replica;
  if (incoming?.writing?.ticket !== ticket) return replica;
  const { to } = incoming.writing;
  const complete = incoming.table === incoming.head.tables.length;
  if (complete) noteSnapshotSuccess(turn, replica);
  const status = complete ? "done" : "more";
  acknowledge(turn, replica, incoming, to, status, incoming.wanted);
  const written = { ...incoming, writing: undefined, complete };
  return complete
    ? withReplica(replica, { incoming: written })
    : writePieces(turn, replica, written, to);
}

/** A write has failed. The transfer ends, and is requested again later. */
export function onFilesFailed(turn: Turn, replica: Replica, ticket: Ticket): Replica {
  const { incoming } = replica;
  if (incoming?.writing?.ticket !== ticket) return replica;
  const { to } = incoming.writing;
  noteSnapshotFailure(turn, replica, "the disk refuses the received tables");
  acknowledge(turn, replica, incoming, to, "refused", 0);
  return withoutIncoming(turn, replica);
}

/** On a tick, drops a snapshot that the replica no longer needs, and reports a slow write. */
export function tickReceiving(turn: Turn, replica: Replica): Replica {
  const { incoming } = replica;
  if (incoming === undefined) return replica;
  if (!isWanted(replica, incoming.index)) return withoutIncoming(turn, replica);
  const { writing, pieceAt, noticeAt = pieceAt } = incoming;
  const now = turn.now.monotonicMs;
  if (writing === undefined || !isNoticeDue(now - Math.max(pieceAt, noticeAt))) return replica;
  acknowledge(turn, replica, incoming, writing.to, "writing", incoming.wanted);
  return withReplica(replica, { incoming: { ...incoming, noticeAt: now } });
}

/** Drops the incoming snapshot, if there is one. */
export function withoutIncoming(turn: Turn, replica: Replica): Replica {
  const { incoming } = replica;
  if (incoming === undefined) return replica;
  turn.tree.discard(incoming.head.tables.map(({ number }) => number));
  return withReplica(replica, { incoming: undefined });
}
