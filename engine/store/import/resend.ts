/**
 * A leader serves a follower that cannot append an ingest entry (`missing-tables.ts`). Until the
 * leader applies the entry, whose commit may need this follower, it sends its own staged tables.
 * Afterwards it sends a snapshot.
 */
import type { LogIndex, StoreId } from "../../base/ids.ts";
import { isLeader } from "../../raft/query.ts";
import { drive } from "../../region/drive.ts";
import type { IngestAck, IngestAddress } from "../../region/ingest-messages.ts";
import type { Replica } from "../../region/replica.ts";
import { openWindow, pieceCount, repeatPiece, slideWindow } from "../../region/transfer.ts";
import { isSameIngestion } from "../../storage/lsm/staged.ts";
import { isSilent, sendPieces, windowOf } from "./pieces.ts";
import type { Resend } from "./state.ts";
import type { ImportTurn } from "./turn.ts";

export function onTablesMissing(
  turn: ImportTurn,
  store: StoreId,
  ack: IngestAck,
  replica: Replica,
): void {
  const [peer, index] = [ack.from, ack.next as LogIndex];
  if (index <= replica.applied) {
    drive(turn, replica, { type: "snapshot_needed", peer, atLeast: index });
    return;
  }
  const staged = turn.tree.staged(ack);
  if (staged === undefined || resendOf(turn, { ...ack, to: peer }) !== undefined) return;
  // The first piece goes after a heartbeat interval, in which the entry usually commits.
  const { chunkRetryMs, raft } = turn.regionConfig;
  const { window } = openWindow(turn.now.monotonicMs + raft.heartbeatMs - chunkRetryMs);
  replace(turn, undefined, { staged, index, peer, store, ...window });
}

export function continueResend(turn: ImportTurn, ack: IngestAck, replica: Replica): void {
  const resend = resendOf(turn, { ...ack, to: ack.from });
  if (resend === undefined || ack.status === "waiting") return;
  if (ack.status !== "more" || !isNeeded(turn, resend, replica))
    return replace(turn, resend, undefined);
  const last = pieceCount(resend.staged.tables, turn.regionConfig.chunkBytes);
  const moved = slideWindow(resend, ack.next, last, windowOf(turn), turn.now.monotonicMs);
  if (moved !== undefined)
    replace(turn, resend, sendPieces(turn, replica, resend.staged, resend, moved));
}

/** `piece` is in transit or being written, and is not repeated. */
export function postponeResend(turn: ImportTurn, piece: IngestAddress): void {
  const resend = resendOf(turn, piece);
  if (resend !== undefined) replace(turn, resend, { ...resend, sentAt: turn.now.monotonicMs });
}

export function tickResends(turn: ImportTurn): void {
  const now = turn.now.monotonicMs;
  for (const resend of turn.imports.resends) {
    const { staged, sentAt } = resend;
    const replica = turn.replicas.get(staged.region);
    if (replica === undefined || !isNeeded(turn, resend, replica)) replace(turn, resend, undefined);
    else if (now - sentAt > turn.regionConfig.chunkRetryMs)
      replace(turn, resend, sendPieces(turn, replica, staged, resend, repeatPiece(resend, now)));
  }
}

/** A follower that was silent asks again, and continues with the piece that it lacks. */
const isNeeded = (turn: ImportTurn, { staged, index, peer }: Resend, replica: Replica): boolean =>
  isLeader(replica.raft) &&
  turn.tree.staged(staged) === staged &&
  !isSilent(turn, replica, peer) &&
  replica.raft.peers.some((follower) => follower.peer === peer && follower.matched < index);

const resendOf = ({ imports }: ImportTurn, piece: IngestAddress): Resend | undefined =>
  imports.resends.find(({ staged, peer }) => peer === piece.to && isSameIngestion(staged, piece));

function replace(turn: ImportTurn, before: Resend | undefined, after: Resend | undefined): void {
  const others = turn.imports.resends.filter((other) => other !== before);
  turn.imports = { ...turn.imports, resends: after === undefined ? others : [...others, after] };
}
