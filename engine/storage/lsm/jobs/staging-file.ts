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
import { ByteWriter } from "../../../base/byte-writer.ts";
import type { Key } from "../../../base/bytes.ts";
import { type Xxh32, xxh32 } from "../../../base/xxhash.ts";
import type { DiskOperation, DiskReader } from "../../disk.ts";
import { familyNumber, familyOf } from "../../family.ts";
import { EntryBytes, KEY_PADDING, wordsOf } from "../../table/entry-bytes.ts";
import { tableFile } from "../../table/file.ts";
import type { Buffers } from "../../table/seal.ts";
import { ReadAhead } from "../../table/stream.ts";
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

/** Makes the bytes to append to a file. */
export class SectionWriter {
  readonly #out = new ByteWriter();
  readonly #offset: number;
  readonly #hash: Xxh32;
  /** The offset of the open section's header. */
  #header: number | undefined = undefined;

  /** The file has `offset` bytes so far. */
  constructor(offset: number, expectedBytes: number, hash: Xxh32 = xxh32) {
    this.#offset = offset;
    this.#hash = hash;
    this.#out.reserve(expectedBytes);
    this.#out.length = 0;
  }

  /** The sections that have ended. */
  get bytes(): Uint8Array {
    return this.#out.bytes.subarray(0, this.#header ?? this.#out.length);
  }

  add({ keys, keyStart, keyEnd, values, valueStart, valueEnd }: EntryBytes): void {
    const out = this.#out;
    this.#header ??= out.reserve(HEADER_BYTES);
    const at = out.reserve(RECORD_BYTES);
    out.view.setInt32(at, keyEnd - keyStart);
    out.view.setInt32(at + 4, valueEnd - valueStart);
    out.copy(keys, keyStart, keyEnd);
    out.copy(values, valueStart, valueEnd);
  }

  /** Makes a section of the entries since the last call, if there are any. */
  endSection(cf: ColumnFamily): void {
    const at = this.#header;
    if (at === undefined) return;
    const { bytes, length: end } = this.#out;
    const start = at + HEADER_BYTES;
    bytes[at] = familyNumber(cf);
    const checksum = this.#hash(bytes, start, end, checksumSeed(bytes[at], this.#offset + at));
    writeU32(checksum, bytes, writeU32(end - start, bytes, at + 1));
    this.#header = undefined;
  }
}

/** The bytes to append to a file of `offset` bytes. Empty sections are left out. */
export function encodeSections(sections: readonly Section[], offset: number): Uint8Array {
  let size = sections.length * HEADER_BYTES;
  for (const { records } of sections) {
    for (const { key, value } of records) size += RECORD_BYTES + key.length + value.length;
  }
  const [writer, entry] = [new SectionWriter(offset, size), new EntryBytes()];
  for (const { cf, records } of sections) {
    for (const { key, value } of records) writer.add(entry.set(key, value));
    writer.endSection(cf);
  }
  return writer.bytes;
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

/** The section at `offset`, and the offset after it; undefined if it is unreadable or corrupt. */
export function readSection(
  disk: DiskReader,
  staging: StagingFile,
  offset: number,
): (Section & { readonly end: number }) | undefined {
  const header = readHeader(disk, staging, offset);
  const cf = header && familyOf(header.kind);
  if (header === undefined || cf === undefined) return undefined;
  const body = readBody(disk, staging, offset, header);
  if (body === undefined) return undefined;
  const records: StagedRecord[] = [];
  forEachRecord(body, ({ key, values, valueStart, valueEnd }) => {
    records.push({ key, value: values.subarray(valueStart, valueEnd) });
  });
  return { cf, records, end: header.end };
}

/** `body` is from `readBody`. */
function forEachRecord(body: Uint8Array, visit: (entry: EntryBytes) => void): void {
  const entry = new EntryBytes();
  entry.keys = entry.values = new Uint8Array(
    body.buffer,
    body.byteOffset,
    body.length + KEY_PADDING,
  );
  const words = (entry.keyWords = entry.valueWords = wordsOf(entry.keys));
  for (let at = 0; at < body.length; at = entry.valueEnd) {
    entry.keyStart = at + RECORD_BYTES;
    entry.valueStart = entry.keyEnd = entry.keyStart + words.getInt32(at);
    entry.valueEnd = entry.valueStart + words.getInt32(at + 4);
    visit(entry);
  }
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

/** The result is followed by the padding that its last key needs. */
function readBody(
  disk: DiskReader,
  { file }: StagingFile,
  offset: number,
  { kind, checksum, end }: Header,
  buffers?: Buffers,
): Uint8Array | undefined {
  const length = end - offset - HEADER_BYTES;
  const size = length + KEY_PADDING;
  const bytes = (buffers?.take(size) ?? new Uint8Array(size)).subarray(0, length);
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
  const buffers = new ReadAhead();
  const add = (entry: EntryBytes): void => output.add(entry);
  let verified = 0;
  for (const [i, cf] of COLUMN_FAMILIES.entries()) {
    output.begin(cf, [], COLUMN_FAMILIES.length - 1 - i);
    let work = 0;
    for (let offset = 0; offset < job.bytes;) {
      const header = readHeader(disk, job, offset);
      const isWanted = header?.kind === familyNumber(cf);
      const body = isWanted ? readBody(disk, job, offset, header, buffers) : undefined;
      if (
        header === undefined ||
        familyOf(header.kind) === undefined ||
        (isWanted && body === undefined)
      )
        return failedBuild(job, offset, "the staging file is corrupt");
      if (body !== undefined) forEachRecord(body, add);
      const bytes = isWanted ? header.end - offset : 0;
      work += bytes;
      verified += bytes;
      offset = header.end;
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
