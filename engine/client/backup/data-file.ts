/** The data files of a backup as entries. `storage/backup-file/` has their format. */
import { hex, inRange } from "../../base/bytes.ts";
import type { KeyRange } from "../../base/range.ts";
import { DIGEST_BYTES, type FileInfo } from "../../storage/backup-file/format.ts";
import { DataFileCursor, hasValidDigest, RangeCursor } from "../../storage/backup-file/reader.ts";
import type { Entry } from "./entries.ts";
import { damaged, type Digest, type Directory } from "./ports.ts";

export { type FileInfo, MAX_FILE_BYTES } from "../../storage/backup-file/format.ts";
export { DataFileWriter } from "../../storage/backup-file/writer.ts";

const CHUNK_ENTRIES = 1024;
export const DATA_FILE: RegExp = /^\d{6,12}\.data$/;

export const dataFileName = (number: number): string => `${String(number).padStart(6, "0")}.data`;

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

  *chunks({ start, end }: KeyRange): Generator<readonly Entry[], void, undefined> {
    const cursor = new DataFileCursor(this.bytes, true);
    let chunk: Entry[] = [];
    while (cursor.next()) {
      const { key, bytes, isPut, valueStart, valueEnd, expiresAt } = cursor;
      if (key < start) continue;
      if (!inRange(key, start, end)) break;
      const value = isPut ? bytes.subarray(valueStart, valueEnd) : undefined;
      if (chunk.push({ key, value, expiresAt }) < CHUNK_ENTRIES) continue;
      yield chunk;
      chunk = [];
    }
    if (cursor.malformedAt !== undefined) this.#malformed(cursor);
    if (chunk.length > 0) yield chunk;
  }

  within(range: KeyRange): DataFileCursor {
    return new RangeCursor(this.bytes, range, (cursor) => this.#malformed(cursor));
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
