/**
 * Replays the log: all segments in order, with each record validated by the rules under which it
 * was written. An invalid batch is accepted only at the end of the last segment, with nothing after
 * it, where a crash can tear the one unsynced batch. Anywhere else it is corruption.
 */
import type { RegionId } from "../../base/ids.ts";
import type { Wire } from "../../base/wire.ts";
import type { Entry } from "../../raft/types.ts";
import { corrupt, readExactly, unreadable } from "../damage.ts";
import type { Damage } from "../damage.ts";
import type { DiskReader, FileName } from "../disk.ts";
import { HEADER_BYTES, dataEnd, decodeHeader, findFrame, readFrame } from "../frame.ts";
import type { Tail } from "../frame.ts";
import { unknownGroup, withRecord, dropsGroup } from "./group.ts";
import type { GroupLog } from "./group.ts";
import { decodeBatch } from "./record.ts";
import { segmentFile } from "../files.ts";
import type { Identity, LogRecord, RecoveredGroup } from "../types.ts";
import { BASE_LEVEL, type FeatureLevel } from "../../base/features.ts";

/** One group while it is replayed. */
export interface ReplayedGroup {
  log: GroupLog;
  /** Contiguous from `log.base + 1`. Their data are views of whole segments. */
  entries: Entry[];
  restored: RecoveredGroup["restored"];
  /** The value of `Replay.restores` at its last restore, for sorting restores in log order. */
  restoredAt: number;
}

/** The result of a replay. */
export interface Replay {
  readonly wire: Wire;
  identity: Identity | undefined;
  readonly groups: Map<RegionId, ReplayedGroup>;
  /** Numbers and sizes of the segments, without a torn tail. */
  readonly segments: { readonly number: number; readonly size: number }[];
  oldest: number;
  sequence: number;
  chain: number;
  seed: number;
  level: FeatureLevel;
  restores: number;
  /** Whether the last segment has a torn tail, which must be truncated at its `size`. */
  torn: boolean;
  /** The last write to the last of `segments`. */
  tail: Tail;
  /** A last segment whose creation was interrupted. It holds no batch. */
  leftover: FileName | undefined;
  /** Whether segment 1 still exists, so that every group's history is complete. */
  fromStart: boolean;
}

type Replayed = { readonly ok: true; readonly replay: Replay } | Damage;

/**
 * Replays the segments with these numbers, in ascending order. Those before a gap are left out if
 * the later ones record them as obsolete: they were absent when they were to be deleted.
 */
export function replayLog(reader: DiskReader, numbers: readonly number[], wire: Wire): Replayed {
  const gap = numbers.findLastIndex((number, i) => i > 0 && number !== numbers[i - 1]! + 1);
  const later = gap < 0 ? undefined : replayAll(reader, numbers.slice(gap), wire);
  return later?.ok === true ? later : replayAll(reader, numbers, wire);
}

function replayAll(reader: DiskReader, numbers: readonly number[], wire: Wire): Replayed {
  const replay: Replay = {
    wire,
    identity: undefined,
    groups: new Map(),
    segments: [],
    oldest: 1,
    sequence: 0,
    chain: 0,
    seed: 0,
    level: BASE_LEVEL,
    restores: 0,
    torn: false,
    tail: { at: 0, bytes: new Uint8Array(0) },
    leftover: undefined,
    fromStart: numbers[0] === 1,
  };
  for (let i = 0; i < numbers.length; i++) {
    const number = numbers[i]!;
    const expected = numbers[0]! + i;
    if (number !== expected) {
      return corrupt(segmentFile(expected), 0, "a segment of the log is missing");
    }
    const damage = replaySegment(reader, replay, number, i === numbers.length - 1);
    if (damage !== undefined) return damage;
  }
  const first = replay.segments[0];
  if (first !== undefined && first.number > replay.oldest) {
    return corrupt(segmentFile(replay.oldest), 0, "the first segment of the log is missing");
  }
  return { ok: true, replay };
}

