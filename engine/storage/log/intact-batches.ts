/** Finds the intact batches of a log that `replay.ts` refuses. */
import { crc32 } from "../../base/checksum.ts";
import { BASE_LEVEL, type FeatureLevel } from "../../base/features.ts";
import type { Wire } from "../../base/wire.ts";
import type { DiskReader, FileName } from "../disk.ts";
import { segmentFile } from "../files.ts";
import { decodeHeader, findFrame, FRAME_BYTES, HEADER_BYTES, readFrame, seedOf } from "../frame.ts";
import type { Identity, LogRecord } from "../types.ts";
import { decodeBatch } from "./record.ts";

export interface IntactBatch {
  readonly sequence: number;
  readonly crc: number;
  readonly records: readonly LogRecord[];
}

export interface IntactLog {
  /** In ascending order, with gaps. The last one ends the last segment. */
  readonly batches: readonly IntactBatch[];
  readonly level: FeatureLevel;
  /** Whether the rest of one more batch follows, as after a crash during its write. */
  readonly isTorn: boolean;
  /** Whether that batch seems to have been written whole, and damaged later. */
  readonly isEndDamaged: boolean;
}

const PAGE_BYTES = 4096;
const SECTOR_BYTES = 512;

/** Undefined if the end of the log is unknown, or the segments are not of one log. */
export function intactBatches(
  reader: DiskReader,
  numbers: readonly number[],
  { cluster, store }: Identity,
  wire: Wire,
): IntactLog | undefined {
  const batches: IntactBatch[] = [];
  let level = BASE_LEVEL;
  for (const number of numbers) {
    const file = segmentFile(number);
    const { bytes, unreadable } = readableBytes(reader, file);
    if (bytes.length < HEADER_BYTES) continue;
    // Damage to the header may have spared either its checksum or its fields.
    const seeds = [seedOf(bytes), crc32(bytes, 0, HEADER_BYTES - 4)];
    const head = decodeHeader("log", bytes);
    if (head.ok) {
      const { identity, sequence, chain } = head.header;
      const before = batches.at(-1);
      if (identity.cluster !== cluster || identity.store !== store) return undefined;
      if (before?.sequence === sequence - 1 && before.crc !== chain) return undefined;
      level = head.header.level ?? BASE_LEVEL;
    } else if (seeds[0] === seeds[1]) return undefined;
    const seed = seeds.find((one) => findFrame(one, bytes, HEADER_BYTES) !== undefined);
    if (seed === undefined) continue;
    const end = appendBatches(batches, seed, bytes, wire);
    if (end === undefined) return undefined;
    if (number !== numbers.at(-1)) continue;
    const written = Math.max(end, bytes.findLastIndex((byte) => byte !== 0) + 1);
    const isTorn = written > end;
    // Any number of synced batches may lie in an unreadable page, unless zeros that were read come
    // first. A second read proves nothing, because an error may be transient.
    const unknownUntil = isTorn ? bytes.length : end + FRAME_BYTES;
    if (unreadable.some((at) => at + PAGE_BYTES > end && at < unknownUntil)) return undefined;
    if (isTorn && !isOneWrite(seed, bytes, end, written)) return undefined;
    return { batches, level, isTorn, isEndDamaged: isTorn && !hasUnwrittenPart(seed, bytes, end) };
  }
  return undefined;
}

/** A batch is written only after the one before it is synced, so a crash tears only one. */
function isOneWrite(seed: number, bytes: Uint8Array, at: number, written: number): boolean {
  const frame = readFrame(seed, bytes, at);
  if (frame.type === "damaged_payload") return frame.end >= written;
  return findFrame(seed, bytes, at + 1) === undefined;
}

/** A crash cuts a batch short, or leaves the preallocated zeros in some of its sectors. */
function hasUnwrittenPart(seed: number, bytes: Uint8Array, at: number): boolean {
  const frame = readFrame(seed, bytes, at);
  const end = frame.type === "damaged_payload" ? frame.end : at + FRAME_BYTES;
  if (end > bytes.length || bytes[end - 1] === 0) return true;
  for (let sector = at - (at % SECTOR_BYTES); sector < end; sector += SECTOR_BYTES) {
    const part = bytes.subarray(Math.max(sector, at), Math.min(sector + SECTOR_BYTES, end));
    if (part.every((byte) => byte === 0)) return true;
  }
  return false;
}

/** Returns the offset after the last one, or undefined if an intact frame is invalid. */
function appendBatches(
  batches: IntactBatch[],
  seed: number,
  bytes: Uint8Array,
  wire: Wire,
): number | undefined {
  let end = HEADER_BYTES;
  for (
    let at = findFrame(seed, bytes, end);
    at !== undefined;
    at = findFrame(seed, bytes, Math.max(end, at + 1))
  ) {
    const frame = readFrame(seed, bytes, at);
    if (frame.type !== "frame") continue;
    const { sequence, crc, payload } = frame;
    const batch = decodeBatch(payload, wire);
    if (!batch.ok || sequence <= (batches.at(-1)?.sequence ?? 0)) return undefined;
    batches.push({ sequence, crc, records: batch.value.records });
    ({ end } = frame);
  }
  return end;
}

interface ReadableBytes {
  /** With zeros in place of the unreadable pages. */
  readonly bytes: Uint8Array;
  /** The offsets of the unreadable pages. */
  readonly unreadable: readonly number[];
}

function readableBytes(reader: DiskReader, file: FileName): ReadableBytes {
  const size = Math.max(reader.size(file) ?? 0, 0);
  const whole = reader.read(file, 0, size);
  if (whole.ok) return { bytes: whole.bytes, unreadable: [] };
  const bytes = new Uint8Array(size);
  const unreadable: number[] = [];
  for (let at = 0; at < size; at += PAGE_BYTES) {
    const page = reader.read(file, at, Math.min(PAGE_BYTES, size - at));
    if (page.ok) bytes.set(page.bytes, at);
    else unreadable.push(at);
  }
  return { bytes, unreadable };
}
