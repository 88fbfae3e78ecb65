/**
 * The leader sends a large catalog chunk by chunk, and encodes each when the last is acknowledged.
 *
 * This is not the transfer of `region/snapshot/`: that one addresses bytes of table files and reads
 * them from disk, this one numbers chunks that are encoded from memory and decoded on arrival. Both
 * message formats are released.
 */
import type { PeerId } from "../../base/ids.ts";
import { encodeChunk } from "../catalog/catalog-codec.ts";
import { chunkBytesOf } from "../config.ts";
import { sendTo } from "../replica.ts";
import type { Turn } from "../turn.ts";
import type { CatalogAck } from "../types.ts";
import type { Outgoing } from "../snapshot-state.ts";
import { updateSnapshots } from "./writer.ts";

/** Election timeouts without progress after which either side gives a transfer up. */
const STALLED_TIMEOUTS = 5;
/** The same while Raft hears from the other side, whose link or disk may only be slow. */
const SLOW_TIMEOUTS = 300;

export const stallLimitMs = ({ draft }: Turn, mayBeSlow: boolean): number =>
  (mayBeSlow ? SLOW_TIMEOUTS : STALLED_TIMEOUTS) * draft.config.raft.electionMs;

/** A large chunk gets this long to arrive and be stored. Copies of it would only delay it. */
const MS_PER_MIB = 500;
const MIB = 1 << 20;

export function sendChunk(turn: Turn, transfer: Outgoing): void {
  const { to, term, metadata, sequence, chunk } = transfer;
  const last = chunk.next === undefined;
  sendTo(turn, to, { type: "catalog_chunk", term, metadata, sequence, last, bytes: chunk.bytes });
  updateSnapshots(turn, {
    outgoing: [...others(turn, to), { ...transfer, lastSentMs: turn.now.monotonicMs }],
  });
}

export function onAck(turn: Turn, from: PeerId, { term, index, next }: CatalogAck): void {
  const { config, snapshots, wire } = turn.draft;
  const transfer = snapshots.outgoing.find(({ to }) => to === from);
  if (transfer?.term !== term || transfer.metadata.index !== index) return;
  const { catalog, chunk, sequence } = transfer;
  // The receiver has restarted or given up.
  if (next === 0) return finish(turn, transfer, false);
  if (next < sequence)
    updateSnapshots(turn, { outgoing: [...others(turn, from), { ...transfer, isAhead: true }] });
  if (next <= sequence) return;
  if (chunk.next === undefined) return finish(turn, transfer, true);
  sendChunk(turn, {
    ...transfer,
    sequence: sequence + 1,
    isAhead: false,
    chunk: encodeChunk(catalog, chunk.next, chunkBytesOf(config), wire),
    firstSentMs: turn.now.monotonicMs,
  });
}

export function tickSending(turn: Turn): void {
  const { config, leadership, snapshots } = turn.draft;
  const { monotonicMs } = turn.now;
  for (const transfer of snapshots.outgoing) {
    const transitMs = Math.floor(transfer.chunk.bytes.length / MIB) * MS_PER_MIB;
    const isStalled =
      monotonicMs - transfer.firstSentMs >
      stallLimitMs(turn, isAwaited(turn, transfer)) + 2 * transitMs;
    if (isStalled || leadership?.term !== transfer.term) finish(turn, transfer, false);
    else if (monotonicMs - transfer.lastSentMs > 2 * config.raft.heartbeatMs + transitMs)
      sendChunk(turn, transfer);
  }
}

function isAwaited(turn: Turn, { to, isAhead }: Outgoing): boolean {
  const follower = turn.draft.raft.peers.find(({ peer }) => peer === to);
  if (follower?.state !== "snapshot" || isAhead === true) return false;
  return turn.now.monotonicMs - follower.heardMs <= stallLimitMs(turn, false);
}

function finish(turn: Turn, { to, term, metadata }: Outgoing, ok: boolean): void {
  updateSnapshots(turn, { outgoing: others(turn, to) });
  if (turn.draft.raft.term !== term) return;
  turn.raftInputs.push({ type: "snapshot_sent", peer: to, index: metadata.index, ok });
}

const others = ({ draft }: Turn, peer: PeerId): readonly Outgoing[] =>
  draft.snapshots.outgoing.filter(({ to }) => to !== peer);
