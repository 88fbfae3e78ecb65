/**
 * A table's properties block, which repeats its manifest entry. It detects a file under the wrong
 * name, and lets a table be read without a manifest.
 *
 * ```
 * properties                                           key
 *  1      column family: 0 default, 1 lock, 2 write     4  size
 *  8      entries                                          bytes
 *  8      tombstones
 *         smallest key
 *  1      1 where the largest is exclusive, else 0
 *         largest key
 *  4      range tombstones
 *         start and end (keys) of each
 * ```
 *
 * Integers are big-endian.
 */
import { readSafeU64, readU32, writeSafeU64, writeU32 } from "../../base/big-endian.ts";
import { keyFromRange, writeKey } from "../../base/bytes.ts";
import type { Key } from "../../base/bytes.ts";
import type { KeyRange } from "../../base/range.ts";
import { familyNumber, familyOf } from "../family.ts";
import type { TableMeta } from "./types.ts";

/** The fields of `TableMeta` that the table's file stores. */
export type Properties = Pick<
  TableMeta,
  "cf" | "entries" | "tombstones" | "rangeTombstones" | "smallest" | "largest" | "largestExclusive"
>;

export function encodeProperties(properties: Properties): Uint8Array {
  const { rangeTombstones, smallest, largest } = properties;
  let size = 1 + 8 + 8 + keySize(smallest) + 1 + keySize(largest) + 4;
  for (const { start, end } of rangeTombstones) size += keySize(start) + keySize(end);
  const bytes = new Uint8Array(size);
  bytes[0] = familyNumber(properties.cf);
  let at = writeSafeU64(properties.entries, bytes, 1);
  at = writeSafeU64(properties.tombstones, bytes, at);
  at = writeSizedKey(smallest, bytes, at);
  bytes[at++] = properties.largestExclusive ? 1 : 0;
  at = writeSizedKey(largest, bytes, at);
  at = writeU32(rangeTombstones.length, bytes, at);
  for (const { start, end } of rangeTombstones)
    at = writeSizedKey(end, bytes, writeSizedKey(start, bytes, at));
  return bytes;
}

/** Decodes `bytes[0, size)`; undefined if they are malformed. */
export function decodeProperties(bytes: Uint8Array, size: number): Properties | undefined {
  const reader = new Reader(bytes, size);
  const cf = familyOf(reader.byte());
  const entries = reader.count();
  const tombstones = reader.count();
  const smallest = reader.key();
  const exclusive = reader.byte();
  const largest = reader.key();
  const rangeTombstones: KeyRange[] = [];
  for (let left = reader.u32(); left > 0 && !reader.failed; left--) {
    rangeTombstones.push({ start: reader.key(), end: reader.key() });
  }
  if (!reader.isDone || cf === undefined || exclusive > 1) return undefined;
  return {
    cf,
    entries,
    tombstones,
    rangeTombstones,
    smallest,
    largest,
    largestExclusive: exclusive === 1,
  };
}

/** Whether a table's properties match its manifest entry. */
export function matchesMeta(properties: Properties, meta: TableMeta): boolean {
  return (
    properties.cf === meta.cf &&
    properties.entries === meta.entries &&
    properties.tombstones === meta.tombstones &&
    properties.smallest === meta.smallest &&
    properties.largest === meta.largest &&
    properties.largestExclusive === meta.largestExclusive &&
    properties.rangeTombstones.length === meta.rangeTombstones.length &&
    properties.rangeTombstones.every((tombstone, i) => {
      const other = meta.rangeTombstones[i]!;
      return tombstone.start === other.start && tombstone.end === other.end;
    })
  );
}

const keySize = (key: Key): number => 4 + key.length;

const writeSizedKey = (key: Key, target: Uint8Array, offset: number): number =>
  writeKey(key, target, writeU32(key.length, target, offset));

/** Reads consecutive fields. `failed` is set from the first truncated or invalid one on. */
class Reader {
  failed = false;
  private at = 0;
  private readonly bytes: Uint8Array;
  private readonly size: number;

  constructor(bytes: Uint8Array, size: number) {
    this.bytes = bytes;
    this.size = size;
  }

  get isDone(): boolean {
    return !this.failed && this.at === this.size;
  }

  byte(): number {
    const at = this.skip(1);
    return this.failed ? 0 : this.bytes[at]!;
  }

  u32(): number {
    const at = this.skip(4);
    return this.failed ? 0 : readU32(this.bytes, at);
  }

  count(): number {
    const at = this.skip(8);
    const value = this.failed ? 0 : readSafeU64(this.bytes, at);
    this.failed ||= value === undefined;
    return value ?? 0;
  }

  key(): Key {
    const length = this.u32();
    const at = this.skip(length);
    return keyFromRange(this.bytes, at, this.failed ? at : at + length);
  }

  /** The offset of the next `length` bytes. */
  private skip(length: number): number {
    const { at } = this;
    this.failed ||= at + length > this.size;
    if (!this.failed) this.at = at + length;
    return at;
  }
}
