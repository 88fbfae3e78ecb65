/**
 * Checkpoints of the catalog. A small one is stored in the manifest. A large one is written to a
 * file, one chunk per completed write, from the immutable catalog of the moment when it began.
 */
import { type Chunk, encodeChunk } from "../catalog/catalog-codec.ts";
import { size } from "../catalog/registry.ts";
import { chunkBytesOf } from "../config.ts";
import { tellStorage } from "../replica.ts";
import { GROUP } from "../state.ts";
import type { Turn } from "../turn.ts";
import { encodeReference } from "../snapshot-file.ts";
import type { Checkpoint } from "../snapshot-state.ts";
import { appendChunk, keepFile, newFile, removeFile, updateSnapshots } from "./writer.ts";
import { logBytes } from "../../raft/query.ts";

/** A checkpoint encodes every region, so a large catalog waits for proportionally more entries. */
const REGIONS_PER_INTERVAL = 16_384;
const MAX_INTERVALS = 32;

/** The log is held in memory, and an etcd entry may have a megabyte. */
const MAX_LOG_BYTES = 64 << 20;

/** Begins a checkpoint if enough entries were applied since the last one. */
export function considerCheckpoint(turn: Turn): void {
  const { draft } = turn;
  const { applied: at, catalog, checkpoint, checkpointing, config, wire } = draft;
  const intervals = Math.min(
    1 + Math.floor(size(catalog.regions) / REGIONS_PER_INTERVAL),
    MAX_INTERVALS,
  );
  const interval = logBytes(draft.raft) > MAX_LOG_BYTES ? 1 : intervals * config.checkpointEntries;
  if (checkpointing || at.index - checkpoint < interval) return;
  draft.checkpointing = true;
  draft.checkpoint = at.index;
  const chunk = encodeChunk(catalog, undefined, chunkBytesOf(config), wire);
  if (chunk.next === undefined) commit(turn, at, chunk.bytes);
  else append(turn, { catalog, at, file: newFile(turn), next: undefined }, chunk);
}

export function onCheckpointWritten(turn: Turn, checkpoint: Checkpoint, ok: boolean): void {
  const { config, wire } = turn.draft;
  const { catalog, at, file, next } = checkpoint;
  updateSnapshots(turn, { checkpoint: undefined });
  if (!ok) {
    // The log is kept, and the next checkpoint starts over.
    turn.draft.checkpointing = false;
    removeFile(turn, file.number);
  } else if (next === undefined) {
    keepFile(turn, file, at.index);
    commit(turn, at, encodeReference(file, wire));
  } else {
    append(turn, checkpoint, encodeChunk(catalog, next, chunkBytesOf(config), wire));
  }
}

export function removeObsoleteFiles(turn: Turn, durableIndex: number): void {
  const { files } = turn.draft.snapshots;
  for (const { number, index } of files) if (index < durableIndex) removeFile(turn, number);
  updateSnapshots(turn, { files: files.filter(({ index }) => index >= durableIndex) });
}

function append(turn: Turn, checkpoint: Checkpoint, { bytes, next }: Chunk): void {
  const file = appendChunk(turn, checkpoint.file, bytes, next === undefined);
  updateSnapshots(turn, { checkpoint: { ...checkpoint, file, next } });
}

function commit(turn: Turn, { index, term }: Checkpoint["at"], meta: Uint8Array): void {
  const applyState = { region: GROUP, applied: index, appliedTerm: term, meta };
  tellStorage(turn, { type: "freeze", applyStates: [applyState] });
}
