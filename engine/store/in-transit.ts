/**
 * The timeouts of a transfer do not run while one of its pieces waits for the sender's disk or is
 * on a live connection. A copy would only wait behind it.
 */
import { withReplica } from "../region/replica.ts";
import { type PieceMessage, postponed } from "../region/transfer.ts";
import type { SnapshotChunk } from "../region/types.ts";
import { postponeIngestion } from "./import/send.ts";
import type { StoreTurn } from "./turn.ts";

export function postponeTransfers(turn: StoreTurn, inTransit: readonly PieceMessage[]): void {
  for (const piece of inTransit) {
    if (piece.type === "snapshot_chunk") postponeSnapshot(turn, piece);
    else postponeIngestion(turn, piece);
  }
}

function postponeSnapshot(turn: StoreTurn, { region, to, attempt }: SnapshotChunk): void {
  const replica = turn.replicas.get(region);
  const snapshot = replica?.outgoing.find((one) => one.to === to);
  if (replica === undefined || snapshot?.sending?.attempt !== attempt) return;
  const sending = postponed(snapshot.sending, turn.now.monotonicMs);
  const outgoing = replica.outgoing.map((one) => (one === snapshot ? { ...one, sending } : one));
  turn.replicas.put(withReplica(replica, { outgoing }));
}
