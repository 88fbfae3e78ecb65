/**
 * Turns a job's output into tables and the disk operations that write them. A table is closed at
 * its target size, at cuts and at region boundaries. A range tombstone that crosses its end is
 * split there, so that the tables of a run are disjoint.
 */
import { assert } from "../../../base/assert.ts";
import { EMPTY_KEY } from "../../../base/bytes.ts";
import type { Key } from "../../../base/bytes.ts";
import { type Crc32, crc32 } from "../../../base/checksum.ts";
import type { KeyRange } from "../../../base/range.ts";
import type { DiskOperation, DiskReader } from "../../disk.ts";
import type { BlockEntries } from "../../table/block-entries.ts";
import { fullBlockBytes } from "../../table/compression.ts";
import { compareKeys, type EntryBytes, KeyBytes } from "../../table/entry-bytes.ts";
import { tableFile } from "../../table/file.ts";
import { TableWriter, WriterBuffers } from "../../table/writer.ts";
import type { TableMeta } from "../../table/types.ts";
import type { ColumnFamily } from "../../types.ts";
import { meets } from "../run.ts";
import type { Job } from "../types.ts";
import { dataSizeOf } from "../version.ts";
import type { JobHost } from "./host.ts";

/**
 * A table ends at a region boundary only if this fraction of a full table has been written since
 * the last boundary that ended one.
 */
export const BOUNDARY_FRACTION: number = 1 / 8;

/** A key at which a table may end. Only an `exact` one ends a table that has no entry behind it. */
interface Cut {
  readonly key: Key;
  readonly type: "exact" | "cut" | "boundary";
}

export class JobOutput {
  /** The finished and the kept tables, ascending within each run. */
  readonly tables: TableMeta[] = [];
  writtenBytes = 0;
  /** The size of the kept tables. */
  keptBytes = 0;
  private readonly job: Job;
  private readonly host: JobHost;
  /** Set if the tables go to another store. */
  private readonly crc32: Crc32 | undefined;
  private readonly buffers: WriterBuffers;
  /** Ascending. `cut` is the index of the first that no key has reached, and `nextCut` its key. */
  private cuts: readonly Cut[] = [];
  private cut = 0;
  private nextCut: KeyBytes | undefined = undefined;
  /** The data in finished tables since one ended at a boundary. */
  private sinceBoundary = 0;
  private used = 0;
  private operations: DiskOperation[] = [];
  private cf: ColumnFamily = "default";
  /** Table numbers reserved for the remaining runs. */
  private reservedNumbers = 0;
  /** The range tombstones, or their remainders, that are not in a table yet. */
  private rangeTombstones: readonly KeyRange[] = [];
  private writer: TableWriter | undefined = undefined;
  private number = 0;

  constructor(
    job: Job,
    host: JobHost,
    { crc32: crcOf = crc32, xxh32 }: Pick<DiskReader, "crc32" | "xxh32"> = {},
  ) {
    this.crc32 = job.type === "extract" || job.type === "build" ? crcOf : undefined;
    this.job = job;
    this.host = host;
    this.buffers = new WriterBuffers(job.options);
    this.buffers.xxh32 = xxh32;
  }

  /** Begins a run, which `later` runs follow. */
  begin(cf: ColumnFamily, rangeTombstones: readonly KeyRange[], later: number): void {
    assert(this.writer === undefined, "a run is ended before the next");
    const { job } = this;
    this.cf = cf;
    this.rangeTombstones = rangeTombstones;
    this.reservedNumbers = later;
    this.sinceBoundary = 0;
    const typed = (type: Cut["type"], keys: readonly Key[] = []): Cut[] =>
      keys.map((key) => ({ key, type }));
    this.cuts = [
      ...typed("exact", job.exactCuts),
      ...typed("cut", job.type === "compaction" ? job.cuts : []),
      ...typed("boundary", job.boundaries),
    ].sort((a, b) => (a.key < b.key ? -1 : Number(a.key > b.key)));
    this.moveToCut(0);
  }

  /** Keys ascend. Borrows `entry`. */
  add(entry: EntryBytes): void {
    this.writerFor(entry).addBytes(entry);
  }

  /** Adds all entries of a block, which is at its first. */
  addBlock(entries: BlockEntries): void {
    const { block, count } = entries;
    const { job } = this;
    // A table that is not written must have the same blocks when it is built alone.
    const copies = job.type !== "extract" || job.isUnwritten === undefined;
    const blockBytes = this.writer?.blockBytes ?? fullBlockBytes(job.options);
    if (copies && block !== undefined && 2 * block.valuesEnd >= blockBytes) {
      const writer = this.writerFor(entries, true);
      if (entries.endsBefore(this.nextCut)) return writer.addBlock(entries);
    }
    for (let i = 0; i < count; i++) {
      entries.moveTo(i);
      this.add(entries);
    }
  }

