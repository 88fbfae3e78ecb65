/**
 * A data file holds all entries of one backup in one key range (docs/reference/formats.md). It
 * describes itself, so the files of an interrupted backup are its record of progress.
 *
 *   file    "RUTILEB1", backup id, start key, end key, entries, digest of all that (32 bytes)
 *   entry   key, kind (0 delete, 1 put, 2 put with expiry), [expiry], [value]
 *
 * Numbers are varints. The id, keys and values are a length followed by bytes.
 */
import {
  concatBytes,
  equalBytes,
  hex,
  inRange,
  Key,
  keyFromRange,
  writeKey,
} from "../../base/bytes.ts";
import type { KeyRange } from "../../base/range.ts";
import { MAX_VARINT_BYTES, readVarint, writeVarint } from "../../base/varint.ts";
import { type Entry, sizeOf } from "./entries.ts";
import { damaged, type Digest, DIGEST_BYTES, type Directory } from "./ports.ts";

const MAGIC = Key("RUTILEB1");
const [DELETE, PUT, EXPIRING_PUT] = [0, 1, 2];
const CHUNK_ENTRIES = 1024;
const SEGMENT_BYTES = 64 << 10;
export const MAX_FILE_BYTES: number = 1 << 30;
export const DATA_FILE: RegExp = /^\d{6,12}\.data$/;

export const dataFileName = (number: number): string => `${String(number).padStart(6, "0")}.data`;

export interface FileInfo extends KeyRange {
  readonly name: string;
  readonly bytes: number;
  readonly puts: number;
  readonly deletes: number;
  /** Puts with an expiry. */
  readonly expiring: number;
  readonly sha256: string;
}

type Counts = { -readonly [Name in "puts" | "deletes" | "expiring"]: number };

function countEntry(counts: Counts, { value, expiresAt }: Entry): void {
  if (value === undefined) counts.deletes += 1;
  else counts.puts += 1;
  if (expiresAt !== 0) counts.expiring += 1;
}

/** Copies each entry at once, so that a few changed keys do not retain many pages. */
export class DataFileWriter {
  bytes = 0;
  readonly #counts: Counts = { puts: 0, deletes: 0, expiring: 0 };
  readonly #segments: Uint8Array[] = [];
  #segment = new Uint8Array(0);
  #at = 0;

  get hasExpiring(): boolean {
    return this.#counts.expiring > 0;
  }

  add(entry: Entry): void {
    const { key, value, expiresAt } = entry;
    const room = sizeOf(entry) + 4 * MAX_VARINT_BYTES;
    if (this.#at + room > this.#segment.length) {
      this.#segments.push(this.#segment.subarray(0, this.#at));
      this.#segment = new Uint8Array(Math.max(room, Math.min(this.bytes, SEGMENT_BYTES)));
      this.#at = 0;
    }
    const segment = this.#segment;
    let at = writeText(key, segment, this.#at);
    segment[at++] = value === undefined ? DELETE : expiresAt === 0 ? PUT : EXPIRING_PUT;
    if (value !== undefined) {
      if (expiresAt !== 0) at = writeVarint(expiresAt, segment, at);
      at = writeVarint(value.length, segment, at);
      segment.set(value, at);
      at += value.length;
    }
    this.bytes += at - this.#at;
    this.#at = at;
    countEntry(this.#counts, entry);
  }

  finish(
    name: string,
    id: string,
    { start, end }: KeyRange,
    digest: Digest,
  ): { readonly info: FileInfo; readonly bytes: Uint8Array } {
    const texts = [Key(id), start, end];
    const header = new Uint8Array(MAGIC.length + texts.join("").length + 3 * MAX_VARINT_BYTES);
    let at = writeKey(MAGIC, header, 0);
    for (const text of texts) at = writeText(text, header, at);
    const bytes = concatBytes([
      header.subarray(0, at),
      ...this.#segments,
      this.#segment.subarray(0, this.#at),
      new Uint8Array(DIGEST_BYTES),
    ]);
    const sum = digest(bytes.subarray(0, -DIGEST_BYTES));
    bytes.set(sum, bytes.length - DIGEST_BYTES);
    const info = { name, start, end, bytes: bytes.length, ...this.#counts, sha256: hex(sum) };
    return { info, bytes };
  }
}

const writeText = (text: Key, target: Uint8Array, at: number): number =>
  writeKey(text, target, writeVarint(text.length, target, at));

/** Checks the digest, and then reads the entries once. Keeps `bytes`. */
export class DataFileReader {
  readonly id: string;
  readonly sha256: string;
  readonly #range: KeyRange;
  readonly #directory: Directory;
  readonly #name: string;
  readonly #body: Uint8Array;
  #at: number = MAGIC.length;

  constructor(directory: Directory, name: string, bytes: Uint8Array, digest: Digest) {
    this.#directory = directory;
    this.#name = name;
    this.#body = bytes.subarray(0, -DIGEST_BYTES);
    const sum = bytes.subarray(-DIGEST_BYTES);
    if (!equalBytes(digest(this.#body), sum)) damaged(directory, name, "fails its checksum");
    if (keyFromRange(bytes, 0, MAGIC.length) !== MAGIC) this.#malformed();
    this.sha256 = hex(sum);
    this.id = this.#text();
    this.#range = { start: this.#text(), end: this.#text() };
  }

  *chunks({ start, end }: KeyRange): Generator<readonly Entry[], void, undefined> {
    let chunk: Entry[] = [];
    while (this.#at < this.#body.length) {
      const entry = this.#entry();
      if (entry.key < start) continue;
      if (!inRange(entry.key, start, end)) break;
      if (chunk.push(entry) < CHUNK_ENTRIES) continue;
      yield chunk;
      chunk = [];
    }
    if (chunk.length > 0) yield chunk;
  }

  /** Validates and counts all entries. */
  inspect(): FileInfo {
    const counts: Counts = { puts: 0, deletes: 0, expiring: 0 };
    const { start, end } = this.#range;
    for (let previous: Key | undefined; this.#at < this.#body.length;) {
      const entry = this.#entry();
      const isAscending = previous === undefined || previous < entry.key;
      if (!isAscending || !inRange(entry.key, start, end)) this.#malformed();
      previous = entry.key;
      countEntry(counts, entry);
    }
    const bytes = this.#body.length + DIGEST_BYTES;
    return { name: this.#name, start, end, bytes, ...counts, sha256: this.sha256 };
  }

  #entry(): Entry {
    const key = this.#text();
    const kind = this.#number();
    if (kind === DELETE) return { key, value: undefined, expiresAt: 0 };
    if (kind > EXPIRING_PUT) this.#malformed();
    const expiresAt = kind === PUT ? 0 : this.#number();
    return { key, value: this.#body.subarray(this.#skipBytes(), this.#at), expiresAt };
  }

  #text(): Key {
    return keyFromRange(this.#body, this.#skipBytes(), this.#at);
  }

  /** Returns the offset at which the bytes begin. */
  #skipBytes(): number {
    const length = this.#number();
    if (this.#at + length > this.#body.length) this.#malformed();
    this.#at += length;
    return this.#at - length;
  }

  #number(): number {
    const read = readVarint(this.#body, this.#at);
    if (!read.ok) return this.#malformed();
    this.#at = read.next;
    return read.value;
  }

  #malformed(): never {
    return damaged(this.#directory, this.#name, `is malformed at byte ${this.#at}`);
  }
}
