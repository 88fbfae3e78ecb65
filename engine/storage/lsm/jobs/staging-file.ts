/**
 * The file in which an upload waits for its ingestion: a sequence of sections, each with records of
 * one column family. The keys of a family ascend through the whole file.
 *
 *   section   family (1), length of the records (u32), XXH32 of the records (u32), records
 *   record    length of the key (u32), length of the value (u32), key, value
 *
 * A section of family 255 holds a backup's data file in place of records.
 *
 * It is named like a table, but no manifest lists it, so the next start deletes it.
 */
import { readU32, writeU32 } from "../../../base/big-endian.ts";
import { type Key, keyFromRange, writeKey } from "../../../base/bytes.ts";
import { type Xxh32, xxh32 } from "../../../base/xxhash.ts";
import type { DiskOperation, DiskReader } from "../../disk.ts";
import { familyNumber, familyOf } from "../../family.ts";
import { EntryBytes } from "../../table/entry-bytes.ts";
import { tableFile } from "../../table/file.ts";
import type { Buffers } from "../../table/seal.ts";
import { COLUMN_FAMILIES, type ColumnFamily } from "../../types.ts";
import type { BuildJob, JobOutcome } from "../types.ts";
import type { JobOutput } from "./output.ts";

const HEADER_BYTES = 9;
const RECORD_BYTES = 8;
const DATA_FILE = 0xff;

export interface StagedRecord {
  readonly key: Key;
  readonly value: Uint8Array;
}

export interface Section {
  readonly cf: ColumnFamily;
  readonly records: readonly StagedRecord[];
}

/** The file's number and size. */
export interface StagingFile {
  readonly file: number;
  readonly bytes: number;
}

/** The bytes to append to a file of `offset` bytes. Empty sections are left out. */
export function encodeSections(all: readonly Section[], offset: number): Uint8Array {
  const sections = all.filter(({ records }) => records.length > 0);
  let size = sections.length * HEADER_BYTES;
  for (const { records } of sections) {
    for (const { key, value } of records) size += RECORD_BYTES + key.length + value.length;
  }
  const bytes = new Uint8Array(size);
  let at = 0;
  for (const { cf, records } of sections) {
    const header = at;
    at += HEADER_BYTES;
    for (const { key, value } of records) {
      at = writeKey(key, bytes, writeU32(value.length, bytes, writeU32(key.length, bytes, at)));
      bytes.set(value, at);
      at += value.length;
    }
    writeHeader(bytes, header, at, familyNumber(cf), offset);
  }
  return bytes;
}

/** As `encodeSections`, for a data file, which is one of the parts. */
export function encodeDataFile(
  file: Uint8Array,
  offset: number,
  hash: Xxh32 = xxh32,
): readonly Uint8Array[] {
  const header = new Uint8Array(HEADER_BYTES);
  header[0] = DATA_FILE;
  const checksum = hash(file, 0, file.length, checksumSeed(DATA_FILE, offset));
  writeU32(checksum, header, writeU32(file.length, header, 1));
  return [header, file];
}

/** Writes the header of the section `bytes[at, end)`. `bytes` will lie at `offset` of the file. */
function writeHeader(
  bytes: Uint8Array,
  at: number,
  end: number,
  kind: number,
  offset: number,
): void {
  const start = at + HEADER_BYTES;
  bytes[at] = kind;
  const checksum = xxh32(bytes, start, end, checksumSeed(kind, offset + at));
  writeU32(checksum, bytes, writeU32(end - start, bytes, at + 1));
}

/**
 * The section at `offset`, and the offset after it; undefined if it is unreadable or corrupt. If
 * it is not of the family `only`, its records are not read.
 */
