/**
 * Merges runs into a job's output, at the least cost for each part: a table that nothing overlaps
 * is kept as it is, such a block is copied, and other entries are compared and copied as bytes.
 */
import { assert } from "../../../base/assert.ts";
import { compareKeys, type EntryBytes, KeyBytes } from "../../table/entry-bytes.ts";
import type { BlockEntries } from "../../table/block-entries.ts";
import type { TableDamage, TableMeta } from "../../table/types.ts";
import type { JobInput } from "./input.ts";
import type { JobOutput } from "./output.ts";

/** Overhead that each entry adds to the size of a slice, besides its key and value. */
const ENTRY_BYTES = 16;

export const workOf = ({ keyStart, keyEnd, valueStart, valueEnd }: EntryBytes): number =>
  ENTRY_BYTES + keyEnd - keyStart + Math.max(0, valueEnd - valueStart);

export interface MergeRules {
  /** Whether the output gets the current entry, which may be changed. Keys ascend. */
  readonly writes: (entries: BlockEntries) => boolean;
  /** Whether the table may stay as it is, if nothing overlaps it. */
  readonly keeps: (table: TableMeta) => boolean;
}

interface Source {
  readonly input: JobInput;
  /** 0 for the newest. */
  readonly age: number;
}

export class RunMerge {
  /** The corruption that has ended the merge. */
  damage: TableDamage | undefined = undefined;
  /** The valid sources by their current key. Of equal keys the newest comes first. */
  private readonly sources: Source[];
  private readonly output: JobOutput;
  private readonly rules: MergeRules;
  private readonly largest: KeyBytes = new KeyBytes();

  /** `inputs` are newest first. */
  constructor(inputs: readonly JobInput[], output: JobOutput, rules: MergeRules) {
    this.sources = inputs
      .map((input, age) => ({ input, age }))
      .filter(({ input }) => input.valid)
      .sort(compareSources);
    this.output = output;
    this.rules = rules;
  }

  /** Merges about `bytes` of input. False at the end. */
  continue(bytes: number): boolean {
    const { sources } = this;
    for (let work = 0; sources.length > 0 && this.damage === undefined;) {
      if (work >= bytes) return true;
      const first = sources[0]!.input;
      const second = sources[1]?.input;
      if (first.closed !== undefined) {
        work += ENTRY_BYTES;
        if (this.keepsTable(first, first.closed, second?.entries)) first.nextTable();
        else first.nextBlock();
        this.reorder(0);
      } else if (second !== undefined && compareKeys(first.entries, second.entries) === 0) {
        // The older entry is overwritten.
        work += ENTRY_BYTES;
        if (second.closed === undefined) second.next();
        else second.nextBlock();
        this.reorder(1);
      } else {
        work += this.writeUpTo(first, second?.entries, bytes - work);
        this.reorder(0);
      }
    }
    return false;
  }

  private keepsTable(input: JobInput, table: TableMeta, bound: KeyBytes | undefined): boolean {
    if (input.isPartlyHidden || table.rangeTombstones.length > 0) return false;
    if (bound !== undefined && compareKeys(this.largest.setKey(table.largest), bound) >= 0)
      return false;
    return this.rules.keeps(table) && this.output.keep(table);
  }

  /** Writes the entries of the current block that are below `bound`. Returns the work done. */
  private writeUpTo(input: JobInput, bound: KeyBytes | undefined, bytes: number): number {
    const { output, rules } = this;
    const { entries } = input;
    assert(input.valid && input.closed === undefined, "a merge writes entries of an open table");
    const { count, block } = entries;
    if (entries.at === 0 && block !== undefined && entries.endsBefore(bound)) {
      entries.retain(rules.writes);
      output.addBlock(entries);
      input.nextBlock();
      return block.valuesEnd + count * ENTRY_BYTES;
    }
    for (let work = 0; ;) {
      work += workOf(entries);
      if (rules.writes(entries)) output.add(entries);
      if (entries.at + 1 === count) {
        input.nextBlock();
        return work;
      }
      entries.moveTo(entries.at + 1);
      if (work >= bytes || (bound !== undefined && compareKeys(entries, bound) >= 0)) return work;
    }
  }

  /** Restores the order after the source at `from` has moved forward. */
  private reorder(from: number): void {
    const { sources } = this;
    const moved = sources[from]!;
    if (!moved.input.valid) {
      this.damage = moved.input.damage;
      sources.splice(from, 1);
      return;
    }
    let at = from;
    for (; at + 1 < sources.length && compareSources(sources[at + 1]!, moved) < 0; at++)
      sources[at] = sources[at + 1]!;
    sources[at] = moved;
  }
}

const compareSources = (a: Source, b: Source): number =>
  compareKeys(a.input.entries, b.input.entries) || a.age - b.age;
