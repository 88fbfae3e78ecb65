/** What the cache holds within its limit: open tables, partitions, blocks and parts of blocks. */
import type { Key } from "../../base/bytes.ts";
import { PARTS, PartCutter } from "./block-parts.ts";
import { type Block, blockWeight } from "./block-reader.ts";
import { EvictionRing } from "./eviction.ts";
import { BLOCK_PLACE, OpenTable } from "./open-table.ts";
import { roomOf, Spares } from "./spares.ts";

/** When the copies from a block have cost this much, readers get views of it instead. */
export const SHARED_FROM = 64;
/**
 * A block on probation stays whole until so many others have followed it, or fewer in a small
 * cache.
 */
const [PROBATION_BLOCKS, CACHE_BYTES_FOR_EACH] = [16, 256 << 10];

export class Residents {
  readonly tables: Map<number, OpenTable> = new Map();
  readonly spares: Spares = new Spares();
  private readonly capacityBytes: number;
  private readonly ring: EvictionRing<OpenTable | Block> = new EvictionRing();
  /** Oldest first. */
  private readonly probation: (readonly [OpenTable, Block])[] = [];
  private readonly cutter: PartCutter = new PartCutter();

  constructor(capacityBytes: number) {
    this.capacityBytes = capacityBytes;
  }

  get weight(): number {
    return this.ring.weight;
  }

  get isNearlyFull(): boolean {
    return this.ring.weight >= this.capacityBytes - this.capacityBytes / 16;
  }

  /** Adds a table, or a partition if its table is still there. */
  addTable(table: OpenTable): void {
    const { parent } = table;
    if (parent === undefined) this.tables.set(table.meta.number, table);
    else if (parent.place < 0) return;
    else parent.partitions[table.ordinal] = table;
    this.ring.add(table);
    this.shrink(0);
  }

  /** A buffer for a block of `size` bytes. Evicts first, so that a victim's buffer is reused. */
  roomFor(size: number): Uint8Array {
    this.shrink(blockWeight(roomOf(size)));
    return this.spares.take(size);
  }

  /** Adds a block of `table` to `siblings`, which lists its blocks or its parts. */
  addBlock(table: OpenTable, siblings: (Block | undefined)[], block: Block): void {
    this.shrink(block.weight);
    // The table may have been evicted under its cursor, or the cache may be too small.
    if (table.place < 0 || this.ring.weight + block.weight > this.capacityBytes) return;
    siblings[block.ordinal] = block;
    block.siblings = siblings;
    this.ring.add(block);
  }

  /**
   * Notes that a block was added for a lookup of `key`. A full cache keeps only its part with
   * that key, unless another reader needs the block soon.
   */
  putOnProbation(table: OpenTable, block: Block, key: Key): void {
    if (!this.isNearlyFull && this.ring.weight + block.weight <= this.capacityBytes) return;
    block.onlyKey = key;
    this.probation.push([table, block]);
  }

  /** Ends the probation of the oldest block, if it is due. It may evict any block. */
  endProbation(): void {
    const { length } = this.probation;
    if (length <= Math.min(PROBATION_BLOCKS, this.capacityBytes / CACHE_BYTES_FOR_EACH)) return;
    const [table, block] = this.probation.shift()!;
    if (block.onlyKey === undefined || block.place < 0) return;
    const part = this.cutter.cut(block, block.onlyKey, this.spares);
    if (part === undefined) return;
    this.dropBlock(block);
    const parts = table.parts ?? this.listParts(table);
    if (parts[part.ordinal] === undefined) this.addBlock(table, parts, part);
  }

  private listParts(table: OpenTable): (Block | undefined)[] {
    const slots = PARTS * table.index.count;
    this.ring.remove(table);
    table.weight += BLOCK_PLACE * slots;
    this.ring.add(table);
    return (table.parts = Array<Block | undefined>(slots).fill(undefined));
  }

  drop(table: OpenTable): void {
    if (table.parent === undefined) this.tables.delete(table.meta.number);
    else table.parent.partitions[table.ordinal] = undefined;
    for (const partition of table.partitions) if (partition !== undefined) this.drop(partition);
    this.ring.remove(table);
    for (const block of table.blocks) if (block !== undefined) this.dropBlock(block);
    for (const part of table.parts ?? []) if (part !== undefined) this.dropBlock(part);
  }

  /** Evicts until `weight` more bytes fit, or the cache is empty. */
  private shrink(weight: number): void {
    while (this.ring.weight > 0 && this.ring.weight + weight > this.capacityBytes) {
      const victim = this.ring.victim();
      if (victim instanceof OpenTable) this.drop(victim);
      else this.dropBlock(victim);
    }
  }

  /** Recycles the block's buffer, unless a reader may hold a view of it. */
  private dropBlock(block: Block): void {
    this.ring.remove(block);
    if (block.copies < SHARED_FROM) this.spares.give(block.bytes);
    block.siblings![block.ordinal] = undefined;
  }
}
