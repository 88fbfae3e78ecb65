/**
 * Uploaded pairs as the records of a staging file (`storage/lsm/jobs/staging-file.ts`). A frame is
 * a section of long values, if there are any, and one of `write` records. An upload that takes the
 * log is read back one frame per batch.
 */
import { concatBytes, EMPTY_BYTES, type Key } from "../../base/bytes.ts";
import { descendingSuffix } from "../../base/memcomparable.ts";
import { maxTimestamp, type Timestamp, ZERO_TIMESTAMP } from "../../base/timestamp.ts";
import { decodeKey, encodeKey, keyOfVersion, timestampOfVersion } from "../../mvcc/keys.ts";
import { hasLongValue, SHORT_VALUE_BYTES } from "../../mvcc/record/fields.ts";
import { UNKNOWN_CHANGE } from "../../mvcc/record/last-change.ts";
import { decodeWrite, encodeWrite } from "../../mvcc/record/write.ts";
import { ImportRequest, Mutation, Op } from "../../protocol/gen/kvrpcpb.ts";
import type { DiskReader } from "../../storage/disk.ts";
import {
  encodeSections,
  readSection,
  type StagedRecord,
} from "../../storage/lsm/jobs/staging-file.ts";
import type { Upload } from "./state.ts";

const FRAME_PAIRS = 512;

export interface UploadedVersion {
  /** The user's key. */
  readonly key: Key;
  /** Undefined for a delete. */
  readonly value: Uint8Array | undefined;
  readonly commitTs: bigint;
  /** The expiry time of a transactional put, or 0 if it never expires. */
  readonly expiresAtMs: number;
}

export const encodeFrames = (
  versions: readonly UploadedVersion[],
  frameBytes: number,
  offset: number,
): Uint8Array => inFrames(versions, frameBytes, offset, encodeFrame);

/** A frame of raw pairs is one section. */
export const encodeRawFrames = (
  pairs: readonly StagedRecord[],
  frameBytes: number,
  offset: number,
): Uint8Array =>
  inFrames(pairs, frameBytes, offset, (records, at) =>
    encodeSections([{ cf: "default", records }], at),
  );

/** A frame has at most `frameBytes` of keys and values, or a single pair. */
function inFrames<Pair extends Pick<UploadedVersion, "key" | "value">>(
  pairs: readonly Pair[],
  frameBytes: number,
  offset: number,
  encode: (pairs: readonly Pair[], offset: number) => Uint8Array,
): Uint8Array {
  const chunks: Uint8Array[] = [];
  for (let start = 0, end = 0; start < pairs.length; start = end) {
    for (let bytes = 0; end < pairs.length && end - start < FRAME_PAIRS; end++) {
      bytes += pairs[end]!.key.length + (pairs[end]!.value?.length ?? 0);
      if (bytes > frameBytes && end > start) break;
    }
    chunks.push(encode(pairs.slice(start, end), offset));
    offset += chunks.at(-1)!.length;
  }
  return chunks.length === 1 ? chunks[0]! : concatBytes(chunks);
}

function encodeFrame(versions: readonly UploadedVersion[], offset: number): Uint8Array {
  const values: StagedRecord[] = [];
  const writes: StagedRecord[] = [];
  // Most pairs share their timestamp, and those with long values their whole record.
  let [lastTs, lastExpiry, suffix, longRecord] = [0n, 0, "", EMPTY_BYTES];
  for (const version of versions) {
    const { value, commitTs, expiresAtMs } = version;
    if (commitTs !== lastTs) {
      [lastTs, suffix, longRecord] = [commitTs, descendingSuffix(commitTs), EMPTY_BYTES];
    }
    if (expiresAtMs !== lastExpiry) [lastExpiry, longRecord] = [expiresAtMs, EMPTY_BYTES];
    const key = encodeKey(version.key);
    const isLong = value !== undefined && value.length > SHORT_VALUE_BYTES;
    if (isLong) values.push({ key: (key + suffix) as Key, value });
    if (isLong && longRecord.length === 0) longRecord = recordOf(version, undefined);
    const record = isLong ? longRecord : recordOf(version, value);
    writes.push({ key: (key + suffix) as Key, value: record });
  }
  const sections = [
    { cf: "default", records: values },
    { cf: "write", records: writes },
  ] as const;
  return encodeSections(sections, offset);
}

const recordOf = (version: UploadedVersion, shortValue: Uint8Array | undefined): Uint8Array =>
  encodeWrite({
    type: version.value === undefined ? "delete" : "put",
    startTs: version.commitTs as Timestamp,
    shortValue,
    overlappedRollback: false,
    gcFence: undefined,
    lastChange: UNKNOWN_CHANGE,
    txnSource: 0n,
    expiresAtMs: version.expiresAtMs,
  });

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
