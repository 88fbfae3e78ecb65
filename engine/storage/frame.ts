/**
 * The file header and checksummed frames that log segments and manifests share. A frame's checksums
 * are bound to its file (the header's checksum is their seed), its offset and its sequence number,
 * so a misdirected or stale write fails the check. Integers are big-endian.
 *
 * ```
 * header, 56 bytes                              frame, 28 bytes and the payload
 *  0  7  "RUTILEL" log, "RUTILEM" manifest       0  4  crc32 of bytes 4 to 28, seeded
 *  7  1  version                                 4  4  crc32 of the payload, seeded
 *  8  8  cluster id                              8  8  sequence number
 * 16  8  store id                               16  8  offset of this frame in its file
 * 24  8  number of the file                     24  4  size of the payload
 * 32  8  sequence number                        28     payload
 * 40  8  oldest segment
 * 48  4  chain
 * 52  4  crc32 of bytes 0 to 52: the seed
 * ```
 */
import { assert } from "../base/assert.ts";
import {
  readSafeU64,
  readU32,
  readU64,
  writeSafeU64,
  writeU32,
  writeU64,
} from "../base/big-endian.ts";
import { type Crc32, crc32 } from "../base/checksum.ts";
import type { StoreId } from "../base/ids.ts";
import type { Identity } from "./types.ts";
import { allows, BASE_LEVEL, type FeatureLevel, LATEST_LEVEL } from "../base/features.ts";

export const HEADER_BYTES = 56;
export const FRAME_BYTES = 28;

/**
 * The version of each format at the base feature level. The log's version rises by one with each
 * level, so a build refuses a directory that may hold something which it cannot read.
 */
export const FORMAT_VERSIONS = { log: 2, manifest: 1 } as const;

export interface FileHeader {
  readonly kind: "log" | "manifest";
  readonly identity: Identity;
  /** Log only: the feature level of what the segment may hold, if above the base level. */
  readonly level?: FeatureLevel;
  /** Files of a kind are numbered from 1; the number is part of the name. */
  readonly number: number;
  /** Log: of the first batch in the segment. Manifest: of its first edit. */
  readonly sequence: number;
  /** Log: no segment before this one is needed. Manifest: 0. */
  readonly oldest: number;
  /**
   * Log: the checksum of the last frame before this segment, random in the first. Manifest: that of
   * some frame of the log.
   */
  readonly chain: number;
}

export type HeaderResult =
  | { readonly ok: true; readonly header: FileHeader; readonly seed: number }
  /** `offset` locates the fault. `version`: the file has a format version that this build lacks. */
  | {
      readonly ok: false;
      readonly reason: "short" | "damaged" | "version";
      readonly offset: number;
      readonly detail: string;
    };

export type FrameResult =
  | {
      readonly type: "frame";
      readonly sequence: number;
      /** A view of the file's bytes. */
      readonly payload: Uint8Array;
      /** Offset after the frame. */
      readonly end: number;
      /** The frame's own checksum, which the next segment's header repeats. */
      readonly crc: number;
    }
  | { readonly type: "end" }
  /** The frame's header is invalid, so its end is unknown. */
  | { readonly type: "damaged_header" }
  /** The frame ends, or would end, at `end`. Its payload is truncated or fails its checksum. */
  | { readonly type: "damaged_payload"; readonly sequence: number; readonly end: number };

/** The last write to a file, as recovery has read it. */
export interface Tail {
  /** Where the last intact frame begins; 0 in a file that has only its header. */
  readonly at: number;
  /** From there to the end of the file. A view of the whole file. */
  readonly bytes: Uint8Array;
}

const MAGIC = { log: "RUTILEL", manifest: "RUTILEM" } as const;

/** Encodes a header. `seedOf` the result is the file's checksum seed. */
export function encodeHeader(header: FileHeader): Uint8Array {
  const bytes = new Uint8Array(HEADER_BYTES);
  const magic = MAGIC[header.kind];
  for (let i = 0; i < magic.length; i++) bytes[i] = magic.charCodeAt(i);
  bytes[7] = FORMAT_VERSIONS[header.kind] + (header.level ?? BASE_LEVEL) - BASE_LEVEL;
  writeU64(header.identity.cluster, bytes, 8);
  writeSafeU64(header.identity.store, bytes, 16);
  writeSafeU64(header.number, bytes, 24);
  writeSafeU64(header.sequence, bytes, 32);
  writeSafeU64(header.oldest, bytes, 40);
  writeU32(header.chain, bytes, 48);
  writeU32(crc32(bytes, 0, 52), bytes, 52);
  return bytes;
}

/** The seed that the checksums of a file with this header start from. */
export function seedOf(header: Uint8Array): number {
  return readU32(header, 52);
}

