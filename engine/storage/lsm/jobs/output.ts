/**
 * Turns a job's output into tables and the disk operations that write them. A table is closed at
 * its target size. A range tombstone that crosses the boundary is split there, so that the tables
 * of a family are disjoint.
 */
import { assert } from "../../../base/assert.ts";
import { EMPTY_KEY } from "../../../base/bytes.ts";
import type { Key } from "../../../base/bytes.ts";
import type { KeyRange } from "../../../base/range.ts";
import type { DiskOperation } from "../../disk.ts";
import { tableFile } from "../../table/file.ts";
import type { FilterBuilder } from "../../table/filter.ts";
import { TableWriter, filterBuilder } from "../../table/writer.ts";
import type { Entry, TableMeta } from "../../table/types.ts";
import type { ColumnFamily } from "../../types.ts";
import type { ExtractJob, Job } from "../types.ts";

export type OutputPlan = Pick<Job, "type" | "firstNumber" | "numbers" | "options" | "tableBytes"> &
  Pick<ExtractJob, "isUnwritten">;

/** A table ends at a region boundary once it has this fraction of its target size. */
export const BOUNDARY_FRACTION: number = 1 / 4;

export class JobOutput {
  /** The finished tables, ascending within each family. */
  readonly tables: TableMeta[] = [];
  writtenBytes = 0;
  private readonly plan: OutputPlan;
  private cuts: readonly Key[] = [];
  /** Index of the first cut that no key has reached. */
  private cut = 0;
  private readonly boundaries: readonly Key[];
  private boundary = 0;
  /** Shared by all tables: it grows to a megabyte, and would survive young-generation GCs. */
  private readonly filter: FilterBuilder | undefined;
  private used = 0;
  private operations: DiskOperation[] = [];
  private cf: ColumnFamily = "default";
  /** Table numbers reserved for the remaining families. */
  private reservedNumbers = 0;
  /** The range tombstones, or their remainders, that are not in a table yet. */
  private rangeTombstones: readonly KeyRange[] = [];
  private writer: TableWriter | undefined;
  private number = 0;

  /** `boundaries` ascend, and need a job of one family. */
  constructor(plan: OutputPlan, boundaries: readonly Key[] = []) {
    this.plan = plan;
    this.boundaries = boundaries;
    this.filter = filterBuilder(plan.options);
  }

  /** Begins a family, which `later` families follow. Tables end at the ascending `cuts`. */
  begin(
    cf: ColumnFamily,
    rangeTombstones: readonly KeyRange[],
    later: number,
    cuts: readonly Key[] = [],
  ): void {
    assert(this.writer === undefined, "a family is ended before the next");
    this.cf = cf;
    this.rangeTombstones = rangeTombstones;
    this.reservedNumbers = later;
    this.cuts = cuts;
    this.cut = 0;
  }

  /** Keys ascend. Borrows `entry`. */
  add(key: Key, entry: Entry): void {
    const { plan, cuts, boundaries } = this;
    for (let cut = cuts[this.cut]; cut !== undefined && cut <= key; cut = cuts[++this.cut]) {
      if (this.writer !== undefined && this.hasSpareNumber) this.close(cut);
    }
    for (
      let at = boundaries[this.boundary];
      at !== undefined && at <= key;
      at = boundaries[++this.boundary]
    ) {
      if ((this.writer?.size ?? 0) >= BOUNDARY_FRACTION * plan.tableBytes && this.hasSpareNumber)
        this.close(at);
    }
    if ((this.writer?.size ?? 0) >= plan.tableBytes && this.hasSpareNumber) this.close(key);
    (this.writer ??= this.opened()).add(key, entry);
  }

  /** Ends the family: range tombstones that are left go into its last table. */
  end(): void {
    if (this.rangeTombstones.length > 0) this.writer ??= this.opened();
    if (this.writer !== undefined) this.close(EMPTY_KEY);
  }

  /** Returns the disk operations since the last call. */
  slice(): readonly DiskOperation[] {
    if (this.writer !== undefined) this.append(this.writer.take());
    const { operations } = this;
    this.operations = [];
    return this.plan.isUnwritten === true ? [] : operations;
  }

  /** Whether a number is left for another table. If not, the current one takes all the rest. */
  private get hasSpareNumber(): boolean {
    return this.used + this.reservedNumbers < this.plan.numbers;
  }

  private opened(): TableWriter {
    assert(
      this.used + this.reservedNumbers < this.plan.numbers,
      "a job has numbers for its tables",
    );
    this.number = this.plan.firstNumber + this.used;
    this.used += 1;
    this.operations.push({ type: "create", file: tableFile(this.number) });
    const { type, options } = this.plan;
    const hasFileCrc = type === "extract" || type === "build";
    return new TableWriter(this.number, this.cf, options, this.filter, hasFileCrc);
  }

  /** Closes the table. The next one begins at `key`; an empty key means that none follows. */
  private close(key: Key): void {
    const { writer } = this;
    assert(writer !== undefined, "a table is open");
    this.writer = undefined;
    const left: KeyRange[] = [];
    for (const { start, end } of this.rangeTombstones) {
      if (key === EMPTY_KEY || (end !== EMPTY_KEY && end <= key)) {
        writer.addRangeTombstone({ start, end });
      } else if (start < key) {
        writer.addRangeTombstone({ start, end: key });
        left.push({ start: key, end });
      } else {
        left.push({ start, end });
      }
    }
    this.rangeTombstones = left;
    const { parts, meta } = writer.finish();
    this.append(parts);
    this.operations.push({ type: "sync", file: tableFile(meta.number) });
    this.tables.push(meta);
    this.writtenBytes += meta.size;
  }

  private append(parts: readonly Uint8Array[]): void {
    const file = tableFile(this.number);
    for (const bytes of parts) this.operations.push({ type: "append", file, bytes });
  }
}
