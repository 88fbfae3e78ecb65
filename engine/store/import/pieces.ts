/** Sends pieces of staged tables, before their entry (`send.ts`) or after it (`resend.ts`). */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import type { PeerId } from "../../base/ids.ts";
import { peerIdOf } from "../../region/descriptor.ts";
import { encodeTables } from "../../region/ingest-messages.ts";
import type { Replica } from "../../region/replica.ts";
import {
  MAX_WINDOW,
  type Moved,
  pieceAt,
  pieceCount,
  rangeOfPiece,
  windowShare,
} from "../../region/transfer.ts";
import type { StagedTables } from "../../storage/lsm/types.ts";
import type { Follower, Resend } from "./state.ts";
import type { ImportTurn } from "./turn.ts";

/** Returns the transfer with its new window. */
export function sendPieces<T extends Follower | Resend>(
  turn: ImportTurn,
  replica: Replica,
  { tables, ...ingestion }: StagedTables,
  transfer: T,
  { window, pieces }: Moved,
): T {
  const { chunkBytes } = turn.regionConfig;
  const address = { ...ingestion, from: peerIdOf(replica.peer), to: transfer.peer };
  const urgency = "index" in transfer && ({ isRequired: true } as const);
  for (const sequence of pieces) {
    const place = sequence === 0 ? undefined : pieceAt(tables, sequence, chunkBytes);
    const bytes = sequence === 0 ? encodeTables(tables, turn.wire) : EMPTY_BYTES;
    const piece = { sequence, last: sequence === pieceCount(tables, chunkBytes), bytes };
    const message = { type: "ingest_chunk", ...address, ...piece, ...urgency } as const;
    const range = place && { range: rangeOfPiece(place) };
    turn.effects.push({ type: "send", to: transfer.store, message, ...range });
  }
  return { ...transfer, ...window };
}

export function windowOf({ imports }: ImportTurn): number {
  const sending = imports.jobs.filter(
    (job) => job.type === "ingest" && job.tables?.phase === "sending",
  );
  return windowShare(MAX_WINDOW, sending.length + imports.resends.length);
}

export const isSilent = ({ now }: ImportTurn, { raft }: Replica, follower: PeerId): boolean =>
  !raft.peers.some(
    ({ peer, heardMs }) => peer === follower && now.monotonicMs - heardMs < raft.config.electionMs,
  );