/** Reads the header at the start of `bytes`, which must be of the given kind. */
export function decodeHeader(kind: FileHeader["kind"], bytes: Uint8Array): HeaderResult {
  const magic = MAGIC[kind];
  if (bytes.length > magic.length) {
    const version = bytes[7]!;
    // Version 0 is no format: a torn header has zeros where nothing was written.
    const known = FORMAT_VERSIONS[kind];
    const newest = kind === "log" ? known + LATEST_LEVEL - BASE_LEVEL : known;
    if (startsWith(bytes, magic) && (version < known || version > newest) && version !== 0) {
      const range = newest === known ? `${known}` : `${known} to ${newest}`;
      const detail = `version ${version} of the ${kind} format is unknown; this program knows ${range}`;
      return { ok: false, reason: "version", offset: 7, detail };
    }
  }
  if (bytes.length < HEADER_BYTES) {
    const detail = `the file ends inside its header, after ${bytes.length} of ${HEADER_BYTES} bytes`;
    return { ok: false, reason: "short", offset: bytes.length, detail };
  }
  const seed = readU32(bytes, 52);
  const number = readSafeU64(bytes, 24);
  const sequence = readSafeU64(bytes, 32);
  const oldest = readSafeU64(bytes, 40);
  const store = readSafeU64(bytes, 16);
  const whole = crc32(bytes, 0, 52) === seed;
  const safe = [number, sequence, oldest, store].every((value) => value !== undefined);
  if (!whole || !startsWith(bytes, magic) || !safe) {
    return { ok: false, reason: "damaged", offset: 0, detail: "the file's header is damaged" };
  }
  const identity = { cluster: readU64(bytes, 8), store: store as StoreId };
  const header = {
    kind,
    identity,
    number: number!,
    sequence: sequence!,
    oldest: oldest!,
    chain: readU32(bytes, 48),
  };
  const level = BASE_LEVEL + bytes[7]! - FORMAT_VERSIONS[kind];
  return { ok: true, header: level > BASE_LEVEL ? { ...header, level } : header, seed };
}

/** A frame around `payload` (borrowed) that will lie at `offset` of the file with this seed. */
export function encodeFrame(
  seed: number,
  sequence: number,
  offset: number,
  payload: Uint8Array,
  crcOf: Crc32 = crc32,
  bufferOf?: (size: number) => Uint8Array,
): Uint8Array {
  assert(payload.length <= 0xffff_ffff, "a frame's payload is smaller than 4 GiB");
  const size = FRAME_BYTES + payload.length;
  const bytes = bufferOf?.(size) ?? new Uint8Array(size);
  writeU32(crcOf(payload, 0, payload.length, seed), bytes, 4);
  writeSafeU64(sequence, bytes, 8);
  writeSafeU64(offset, bytes, 16);
  writeU32(payload.length, bytes, 24);
  writeU32(crc32(bytes, 4, FRAME_BYTES, seed), bytes, 0);
  bytes.set(payload, FRAME_BYTES);
  return bytes;
}

/** The checksum that `readFrame` reports of these frame bytes. */
export function frameCrc(frame: Uint8Array): number {
  return readU32(frame, 0);
}

/** Reads the frame at `offset` of a file whose bytes are `bytes`. */
export function readFrame(
  seed: number,
  bytes: Uint8Array,
  offset: number,
  crcOf: Crc32 = crc32,
): FrameResult {
  if (offset === bytes.length) return { type: "end" };
  if (!isFrameHeader(seed, bytes, offset)) return { type: "damaged_header" };
  const sequence = readSafeU64(bytes, offset + 8)!;
  const start = offset + FRAME_BYTES;
  const end = start + readU32(bytes, offset + 24);
  if (end > bytes.length) return { type: "damaged_payload", sequence, end };
  const payload = bytes.subarray(start, end);
  if (crcOf(bytes, start, end, seed) !== readU32(bytes, offset + 4)) {
    return { type: "damaged_payload", sequence, end };
  }
  return { type: "frame", sequence, payload, end, crc: readU32(bytes, offset) };
}

/** The offset of a log segment's trailing zeros. Its last frame can extend into them. */
export function dataEnd({ level = BASE_LEVEL }: FileHeader, bytes: Uint8Array): number {
  let end = bytes.length;
  if (allows(level, "log_preallocation")) while (end > HEADER_BYTES && bytes[end - 1] === 0) end--;
  return end;
}

/**
 * The first offset >= `from` at which a frame of this file starts. A payload cannot imitate one, by
 * chance or by design: the seed depends on a random number and on all that was logged before.
 */
export function findFrame(seed: number, bytes: Uint8Array, from: number): number | undefined {
  for (let offset = from; offset + FRAME_BYTES <= bytes.length; offset++) {
    if (isFrameHeader(seed, bytes, offset)) return offset;
  }
  return undefined;
}

function isFrameHeader(seed: number, bytes: Uint8Array, offset: number): boolean {
  if (offset + FRAME_BYTES > bytes.length) return false;
  // The offset is the cheapest check, and nearly always fails in a scan.
  if (readSafeU64(bytes, offset + 16) !== offset) return false;
  if (readSafeU64(bytes, offset + 8) === undefined) return false;
  return crc32(bytes, offset + 4, offset + FRAME_BYTES, seed) === readU32(bytes, offset);
}

function startsWith(bytes: Uint8Array, magic: string): boolean {
  for (let i = 0; i < magic.length; i++) if (bytes[i] !== magic.charCodeAt(i)) return false;
  return true;
}
