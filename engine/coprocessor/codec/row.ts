/**
 * Finds columns in stored rows. Format 1 is a list of datums: id, value, id, value. Format 2 is
 * little-endian; ids and offsets take four bytes if the lowest flag is set:
 *
 *   128 | flags (1) | values (2) | NULLs (2) | sorted ids of values, then of NULLs (1 each)
 *       | end offset of each value (2 each) | values | optional checksum
 */
import { reject } from "../failure.ts";
import { datumEnd, Flag } from "./datum.ts";
import { littleEndianWord, readOrderedInt, readVarint } from "./numbers.ts";

export const ROW_FORMAT_2 = 128;
const HEADER_BYTES = 6;

/** The place of one value in a row of format 2. Reused from row to row. */
export class Cell {
  start = 0;
  end = 0;
  /** After a failed search: true if the row has a NULL, false if it lacks the column. */
  isNull = false;
  /** Neighbouring rows mostly have a column at the same position. */
  #position = 0;

  find(bytes: Uint8Array, start: number, end: number, id: number): boolean {
    const isLarge = (bytes[start + 1]! & 1) === 1;
    const values = readUint16(bytes, start + 2);
    const all = values + readUint16(bytes, start + 4);
    const ids = start + HEADER_BYTES;
    const offsets = ids + (isLarge ? 4 * all : all);
    const data = offsets + (isLarge ? 4 * values : 2 * values);
    if (data > end) reject("corrupt data: the header of a row is incomplete");
    let at = this.#position;
    if (isLarge || at >= values || bytes[ids + at] !== id) {
      at = search(bytes, ids, isLarge, 0, values, id);
      if (at < 0) {
        this.isNull = search(bytes, ids, isLarge, values, all, id) >= 0;
        return false;
      }
      this.#position = at;
    }
    this.start = at === 0 ? data : data + offsetAt(bytes, offsets, isLarge, at - 1);
    this.end = data + offsetAt(bytes, offsets, isLarge, at);
    if (this.start > this.end || this.end > end)
      reject("corrupt data: a value lies outside its row");
    return true;
  }
}

/** Maps the column ids of a row of format 1 to the offsets of their datums. */
export function datumOffsets(
  bytes: Uint8Array,
  start: number,
  end: number,
): ReadonlyMap<number, number> {
  const offsets = new Map<number, number>();
  // A row without columns is one NULL.
  if (end - start === 1 && bytes[start] === Flag.Null) return offsets;
  for (let at = start; at < end;) {
    const value = datumEnd(bytes, at, end);
    if (bytes[at] === Flag.Varint) offsets.set(Number(readVarint(bytes, at + 1)), value);
    else if (bytes[at] === Flag.Int) offsets.set(Number(readOrderedInt(bytes, at + 1)), value);
    else reject("corrupt data: a column id is not an integer");
    at = datumEnd(bytes, value, end);
  }
  return offsets;
}

const readUint16 = (bytes: Uint8Array, at: number): number => bytes[at]! | (bytes[at + 1]! << 8);

const offsetAt = (bytes: Uint8Array, offsets: number, isLarge: boolean, i: number): number =>
  isLarge ? littleEndianWord(bytes, offsets + 4 * i) >>> 0 : readUint16(bytes, offsets + 2 * i);

function search(
  bytes: Uint8Array,
  ids: number,
  isLarge: boolean,
  from: number,
  to: number,
  id: number,
): number {
  for (let low = from, high = to; low < high;) {
    const middle = (low + high) >>> 1;
    const found = isLarge ? littleEndianWord(bytes, ids + 4 * middle) >>> 0 : bytes[ids + middle]!;
    if (found === id) return middle;
    if (found < id) low = middle + 1;
    else high = middle;
  }
  return -1;
}