export function readSection(
  disk: DiskReader,
  staging: StagingFile,
  offset: number,
  only?: ColumnFamily,
): (Section & { readonly end: number }) | undefined {
  const header = readHeader(disk, staging, offset);
  const cf = header && familyOf(header.kind);
  if (header === undefined || cf === undefined) return undefined;
  const { end } = header;
  const records: StagedRecord[] = [];
  if (only !== undefined && cf !== only) return { cf, records, end };
  const bytes = readBody(disk, staging, offset, header);
  if (bytes === undefined) return undefined;
  for (let at = 0; at < bytes.length;) {
    const valueAt = at + RECORD_BYTES + readU32(bytes, at);
    const next = valueAt + readU32(bytes, at + 4);
    const key = keyFromRange(bytes, at + RECORD_BYTES, valueAt);
    records.push({ key, value: bytes.subarray(valueAt, next) });
    at = next;
  }
  return { cf, records, end };
}

/** As `readSection`, for a data file. `buffers` may supply the same buffer for the next. */
export function readDataFile(
  disk: DiskReader,
  staging: StagingFile,
  offset: number,
  buffers: Buffers,
): { readonly bytes: Uint8Array; readonly end: number } | undefined {
  const header = readHeader(disk, staging, offset);
  if (header?.kind !== DATA_FILE) return undefined;
  const bytes = readBody(disk, staging, offset, header, buffers);
  return bytes && { bytes, end: header.end };
}

interface Header {
  readonly kind: number;
  readonly checksum: number;
  readonly end: number;
}

function readHeader(disk: DiskReader, staging: StagingFile, offset: number): Header | undefined {
  const read = disk.read(tableFile(staging.file), offset, HEADER_BYTES);
  if (!read.ok || read.bytes.length < HEADER_BYTES) return undefined;
  const length = readU32(read.bytes, 1);
  const end = offset + HEADER_BYTES + length;
  if (length === 0 || end > staging.bytes) return undefined;
  return { kind: read.bytes[0]!, checksum: readU32(read.bytes, 5), end };
}

function readBody(
  disk: DiskReader,
  { file }: StagingFile,
  offset: number,
  { kind, checksum, end }: Header,
  buffers?: Buffers,
): Uint8Array | undefined {
  const length = end - offset - HEADER_BYTES;
  const bytes = buffers?.take(length).subarray(0, length) ?? new Uint8Array(length);
  const read = disk.readInto(tableFile(file), end - length, length, bytes);
  if (!read.ok || read.length < length) return undefined;
  const hash = disk.xxh32 ?? xxh32;
  return hash(bytes, 0, length, checksumSeed(kind, offset)) === checksum ? bytes : undefined;
}

export const failedBuild = ({ file }: BuildJob, offset: number, detail: string): JobOutcome => ({
  ok: false,
  failure: { reason: "corrupt", file: tableFile(file), offset, detail, damage: undefined },
});

/** Binds a section to its offset, so that stale bytes after a lost write fail the checksum. */
const checksumSeed = (kind: number, offset: number): number => (offset + kind) >>> 0;

/** The slices of a `build` job. It reads the records of the file once, family by family. */
export function* buildTables(
  job: BuildJob,
  disk: DiskReader,
  output: JobOutput,
): Generator<readonly DiskOperation[], JobOutcome, void> {
  const entry = new EntryBytes();
  let verified = 0;
  for (const [i, cf] of COLUMN_FAMILIES.entries()) {
    output.begin(cf, [], COLUMN_FAMILIES.length - 1 - i);
    let work = 0;
    for (let offset = 0; offset < job.bytes;) {
      const section = readSection(disk, job, offset, cf);
      if (section === undefined) return failedBuild(job, offset, "the staging file is corrupt");
      for (const { key, value } of section.records) output.add(entry.set(key, value));
      const bytes = section.cf === cf ? section.end - offset : 0;
      work += bytes;
      verified += bytes;
      offset = section.end;
      if (work < job.sliceBytes) continue;
      work = 0;
      yield output.slice();
    }
    output.end();
  }
  // A header that is corrupted between two passes can make every pass skip its section.
  if (verified !== job.bytes) return failedBuild(job, 0, "the staging file is corrupt");
  yield [...output.slice(), { type: "sync_directory" }];
  const { tables, writtenBytes } = output;
  return { ok: true, result: { tables, writtenBytes, readBytes: job.bytes } };
}