  /** Makes an input table the next of the output. False if it would have to be changed. */
  keep(table: TableMeta): boolean {
    const { cuts } = this;
    if (this.rangeTombstones.some(({ start, end }) => meets(table, start, end))) return false;
    this.passCuts(table.smallest);
    for (let i = this.cut; i < cuts.length && cuts[i]!.key <= table.largest; i++)
      if (cuts[i]!.type !== "boundary") return false;
    if (!this.closeBefore(table.smallest)) return false;
    assert(this.writer === undefined, "a kept table follows finished tables");
    assert(table.cf === this.cf, "a run has tables of one family");
    this.tables.push(table);
    this.keptBytes += table.size;
    this.sinceBoundary += dataSizeOf(table);
    return true;
  }

  /** Ends the run: range tombstones that are left go into its last table. */
  end(): void {
    for (const { key, type } of this.cuts.slice(this.cut))
      if (type === "exact" && this.rangeTombstones.length > 0) this.closeBefore(key);
    if (this.rangeTombstones.length > 0) this.writer ??= this.opened();
    if (this.writer !== undefined) this.close(EMPTY_KEY);
    assert(this.rangeTombstones.length === 0, "every range tombstone of a run is in a table");
  }

  /** Returns the disk operations since the last call. Their bytes are valid until the next add. */
  slice(): readonly DiskOperation[] {
    const { job } = this;
    if (this.writer !== undefined) this.append(this.writer.take());
    const { operations } = this;
    this.operations = [];
    this.buffers.output.rewind();
    return job.type === "extract" && job.isUnwritten === true ? [] : operations;
  }

  /** The table for this key. Its size is checked between blocks, or if a block is added. */
  private writerFor(key: KeyBytes, isBlock: boolean = false): TableWriter {
    if (this.nextCut !== undefined && compareKeys(key, this.nextCut) >= 0) this.passCuts(key.key);
    const { writer } = this;
    const isChecked = writer !== undefined && (isBlock || writer.isBetweenBlocks);
    if (isChecked && writer.size >= this.job.tableBytes && this.hasNumbers(1)) this.close(key.key);
    return (this.writer ??= this.opened());
  }

  /** Passes the cuts up to `reached`. */
  private passCuts(reached: Key): void {
    const { cuts, job } = this;
    let at = this.cut;
    for (; at < cuts.length && cuts[at]!.key <= reached; at++) {
      const { key, type } = cuts[at]!;
      const bytes = this.sinceBoundary + (this.writer?.size ?? 0);
      if (type === "boundary" && bytes < BOUNDARY_FRACTION * job.tableBytes) continue;
      if (type === "exact" || this.writer !== undefined) this.closeBefore(key);
      if (type === "boundary") this.sinceBoundary = 0;
    }
    if (at > this.cut) this.moveToCut(at);
  }

  private moveToCut(at: number): void {
    const key = this.cuts[at]?.key;
    this.cut = at;
    this.nextCut = key === undefined ? undefined : (this.nextCut ?? new KeyBytes()).setKey(key);
  }

  /** Puts all that lies before `key` into finished tables. False if the numbers do not suffice. */
  private closeBefore(key: Key): boolean {
    const opens = this.writer === undefined;
    if (opens && (this.rangeTombstones[0]?.start ?? key) >= key) return true;
    if (!this.hasNumbers(opens ? 2 : 1)) return false;
    this.writer ??= this.opened();
    this.close(key);
    return true;
  }

  /** Whether so many more tables may be begun. The one with the last number takes all the rest. */
  private hasNumbers(count: number): boolean {
    return this.used + this.reservedNumbers + count <= this.job.numbers;
  }

  private opened(): TableWriter {
    assert(this.writer === undefined, "a job writes one table at a time");
    assert(this.hasNumbers(1), "a job has numbers for its tables");
    const { job, host, buffers, cf } = this;
    this.number = job.firstNumber + this.used;
    this.used += 1;
    this.operations.push({ type: "create", file: tableFile(this.number) });
    return new TableWriter(this.number, cf, job.options, {
      buffers,
      crc32: this.crc32,
      summarizer: job.summarizes === true ? host.summarizer?.(cf) : undefined,
    });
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
    this.sinceBoundary += writer.size;
    const { chunks, meta } = writer.finish();
    this.append(chunks);
    this.operations.push({ type: "sync", file: tableFile(meta.number) });
    this.tables.push(meta);
    this.writtenBytes += meta.size;
  }

  private append(chunks: readonly Uint8Array[]): void {
    const file = tableFile(this.number);
    for (const bytes of chunks) this.operations.push({ type: "append", file, bytes });
  }
}
