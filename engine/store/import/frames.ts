/**
 * Uploaded pairs as the records of a staging file (`storage/lsm/jobs/staging-file.ts`). A frame is
 * a section of long values, if there are any, and one of `write` records. An upload that takes the
 * log is read back one frame per batch.
 */
import { EMPTY_BYTES, type Key } from "../../base/bytes.ts";
import { maxTimestamp, type Timestamp, ZERO_TIMESTAMP } from "../../base/timestamp.ts";
import type { Xxh32 } from "../../base/xxhash.ts";
import { decodeKey, keyOfVersion, timestampOfVersion } from "../../mvcc/keys.ts";
import { hasLongValue, SHORT_VALUE_BYTES } from "../../mvcc/record/fields.ts";
import { VersionEntry } from "../../mvcc/record/version-entry.ts";
import { decodeWrite } from "../../mvcc/record/write.ts";
import { ImportRequest, Mutation, Op } from "../../protocol/gen/kvrpcpb.ts";
import type { DiskReader } from "../../storage/disk.ts";
import {
  encodeSections,
  readSection,
  SectionWriter,
  type StagedRecord,
} from "../../storage/lsm/jobs/staging-file.ts";
import type { Upload } from "./state.ts";

const FRAME_PAIRS = 512;
/** About what a record adds to its key and value: lengths, padding, timestamps and tags. */
const RECORD_OVERHEAD_BYTES = 40;

type Pair = Pick<UploadedVersion, "key" | "value">;

export interface UploadedVersion {
  /** The user's key. */
  readonly key: Key;
  /** Undefined for a delete. */
  readonly value: Uint8Array | undefined;
  readonly commitTs: bigint;
  /** The expiry time of a transactional put, or 0 if it never expires. */
  readonly expiresAtMs: number;
}

export function encodeFrames(
  versions: readonly UploadedVersion[],
  frameBytes: number,
  offset: number,
  hash?: Xxh32,
): Uint8Array {
  const [out, entry] = [
    new SectionWriter(offset, expectedBytesOf(versions), hash),
    new VersionEntry(),
  ];
  for (const frame of framesOf(versions, frameBytes)) {
    addLongValues(out, entry, frame);
    addRecords(out, entry, frame);
  }
  return out.bytes;
}

/** A frame of raw pairs is one section. */
export const encodeRawFrames = (
  pairs: readonly StagedRecord[],
  frameBytes: number,
  offset: number,
): Uint8Array =>
  encodeSections(
    Array.from(framesOf(pairs, frameBytes), (records) => ({ cf: "default", records })),
    offset,
  );

/** A frame has at most `frameBytes` of keys and values, or a single pair. */
function* framesOf<T extends Pair>(
  pairs: readonly T[],
  frameBytes: number,
): Generator<readonly T[]> {
  for (let start = 0, end = 0; start < pairs.length; start = end) {
    for (let bytes = 0; end < pairs.length && end - start < FRAME_PAIRS; end++) {
      bytes += pairs[end]!.key.length + (pairs[end]!.value?.length ?? 0);
      if (bytes > frameBytes && end > start) break;
    }
    yield pairs.slice(start, end);
  }
}

function expectedBytesOf(versions: readonly UploadedVersion[]): number {
  let bytes = 0;
  for (const { key, value = EMPTY_BYTES } of versions) {
    const records = value.length > SHORT_VALUE_BYTES ? 2 : 1;
    bytes += records * (RECORD_OVERHEAD_BYTES + key.length + (key.length >> 3)) + value.length;
  }
  return bytes;
}

function addLongValues(
  out: SectionWriter,
  entry: VersionEntry,
  frame: readonly UploadedVersion[],
): void {
  for (const { key, value, commitTs } of frame) {
    if (value === undefined || value.length <= SHORT_VALUE_BYTES) continue;
    entry.setUserKey(key);
    out.add(entry.asLongValue(commitTs, value));
  }
  out.endSection("default");
}

function addRecords(
  out: SectionWriter,
  entry: VersionEntry,
  frame: readonly UploadedVersion[],
): void {
  for (const { key, value, commitTs, expiresAtMs } of frame) {
    entry.setUserKey(key);
    out.add(entry.asRecord(commitTs, commitTs, value, 0, value?.length ?? 0, expiresAtMs));
  }
  out.endSection("write");
}

/** The first frame that has not been ingested; undefined if it is unreadable or corrupt. */
export function readFrame(
  disk: DiskReader,
  { file, ingested, bytes }: Upload,
): { readonly request: ImportRequest; readonly end: number } | undefined {
  if (file === undefined) return undefined;
  const first = readSection(disk, { file, bytes }, ingested);
  const values = first?.cf === "default" ? first.records : [];
  const writes = first?.cf === "default" ? readSection(disk, { file, bytes }, first.end) : first;
  if (writes?.cf !== "write") return undefined;
  const mutations: Mutation[] = [];
  const commitVersions: Timestamp[] = [];
  let next = 0;
  for (const record of writes.records) {
    const key = decodeKey(keyOfVersion(record.key));
    const commitTs = timestampOfVersion(record.key);
    const decoded = decodeWrite(record.value);
    if (key === undefined || commitTs === undefined || !decoded.ok) return undefined;
    const { write } = decoded;
    const value = (hasLongValue(write) ? values[next++]?.value : write.shortValue) ?? EMPTY_BYTES;
    const { type, expiresAtMs } = write;
    const op = type === "delete" ? Op.Del : expiresAtMs === 0 ? Op.Put : Op.ExpiringPut;
    mutations.push(Mutation.make({ op, key, value, expiresAtMs }));
    commitVersions.push(commitTs);
  }
  const commitVersion = commitVersions.reduce((a, b) => maxTimestamp(a, b), ZERO_TIMESTAMP);
  const request = ImportRequest.make({ mutations, commitVersion, commitVersions });
  return { request, end: writes.end };
}
