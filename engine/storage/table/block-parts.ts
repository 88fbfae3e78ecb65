/**
 * Cuts a part out of a large block, so that a full cache need not keep all of it for one row. A
 * part is a block of some consecutive restart groups, and serves only lookups.
 */
import { writeU32 } from "../../base/big-endian.ts";
import type { Key } from "../../base/bytes.ts";
import { Block, Group } from "./block-reader.ts";
import { RESTART_BYTES, RESTARTS_AT } from "./block.ts";
import { EntryHead } from "./entry-head.ts";
import type { Buffers } from "./seal.ts";

/** A block has at most so many parts. */
export const PARTS = 4;

/**
 * A lookup of a key in (`after`, `last`] finds the same in the part as in the whole block. A bound
 * is absent at the block's end.
 */
export interface PartBounds {
  readonly after: Key | undefined;
  readonly last: Key | undefined;
}

/** Finds the part of block `ordinal` for `key`. The list has `PARTS` places for each block. */
export function partFor(
  parts: readonly (Block | undefined)[],
  ordinal: number,
  key: Key,
): Block | undefined {
  for (let at = PARTS * ordinal; at < PARTS * (ordinal + 1); at++) {
    const part = parts[at];
    if (part === undefined) continue;
    const { after, last } = part.bounds!;
    if ((after === undefined || key > after) && (last === undefined || key <= last)) return part;
  }
  return undefined;
}

export class PartCutter {
  private readonly head: EntryHead = new EntryHead();
  private readonly group: Group = new Group();

  /**
   * The part for `key`, whose `ordinal` is its place in the list. Undefined if the block is
   * malformed.
   */
  cut(block: Block, key: Key, buffers: Buffers): Block | undefined {
    const { groups } = block;
    const each = Math.ceil(groups / PARTS);
    let number = Math.floor(block.groupOf(key, this.head) / each);
    let last = this.keyBefore(block, (number + 1) * each);
    // The key may lie in the gap behind that part.
    if (typeof last === "string" && key > last) last = this.keyBefore(block, (++number + 1) * each);
    const after = this.keyBefore(block, number * each);
    if (after === false || last === false) return undefined;
    const [from, to] = [number * each, Math.min((number + 1) * each, groups)];
    const [heads, headsEnd] = [block.headStart(from), block.headEnd(to - 1)];
    const [values, valuesEnd] = [block.valueStart(from), block.valueEnd(to - 1)];
    const headsAt = RESTARTS_AT + RESTART_BYTES * (to - from);
    const valuesAt = headsAt + headsEnd - heads;
    const size = valuesAt + valuesEnd - values;
    const bytes = buffers.take(size);
    let at = writeU32(to - from, bytes, 0);
    for (let group = from; group < to; group++) {
      at = writeU32(block.headStart(group) - heads + headsAt, bytes, at);
      at = writeU32(block.valueStart(group) - values + valuesAt, bytes, at);
    }
    bytes.set(block.bytes.subarray(heads, headsEnd), headsAt);
    bytes.set(block.bytes.subarray(values, valuesEnd), valuesAt);
    const place = PARTS * block.ordinal + number;
    return new Block(block.table, place, bytes, size, to - from, { after, last });
  }

  /** The last key before a group. Undefined at the block's ends, and false if it is malformed. */
  private keyBefore(block: Block, number: number): Key | undefined | false {
    if (number === 0 || number >= block.groups) return undefined;
    const { group } = this;
    return group.read(block, number - 1, this.head) && group.key(group.count - 1);
  }
}
