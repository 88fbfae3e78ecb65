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
  /** Whether other bytes than zeros follow the last batch. */
  readonly isTorn: boolean;
}

const PAGE_BYTES = 4096;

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
    const bytes = readableBytes(reader, file);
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
    if (number === numbers.at(-1) && reader.read(file, end, FRAME_BYTES).ok)
      return { batches, level, isTorn: bytes.subarray(end).some((byte) => byte !== 0) };
  }
  return undefined;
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

/** The file, with zeros in place of its unreadable pages. */
function readableBytes(reader: DiskReader, file: FileName): Uint8Array {
  const size = Math.max(reader.size(file) ?? 0, 0);
  const whole = reader.read(file, 0, size);
  if (whole.ok) return whole.bytes;
  const bytes = new Uint8Array(size);
  for (let at = 0; at < size; at += PAGE_BYTES) {
    const page = reader.read(file, at, Math.min(PAGE_BYTES, size - at));
    if (page.ok) bytes.set(page.bytes, at);
  }
  return bytes;
}