function replaySegment(
  reader: DiskReader,
  replay: Replay,
  number: number,
  isLast: boolean,
): Damage | undefined {
  const file = segmentFile(number);
  const read = readExactly(reader, file, 0, reader.size(file) ?? 0);
  if (!read.ok) return read;
  const { bytes } = read;
  const head = decodeHeader("log", bytes);
  if (!head.ok) {
    if (head.reason === "version") return unreadable(file, head.offset, head.detail);
    // The header is synced before the first batch, so only an empty segment can have a torn one.
    const unfinished = isLast && bytes.length <= HEADER_BYTES;
    if (!unfinished || (number !== 1 && replay.segments.length === 0)) {
      return corrupt(file, head.offset, head.detail);
    }
    replay.leftover = file;
    return undefined;
  }
  const { header } = head;
  const isFirst = replay.segments.length === 0;
  if (header.number !== number) return corrupt(file, 24, `the file holds segment ${header.number}`);
  if (isFirst) {
    replay.identity = header.identity;
    replay.sequence = header.sequence - 1;
    replay.chain = header.chain;
  } else {
    const { identity } = replay;
    if (identity?.cluster !== header.identity.cluster || identity.store !== header.identity.store) {
      return corrupt(file, 8, "the segment belongs to another store");
    }
    if (header.sequence !== replay.sequence + 1 || header.chain !== replay.chain) {
      return corrupt(file, 32, "the segment does not continue the one before it");
    }
  }
  replay.seed = head.seed;
  replay.level = header.level ?? BASE_LEVEL;
  replay.oldest = Math.max(replay.oldest, header.oldest);
  replay.tail = { at: 0, bytes };
  const written = dataEnd(header, bytes);
  const end = replayBatches(replay, number, bytes, written, isLast);
  if (typeof end !== "number") return end;
  replay.segments.push({ number, size: end });
  replay.torn = end < written;
  return undefined;
}

/** Returns the offset after the last valid batch. Only zeros follow `written`. */
function replayBatches(
  replay: Replay,
  number: number,
  bytes: Uint8Array,
  written: number,
  isLast: boolean,
): number | Damage {
  const file = segmentFile(number);
  let at = HEADER_BYTES;
  for (;;) {
    const frame = readFrame(replay.seed, bytes, at, replay.wire.crc32);
    if (frame.type === "end" || at >= written) return at;
    if (frame.type === "damaged_header") {
      if (!isLast) return corrupt(file, at, "a batch is damaged, and a segment follows");
      const next = findFrame(replay.seed, bytes, at + 1);
      if (next === undefined) return at;
      return corrupt(file, at, `a batch is damaged, and a valid one follows at byte ${next}`);
    }
    if (frame.sequence !== replay.sequence + 1) {
      const detail = `batch ${frame.sequence} follows batch ${replay.sequence}`;
      return corrupt(file, at, detail);
    }
    if (frame.type === "damaged_payload") {
      if (!isLast) return corrupt(file, at, "a batch is damaged, and a segment follows");
      if (frame.end >= written) return at;
      return corrupt(file, at, `a batch is damaged, and more data follows at byte ${frame.end}`);
    }
    const detail = replayBatch(replay, number, frame.payload);
    if (detail !== undefined) return corrupt(file, at, detail);
    replay.sequence = frame.sequence;
    replay.chain = frame.crc;
    replay.tail = { at, bytes: bytes.subarray(at) };
    at = frame.end;
  }
}

/** Applies the records of a batch. Returns an error message if one is invalid. */
function replayBatch(replay: Replay, segment: number, payload: Uint8Array): string | undefined {
  const decoded = decodeBatch(payload, replay.wire);
  if (!decoded.ok) return `the batch has a valid checksum but cannot be decoded: ${decoded.reason}`;
  const batch = decoded.value;
  replay.oldest = Math.max(replay.oldest, batch.oldest);
  for (const record of batch.records) {
    const known = replay.groups.get(record.region);
    const group = known ?? {
      log: unknownGroup(record.region, replay.fromStart),
      entries: [],
      restored: undefined,
      restoredAt: 0,
    };
    if (known === undefined) replay.groups.set(record.region, group);
    const validated = withRecord(group.log, record, segment);
    if (!validated.ok) return validated.detail;
    enter(replay, group, validated.group, record);
    if (dropsGroup(record)) replay.groups.delete(record.region);
  }
  return undefined;
}

/** Updates the group's entries and snapshot for `record`. `log` is its index after the record. */
function enter(replay: Replay, group: ReplayedGroup, log: GroupLog, record: LogRecord): void {
  const { base } = group.log;
  group.log = log;
  switch (record.type) {
    case "append": {
      const first = record.entries[0]?.index;
      if (first === undefined) return;
      const keep = log.base === base ? first - base - 1 : 0;
      group.entries.length = Math.min(group.entries.length, Math.max(0, keep));
      for (const entry of record.entries) group.entries.push(entry);
      return;
    }
    case "compact":
      group.entries.splice(0, log.base - base);
      if (log.snapshot === undefined) group.restored = undefined;
      return;
    case "begin":
      return;
    case "restore":
      replay.restores += 1;
      group.entries = [];
      group.restored = {
        metadata: record.metadata,
        chunks: record.chunks,
        tables: record.tables,
      };
      group.restoredAt = replay.restores;
      return;
    case "destroy":
      group.entries = [];
      group.restored = undefined;
      return;
  }
}
