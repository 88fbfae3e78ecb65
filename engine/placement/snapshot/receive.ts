/**
 * A follower decodes each chunk of a snapshot and appends it to a file. Raft is offered the
 * snapshot only when that file is durable. The leader's term and the snapshot's index identify a
 * transfer.
 */
import { type PeerId, Term } from "../../base/ids.ts";
import { decodeCatalog, decodeChunk } from "../catalog/catalog-codec.ts";
import { firstPeers } from "../catalog/peers.ts";
import { pump, sendTo } from "../replica.ts";
import type { Turn } from "../turn.ts";
import type { CatalogChunk, PlacementMessage } from "../types.ts";
import { encodeReference } from "../snapshot-file.ts";
import { stallLimitMs } from "./send.ts";
import type { Incoming } from "../snapshot-state.ts";
import { appendChunk, keepFile, newFile, removeFile, updateSnapshots } from "./writer.ts";

type Transfer = Pick<Incoming, "term" | "metadata">;

/** A snapshot of one chunk is stored in the log itself. */
export function onSnapshot(
  turn: Turn,
  from: PeerId,
  message: Extract<PlacementMessage, { readonly type: "snapshot" }>,
): void {
  const { config, wire } = turn.draft;
  const decoded = decodeCatalog(message.bytes, wire, firstPeers(config.members));
  if (decoded.ok) offer(turn, from, message, { catalog: decoded.value, bytes: message.bytes });
  else warnMalformed(turn, from, decoded.reason);
}

export function onChunk(turn: Turn, from: PeerId, chunk: CatalogChunk): void {
  const { draft, now } = turn;
  const { term, metadata, sequence, last, bytes } = chunk;
  const current = draft.snapshots.incoming;
  const order =
    current === undefined ? 0 : term - current.term || metadata.index - current.metadata.index;
  if (term < draft.raft.term || order < 0) return;
  if (order > 0) abandon(turn);
  const { incoming } = draft.snapshots;
  if (incoming?.file.ticket !== undefined) return;
  const expected = incoming?.file.chunks ?? 0;
  if (sequence !== expected) return acknowledge(turn, from, chunk, expected);
  const decoded =
    incoming === undefined
      ? decodeCatalog(bytes, draft.wire, [])
      : decodeChunk(incoming.catalog, bytes, draft.wire);
  if (!decoded.ok) return warnMalformed(turn, from, decoded.reason);
  const file = appendChunk(turn, incoming?.file ?? newFile(turn), bytes, last);
  const catalog = decoded.value;
  updateSnapshots(turn, {
    incoming: { from, term, metadata, catalog, file, complete: last, receivedMs: now.monotonicMs },
  });
}

export function onChunkWritten(turn: Turn, incoming: Incoming, ok: boolean): void {
  const { from, catalog, file, complete, metadata } = incoming;
  acknowledge(turn, from, incoming, ok ? file.chunks : 0);
  if (!ok) return abandon(turn);
  if (!complete)
    return updateSnapshots(turn, {
      incoming: { ...incoming, file: { ...file, ticket: undefined } },
    });
  offer(turn, from, incoming, { catalog, bytes: encodeReference(file, turn.draft.wire) });
  // Raft declines a snapshot that its log has overtaken.
  if (!turn.draft.writes.some(({ restored }) => restored?.catalog === catalog))
    return abandon(turn);
  keepFile(turn, file, metadata.index);
  updateSnapshots(turn, { incoming: undefined });
}

export function tickReceiving(turn: Turn): void {
  const {
    raft,
    snapshots: { incoming },
  } = turn.draft;
  if (incoming === undefined || incoming.file.ticket !== undefined) return;
  const { term, from, metadata, receivedMs } = incoming;
  const isAwaited = raft.term === term && raft.leader === from && metadata.index > raft.commit;
  if (turn.now.monotonicMs - receivedMs > stallLimitMs(turn, isAwaited)) abandon(turn);
}

function offer(
  turn: Turn,
  from: PeerId,
  { term, metadata }: Transfer,
  offered: Turn["offered"],
): void {
  turn.offered = offered;
  turn.raftInputs.push({
    type: "received",
    from,
    message: { type: "snapshot", term: Term(term), metadata },
  });
  pump(turn);
  turn.offered = undefined;
}

function abandon(turn: Turn): void {
  const { incoming } = turn.draft.snapshots;
  if (incoming !== undefined) removeFile(turn, incoming.file.number);
  updateSnapshots(turn, { incoming: undefined });
}

function acknowledge(turn: Turn, to: PeerId, { term, metadata }: Transfer, next: number): void {
  sendTo(turn, to, { type: "catalog_ack", term, index: metadata.index, next });
}

function warnMalformed(turn: Turn, from: PeerId, reason: string): void {
  turn.effects.push({
    type: "log",
    level: "warn",
    message: "a snapshot is malformed",
    fields: { from, reason },
  });
}
