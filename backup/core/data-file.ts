/** The data files of a backup as entries. `storage/backup-file/` has their format. */
import { hex, type Key } from "../../engine/base/bytes.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import { DIGEST_BYTES, type FileInfo } from "../../engine/storage/backup-file/format.ts";
import {
  DataFileCursor,
  hasValidDigest,
  RangeCursor,
} from "../../engine/storage/backup-file/reader.ts";
import { DataFileWriter } from "../../engine/storage/backup-file/writer.ts";
import type { Entries, Entry } from "./entries.ts";
import { damaged, type Digest, type Directory } from "./ports.ts";

export { type FileInfo, MAX_FILE_BYTES } from "../../engine/storage/backup-file/format.ts";
export { DataFileWriter };

const CHUNK_ENTRIES = 1024;
export const DATA_FILE: RegExp = /^\d{6,12}\.data$/;

export const dataFileName = (number: number): string => `${String(number).padStart(6, "0")}.data`;

/** Data files in key order, each before its first entry. They have puts only. */
export type Cursors = AsyncGenerator<DataFileCursor, void, undefined>;

/** A data file in memory. It has puts only, and no digest. */
export interface BuiltFile {
  readonly type: "built";
  readonly bytes: Uint8Array;
  readonly dataBytes: number;
  /** Set if it is a file of a full backup with later changes. */
  readonly isMerged?: boolean;
}

export const builtFile = (writer: DataFileWriter, range: KeyRange): BuiltFile => ({
  type: "built",
  bytes: writer.finishWithoutDigest("", range).bytes,
  dataBytes: writer.bytes,
});

/** Files of at least `fileBytes`, except for the last. Their keys, like `range`, lack `prefix`. */
export async function* buildFiles(
  puts: Entries,
  prefix: Key,
  range: KeyRange,
  fileBytes: number,
): AsyncGenerator<BuiltFile, void, undefined> {
  let writer = new DataFileWriter();
  for await (const chunk of puts) {
    for (const { key, value, expiresAt } of chunk) {
      writer.add({ key: key.slice(prefix.length) as Key, value, expiresAt });
      if (writer.bytes < fileBytes) continue;
      yield builtFile(writer, range);
      writer = new DataFileWriter();
    }
  }
  if (writer.bytes > 0) yield builtFile(writer, range);
}

/** Decodes a cursor that keeps its entries, and puts `prefix` before each key. */
export function* chunksOf(
  cursor: DataFileCursor,
  prefix: string = "",
): Generator<readonly Entry[], void, undefined> {
  let chunk: Entry[] = [];
  while (cursor.next()) {
    const { key, bytes, isPut, valueStart, valueEnd, expiresAt } = cursor;
    const value = isPut ? bytes.subarray(valueStart, valueEnd) : undefined;
    if (chunk.push({ key: (prefix + key) as Key, value, expiresAt }) < CHUNK_ENTRIES) continue;
    yield chunk;
    chunk = [];
  }
  if (chunk.length > 0) yield chunk;
}

/** Checks the digest, and the header. Keeps `bytes`. */
export class DataFileReader {
  readonly id: string;
  readonly sha256: string;
  readonly bytes: Uint8Array;
  readonly #directory: Directory;
  readonly #name: string;

  constructor(directory: Directory, name: string, bytes: Uint8Array, digest: Digest) {
    this.#directory = directory;
    this.#name = name;
    this.bytes = bytes;
    if (!hasValidDigest(bytes, digest)) damaged(directory, name, "fails its checksum");
    const cursor = new DataFileCursor(bytes);
    if (cursor.malformedAt !== undefined) this.#malformed(cursor);
    this.sha256 = hex(bytes.subarray(-DIGEST_BYTES));
    this.id = cursor.id;
  }

  chunks(range: KeyRange): Generator<readonly Entry[], void, undefined> {
    return chunksOf(this.within(range, true));
  }

  within(range: KeyRange, keepsEntries: boolean = false): DataFileCursor {
    return new RangeCursor(this.bytes, range, (cursor) => this.#malformed(cursor), keepsEntries);
  }

  /** Validates and counts all entries. */
  inspect(): FileInfo {
    const { bytes, sha256 } = this;
    const cursor = new DataFileCursor(bytes);
    const counts = cursor.inspect() ?? this.#malformed(cursor);
    return { name: this.#name, ...cursor.range, bytes: bytes.length, ...counts, sha256 };
  }

  #malformed({ malformedAt }: DataFileCursor): never {
    return damaged(this.#directory, this.#name, `is malformed at byte ${malformedAt}`);
  }
}
