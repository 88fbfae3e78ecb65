/**
 * Builds the log's next write. All pending records become one batch, which is one frame, one append
 * and one sync.
 *
 * A batch is atomic in a crash. At most one is unsynced, so only the last batch of the last segment
 * can be torn; an invalid batch anywhere else is corruption.
 */
import { assert } from "../../base/assert.ts";
import { idKey } from "../../base/big-endian.ts";
import { allows } from "../../base/features.ts";
import { LogIndex, maxIndex } from "../../base/ids.ts";
import type { RegionId } from "../../base/ids.ts";
import * as tree from "../../base/tree.ts";
import type { DiskOperation } from "../disk.ts";
import { HEADER_BYTES, encodeFrame, encodeHeader, frameCrc, seedOf } from "../frame.ts";
import { GroupsEdit } from "./groups-edit.ts";
import { encodeBatch } from "./record.ts";
import type { LogState, Segment } from "./state.ts";
import { segmentFile } from "../files.ts";
import type { Marker } from "../marker.ts";
import type { StorageState } from "../state.ts";
import type { StorageConfig } from "../types.ts";

export interface BatchWrite {
  readonly log: LogState;
  /** The last one is the sync. */
  readonly operations: readonly DiskOperation[];
  /** Preallocation, to be written before that sync if the disk has space. */
  readonly zeros: DiskOperation | undefined;
}

/** Only batches of up to this share of `preallocateBytes` gain more than the zeros cost. */
const SMALL_BATCH = 1 / 8;

/** Takes all pending records. If the segment is full, it first creates and syncs a new one. */
export function nextBatch(state: StorageState): BatchWrite {
  const operations: DiskOperation[] = [];
  const log = needsSegment(state) ? withSegment(state, operations) : state.log;
  const current = log.segments[log.segments.length - 1]!;
  const edit = new GroupsEdit(log.groups, log.segments);
  for (const record of log.pending) {
    if (record.type === "compact") {
      const { region, index } = record;
      // A `compact` that arrives after a snapshot has replaced the replica has no effect.
      const allowed = maxIndex(durableIndex(state, region), edit.truncatedAt(region));
      assert(index <= allowed, () => `group ${region}: compacted too far`);
    }
    edit.enter(record);
  }
  const oldest = edit.oldestHeld();
  const repeated = oldest > log.oldest ? edit.rewrite(oldest) : [];
  const sequence = log.sequence + 1;
  const records = repeated.length === 0 ? log.pending : [...log.pending, ...repeated];
  const payload = encodeBatch({ oldest, records }, state.wire);
  const { crc32, logBuffer } = state.wire;
  const frame = encodeFrame(log.seed, sequence, current.size, payload, crc32, logBuffer);
  const { file, size: at } = current;
  const mayHaveZeros = allows(log.segmentLevel, "log_preallocation");
  operations.push(
    mayHaveZeros
      ? { type: "append", file, bytes: frame, at }
      : { type: "append", file, bytes: frame },
    { type: "sync", file },
  );
  const next: LogState = {
    pending: NOTHING,
    pendingTicket: undefined,
    due: false,
    writing: log.writing,
    segments: edit.segments(frame.length),
    oldest,
    sequence,
    chain: frameCrc(frame),
    seed: log.seed,
    level: log.level,
    segmentLevel: log.segmentLevel,
    marker: markerAfter(state, log !== state.log),
    groups: edit.groups(),
  };
  const room = log === state.log ? undefined : state.log.segments.at(-1)?.roomBytes;
  const zeros = mayHaveZeros ? preallocation(state.config, current, frame.length, room) : undefined;
  return { log: next, operations, zeros };
}

function markerAfter(state: StorageState, beginsSegment: boolean): Marker | undefined {
  const { marker, sequence } = state.log;
  const manifest = state.tree.manifest?.number ?? 0;
  const isDue = beginsSegment || marker?.manifest !== manifest;
  return isDue ? { batch: sequence + 1, manifest } : marker;
}

/**
 * A sync that changes the size of its file also writes metadata, and takes twice as long. So the
 * batch that begins a segment or passes a multiple of `preallocateBytes` writes zeros up to the
 * next, and the following ones overwrite them.
 */
function preallocation(
  { preallocateBytes: step = 0, segmentBytes }: StorageConfig,
  { file, size }: Segment,
  frameBytes: number,
  roomBytes: number = Infinity,
): DiskOperation | undefined {
  if (frameBytes > SMALL_BATCH * step) return undefined;
  const at = size + frameBytes;
  const boundary = at - (at % step);
  const end = Math.min(boundary + step, segmentBytes, roomBytes);
  if ((size >= boundary && size > HEADER_BYTES) || end <= at) return undefined;
  return { type: "append", file, bytes: new Uint8Array(end - at), at };
}

const NOTHING: LogState["pending"] = [];

/** The group's applied index in the manifest. */
const durableIndex = ({ tree: { applyStates } }: StorageState, region: RegionId): LogIndex =>
  tree.get(applyStates, idKey(region))?.applied ?? LogIndex(0);

function needsSegment({ log, config }: StorageState): boolean {
  const current = log.segments[log.segments.length - 1];
  if (log.segmentLevel < log.level) return true;
  return current === undefined || current.size >= config.segmentBytes;
}

/** Starts a new segment. Its header and directory entry are synced before its first batch. */
function withSegment({ log, identity }: StorageState, operations: DiskOperation[]): LogState {
  assert(identity !== undefined, "a segment is written only after the store has an identity");
  const last = log.segments[log.segments.length - 1];
  const number = last === undefined ? 1 : last.number + 1;
  const header = encodeHeader({
    kind: "log",
    level: log.level,
    identity,
    number,
    sequence: log.sequence + 1,
    oldest: log.oldest,
    chain: log.chain,
  });
  const file = segmentFile(number);
  operations.push(
    { type: "create", file },
    { type: "append", file, bytes: header },
    { type: "sync", file },
    { type: "sync_directory" },
  );
  const segments = [...log.segments, { number, file, size: HEADER_BYTES, holders: 0 }];
  return { ...log, segments, seed: seedOf(header), segmentLevel: log.level };
}
