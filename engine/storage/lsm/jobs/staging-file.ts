/**
 * The file in which an upload waits for its ingestion: a sequence of sections, each with records of
 * one column family. The keys of a family ascend through the whole file.
 *
 *   section   family (1), length of the records (u32), XXH32 of the records (u32), records
 *   record    length of the key (u32), length of the value (u32), key, value
 *
 * It is named like a table, but no manifest lists it, so the next start deletes it.
 */
import { readU32, writeU32 } from "../../../base/big-endian.ts";
import { type Key, keyFromRange, writeKey } from "../../../base/bytes.ts";
import { xxh32 } from "../../../base/xxhash.ts";
import type { DiskOperation, DiskReader } from "../../disk.ts";
import { familyNumber, familyOf } from "../../family.ts";
import { EntryBytes } from "../../table/entry-bytes.ts";
import { tableFile } from "../../table/file.ts";
import { COLUMN_FAMILIES, type ColumnFamily } from "../../types.ts";
import type { BuildJob, JobOutcome } from "../types.ts";
import type { JobOutput } from "./output.ts";

const HEADER_BYTES = 9;
const RECORD_BYTES = 8;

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
    const start = (at += HEADER_BYTES);
    for (const { key, value } of records) {
      at = writeKey(key, bytes, writeU32(value.length, bytes, writeU32(key.length, bytes, at)));
      bytes.set(value, at);
      at += value.length;
    }
    bytes[header] = familyNumber(cf);
    const checksum = xxh32(bytes, start, at, checksumSeed(cf, offset + header));
    writeU32(checksum, bytes, writeU32(at - start, bytes, header + 1));
  }
  return bytes;
}

/**
 * The section at `offset`, and the offset after it; undefined if it is unreadable or corrupt. If
 * it is not of the family `only`, its records are not read.
 */
export function readSection(
  disk: DiskReader,
  { file, bytes: size }: StagingFile,
  offset: number,
  only?: ColumnFamily,
): (Section & { readonly end: number }) | undefined {
  const header = disk.read(tableFile(file), offset, HEADER_BYTES);
  if (!header.ok || header.bytes.length < HEADER_BYTES) return undefined;
  const cf = familyOf(header.bytes[0]!);
  const length = readU32(header.bytes, 1);
  const end = offset + HEADER_BYTES + length;
  if (cf === undefined || length === 0 || end > size) return undefined;
  const records: StagedRecord[] = [];
  if (only !== undefined && cf !== only) return { cf, records, end };
  const read = disk.read(tableFile(file), end - length, length);
  if (!read.ok || read.bytes.length < length) return undefined;
  const { bytes } = read;
  if (xxh32(bytes, 0, length, checksumSeed(cf, offset)) !== readU32(header.bytes, 5))
    return undefined;
  for (let at = 0; at < length;) {
    const valueAt = at + RECORD_BYTES + readU32(bytes, at);
    const next = valueAt + readU32(bytes, at + 4);
    const key = keyFromRange(bytes, at + RECORD_BYTES, valueAt);
    records.push({ key, value: bytes.subarray(valueAt, next) });
    at = next;
  }
  return { cf, records, end };
}

/** Binds a section to its offset, so that stale bytes after a lost write fail the checksum. */
const checksumSeed = (cf: ColumnFamily, offset: number): number =>
  (offset + familyNumber(cf)) >>> 0;

/** The slices of a `build` job. It reads the records of the file once, family by family. */
export function* buildTables(
  job: BuildJob,
  disk: DiskReader,
  output: JobOutput,
): Generator<readonly DiskOperation[], JobOutcome, void> {
  const entry = new EntryBytes();
  for (const [i, cf] of COLUMN_FAMILIES.entries()) {
    output.begin(cf, [], COLUMN_FAMILIES.length - 1 - i);
    let work = 0;
    for (let offset = 0; offset < job.bytes;) {
      const section = readSection(disk, job, offset, cf);
      if (section === undefined) {
        const [file, detail] = [tableFile(job.file), "the staging file is corrupt"];
        return {
          ok: false,
          failure: { reason: "corrupt", file, offset, detail, damage: undefined },
        };
      }
      for (const { key, value } of section.records) output.add(entry.set(key, value));
      if (section.cf === cf) work += section.end - offset;
      offset = section.end;
      if (work < job.sliceBytes) continue;
      work = 0;
      yield output.slice();
    }
    output.end();
  }
  yield [...output.slice(), { type: "sync_directory" }];
  const { tables, writtenBytes } = output;
  return { ok: true, result: { tables, writtenBytes, readBytes: job.bytes } };
}
