/**
 * A data file holds all entries of one backup in one key range (docs/design/formats.md). It
 * describes itself, so the files of an interrupted backup are its record of progress.
 *
 *   plain       "RUTILEB1", backup id, start key, end key, entries, digest of all that (32 bytes)
 *   compressed  "RUTILEB2", backup id, start key, end key, chunks, digest of all that
 *   chunk       size of its entries, size of their LZ4 block or 0, that block or the entries
 *   entry       key, kind (0 delete, 1 put, 2 put with expiry), [expiry], [value]
 *
 * Numbers are varints. The id, keys and values are a length followed by bytes.
 */
import { concatBytes, Key } from "../../base/bytes.ts";
import type { KeyRange } from "../../base/range.ts";

export const PLAIN_MAGIC: Key = Key("RUTILEB1");
export const COMPRESSED_MAGIC: Key = Key("RUTILEB2");
export const DELETE = 0;
export const PUT = 1;
export const EXPIRING_PUT = 2;
export const DIGEST_BYTES = 32;
export const MAX_FILE_BYTES: number = 1 << 30;

/** Bytes, or buffers that follow each other. Joining those of a file would cost a copy. */
export type Content = Uint8Array | readonly Uint8Array[];

export const buffersOf = (content: Content): readonly Uint8Array[] =>
  content instanceof Uint8Array ? [content] : content;

export const joined = (content: Content): Uint8Array =>
  content instanceof Uint8Array ? content : concatBytes(content);

export const lengthOf = (content: Content): number =>
  buffersOf(content).reduce((sum, { length }) => sum + length, 0);

/** SHA-256 in the runtime. */
export type Digest = (content: Content) => Uint8Array;

export interface EntryCounts {
  readonly puts: number;
  readonly deletes: number;
  /** Puts with an expiry. */
  readonly expiring: number;
  /** The size of the keys and values. Only compressed files have it. */
  readonly dataBytes?: number;
}

export interface FileInfo extends KeyRange, EntryCounts {
  readonly name: string;
  readonly bytes: number;
  readonly sha256: string;
}

export class EntryCounter {
  puts = 0;
  deletes = 0;
  expiring = 0;
  dataBytes = 0;

  add(bytes: number, isPut: boolean, expiresAt: number): void {
    if (isPut) this.puts += 1;
    else this.deletes += 1;
    if (expiresAt !== 0) this.expiring += 1;
    this.dataBytes += bytes;
  }

  counts(isCompressed: boolean): EntryCounts {
    const { puts, deletes, expiring, dataBytes } = this;
    return isCompressed ? { puts, deletes, expiring, dataBytes } : { puts, deletes, expiring };
  }
}

/** Short ranges are copied in a loop, because a view costs more. Returns the end in `target`. */
export function copyBytes(
  source: Uint8Array,
  start: number,
  end: number,
  target: Uint8Array,
  at: number,
): number {
  if (end - start > 48) target.set(source.subarray(start, end), at);
  else for (let i = start, to = at; i < end; i++) target[to++] = source[i]!;
  return at + end - start;
}
