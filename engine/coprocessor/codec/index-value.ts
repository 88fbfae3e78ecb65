/**
 * The value of an index entry. Up to nine bytes, it is a big-endian handle (from eight bytes on) or
 * says nothing. A longer one has these sections, all but the first optional:
 *
 *   length of the tail (1) | 125, version (1) | 127, length (2), common handle
 *     | 126, partition id (8) | restored data: a row of format 2 | tail: integer handle (8),
 *     padding
 *
 * Keys hold strings as sort keys; restored data has the originals. In version 1 it has only the
 * number of trailing spaces where the collation is binary.
 */
import { reject } from "../failure.ts";
import { ROW_FORMAT_2 } from "./row.ts";

const VERSION_FLAG = 125;
export const PARTITION_FLAG = 126;
const COMMON_HANDLE_FLAG = 127;

/** The offsets of the sections, or -1. Reused from entry to entry. */
export class IndexValue {
  version = 0;
  intHandle = -1;
  commonHandle = -1;
  commonHandleEnd = -1;
  partition = -1;
  restored = -1;

  read(bytes: Uint8Array, start: number, end: number): this {
    this.version = 0;
    this.intHandle = this.commonHandle = this.partition = this.restored = -1;
    if (end - start <= 9) {
      if (end - start >= 8) this.intHandle = start;
      return this;
    }
    const tail = end - bytes[start]!;
    let at = start + 1;
    if (end - tail >= 8) this.intHandle = tail;
    if (at < tail && bytes[at] === VERSION_FLAG) {
      this.version = bytes[at + 1]!;
      if (this.version > 1) reject(`index values of version ${this.version} are not supported`);
      at += 2;
    }
    if (at < tail && bytes[at] === COMMON_HANDLE_FLAG) {
      this.commonHandle = at + 3;
      at = this.commonHandleEnd = at + 3 + ((bytes[at + 1]! << 8) | bytes[at + 2]!);
    }
    if (at < tail && bytes[at] === PARTITION_FLAG) {
      this.partition = at + 1;
      at += 9;
    }
    if (at < tail && bytes[at] === ROW_FORMAT_2) this.restored = at;
    else if (at !== tail) reject("corrupt data: malformed index value");
    return this;
  }
}
