/**
 * A job's input from one run. It makes one forward pass, block by block, and reads nothing that a
 * newer range tombstone hides. A table is opened only on request, so that it can be kept unread.
 */
import { assert } from "../../../base/assert.ts";
import { EMPTY_KEY, inRange } from "../../../base/bytes.ts";
import type { KeyRange } from "../../../base/range.ts";
import { BlockEntries } from "../../table/block-entries.ts";
import type { TableCache } from "../../table/cache.ts";
import type { OpenTable } from "../../table/open-table.ts";
import { BlockStream, ReadAhead } from "../../table/stream.ts";
import type { TableDamage, TableMeta } from "../../table/types.ts";
import { rangeOf } from "../compaction/tiering.ts";
import { coverAll } from "../range-tombstones.ts";
import type { Run } from "../run.ts";
import { endOf, rangesMeet } from "../version.ts";

export class JobInput {
  /** The current block. While a table is `closed`, only its key is valid: the table's least. */
  readonly entries: BlockEntries = new BlockEntries();
  /** False at the end of the run, and after `damage`. */
  valid = false;
  /** The next table, if none of it has been read. */
  closed: TableMeta | undefined = undefined;
  /** The corruption that ended the run early. */
  damage: TableDamage | undefined = undefined;
  private readonly run: Run;
  private readonly tables: TableCache;
  private readonly hidden: readonly KeyRange[];
  private readonly ahead: ReadAhead = new ReadAhead();
  private at = -1;
  /** The ranges of `hidden` that overlap the current table. */
  private hiddenHere: readonly KeyRange[] = [];
  private blocks: Iterator<void, void> | undefined = undefined;

  /** `hidden` are the ranges under newer range tombstones. Corrupt blocks there are skipped. */
  constructor(run: Run, tables: TableCache, hidden: readonly KeyRange[]) {
    this.run = run;
    this.tables = tables;
    this.hidden = hidden;
    this.nextTable();
  }

  /** Whether a range tombstone hides a part of the current table. */
  get isPartlyHidden(): boolean {
    return this.hiddenHere.length > 0;
  }

  /** Moves to the next table that may have a visible entry, and leaves it closed. */
  nextTable(): void {
    const { run, hidden } = this;
    let table: TableMeta | undefined;
    do table = run[++this.at];
    while (table !== undefined && (table.entries === 0 || coverAll(hidden, rangeOf(table))));
    this.closed = table;
    this.valid = table !== undefined;
    if (table === undefined) return;
    const range = rangeOf(table);
    this.hiddenHere = hidden.filter((one) => rangesMeet(one, range));
    this.entries.setKey(table.smallest);
  }

  /** Moves to the first entry of the closed table, or of the next block. */
  nextBlock(): void {
    assert(this.valid, "an input does not move past its end or its damage");
    if (this.closed !== undefined) this.blocks = this.blocksOf(this.closed);
    this.closed = undefined;
    if (this.blocks!.next().done !== true) return;
    if (this.damage === undefined) this.nextTable();
    else this.valid = false;
  }

  next(): void {
    assert(this.valid && this.closed === undefined, "only an open table has a next entry");
    const { entries } = this;
    if (entries.at + 1 < entries.count) entries.moveTo(entries.at + 1);
    else this.nextBlock();
  }

  /** Yields whenever `entries` has the next block with a visible entry. */
  private *blocksOf(meta: TableMeta): Generator<void, void> {
    const { tables, entries } = this;
    const table = tables.table(meta);
    if (table === undefined) {
      this.skipsDamage();
      return;
    }
    const stream = new BlockStream(tables, this.ahead);
    for (let partitionNumber = 0; partitionNumber < table.partitionCount; partitionNumber++) {
      if (table.directory !== undefined && this.isHidden(table, partitionNumber)) continue;
      const partition = tables.partition(table, partitionNumber);
      if (partition === undefined && !this.skipsDamage()) return;
      for (let ordinal = 0; ordinal < (partition?.index.count ?? 0); ordinal++) {
        if (this.isHidden(partition!, ordinal)) continue;
        const block = stream.block(partition!, ordinal);
        if (block === undefined || !entries.read(block, stream.sealed)) {
          if (block !== undefined) tables.noteDisorder(partition!, ordinal);
          if (!this.skipsDamage()) return;
        } else if (this.keepsVisible(partition!, ordinal)) yield;
      }
    }
  }

  /** Whether all keys of a block or partition are hidden. */
  private isHidden(table: OpenTable, ordinal: number): boolean {
    return this.isPartlyHidden && coverAll(this.hiddenHere, rangeAt(table, ordinal));
  }

  /** Removes the hidden entries of the current block. False if none is left. */
  private keepsVisible(table: OpenTable, ordinal: number): boolean {
    if (!this.isPartlyHidden) return true;
    const range = rangeAt(table, ordinal);
    const hidden = this.hiddenHere.filter((one) => rangesMeet(one, range));
    if (hidden.length === 0) return true;
    this.entries.retain(({ key }) => !hidden.some(({ start, end }) => inRange(key, start, end)));
    return this.entries.count > 0;
  }

  /** After a failed read: true if nobody needs what was lost. */
  private skipsDamage(): boolean {
    this.damage = this.tables.takeDamage().find((damage) => !coverAll(this.hidden, damage));
    return this.damage === undefined;
  }
}

/** The range of a block or partition. */
function rangeAt({ index, parent, ordinal: own, meta }: OpenTable, ordinal: number): KeyRange {
  const end = index.start(ordinal + 1) ?? parent?.index.start(own + 1) ?? endOf(meta);
  return { start: index.start(ordinal) ?? EMPTY_KEY, end };
}
