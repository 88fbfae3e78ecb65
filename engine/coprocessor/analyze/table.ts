/** ANALYZE of a table: sampled rows, and counts over all rows for each column and column group. */
import { concatBytes } from "../../base/bytes.ts";
import type { KeyRange } from "../../base/range.ts";
import { type AnalyzeColumnsReq, RowSampleCollector } from "../../protocol/gen/tipb.ts";
import { ENTRY_WORK } from "../../storage/read-budget.ts";
import { ByteWriter } from "../../base/byte-writer.ts";
import { Flag, writeDatum } from "../codec/datum.ts";
import { writeUvarint, writeVarint } from "../codec/numbers.ts";
import type { Batch } from "../executors/batch.ts";
import { readOptionsOf, TableRows } from "../executors/table-scan.ts";
import type { Steps } from "../evaluation/budget.ts";
import { reject } from "../failure.ts";
import type { Environment, Handler } from "../handler.ts";
import type { Meter } from "../meter.ts";
import { Scanner } from "../scan/scanner.ts";
import { type Collation, collationOf } from "../text/collation.ts";
import { UTC } from "../evaluation/zone.ts";
import { encodeDecimal } from "../types/decimal-codec.ts";
import { type Decimal, integerDigits } from "../types/decimal.ts";
import { type FieldType, kindOf, MysqlType } from "../types/field-type.ts";
import type { Value } from "../types/value.ts";
import { DistinctSketch, hashBytes } from "./distinct.ts";
import { Samples } from "./samples.ts";

interface Counts {
  readonly columns: readonly number[];
  readonly sketch: DistinctSketch;
  nulls: number;
  bytes: number;
}

const SPACE = 0x20;
/** The tag of `AnalyzeColumnsResp.row_collector`. */
const ROW_COLLECTOR_TAG = 3 * 8 + 2;

export class TableAnalysis implements Handler {
  readonly scanner: Scanner;
  readonly rowWork: number;
  readonly #rows: TableRows;
  readonly #meter: Meter;
  readonly #collations: readonly (Collation | undefined)[];
  /** Holds one entry for each column, followed by one for each group. */
  readonly #counts: Counts[];
  readonly #samples: Samples;
  /** The columns that must be decoded. The others are strings that are their own sort keys. */
  readonly #decoded: readonly number[];
  /** The current row as datums, with the offsets of its columns. */
  readonly #datums = new ByteWriter();
  readonly #datumOffsets: number[] = [0];
  /** The sort keys of its strings, as datums. A column without one is hashed as it is. */
  readonly #keys = new ByteWriter();
  readonly #keyOffsets: number[] = [0];
  /** Encoded pieces of the collector. Protobuf joins their repeated fields. */
  readonly #chunks: Uint8Array[] = [];
  #count = 0;

  constructor(
    plan: AnalyzeColumnsReq,
    ranges: readonly KeyRange[],
    environment: Environment,
    meter: Meter,
  ) {
    const { columnsInfo: columns } = plan;
    const groups = [
      ...columns.map((_, i) => [i]),
      ...plan.columnGroups.map((group) => group.columnOffsets),
    ];
    if (groups.flat().some((offset) => columns[offset] === undefined))
      reject("a column group names an unknown column");
    this.scanner = new Scanner(environment, ranges, {
      ...readOptionsOf(columns),
      descending: false,
    });
    this.rowWork = ENTRY_WORK * (1 + groups.flat().length);
    this.#rows = new TableRows(this.scanner.pairs, columns, plan.primaryColumnIds, { zone: UTC });
    this.#meter = meter;
    this.#collations = this.#rows.types.map((type) =>
      kindOf(type) === "bytes" ? collationOf(type.collate, environment.ports) : undefined,
    );
    this.#counts = groups.map((group) => ({
      columns: group,
      sketch: new DistinctSketch(plan.sketchSize, meter),
      nulls: 0,
      bytes: 0,
    }));
    this.#decoded = [...columns.keys()].filter((i) => this.#collations[i]?.binary !== true);
    const seed = `${environment.wallMs}/${environment.bounds.start}/${ranges[0]?.start}`;
    this.#samples = new Samples(plan, seed, meter);
  }

  *consume(): Steps {
    const batch = this.#rows.batch();
    batch.load(this.#decoded);
    for (let row = 0; row < batch.count; row++) {
      this.#encode(batch, row);
      for (const counts of this.#counts) {
        this.#addTo(counts);
        if (this.#meter.budget.endRow(ENTRY_WORK)) yield;
      }
      this.#samples.offer(this.#datums.bytes, this.#datumOffsets);
    }
    this.#count += batch.count;
  }

  finish(): Uint8Array | undefined {
    const part = this.#nextCounts() ?? this.#samples.nextChunk();
    const chunk =
      part ?? RowSampleCollector.encode(RowSampleCollector.make({ count: this.#count }));
    this.#chunks.push(chunk);
    this.#meter.work += 16 * chunk.length;
    if (part !== undefined) return undefined;
    const head = new ByteWriter();
    head.byte(ROW_COLLECTOR_TAG);
    writeUvarint(
      head,
      this.#chunks.reduce((sum, { length }) => sum + length, 0),
    );
    return concatBytes([head.take(), ...this.#chunks]);
  }

  #nextCounts(): Uint8Array | undefined {
    const counts = this.#counts.shift();
    if (counts === undefined) return undefined;
    const { nulls, bytes, sketch } = counts;
    const fields = { nullCounts: [nulls], totalSize: [bytes], fmSketch: [sketch.toMessage()] };
    return RowSampleCollector.encode(RowSampleCollector.make(fields));
  }

  #encode(batch: Batch, row: number): void {
    const datums = this.#datums;
    const keys = this.#keys;
    const { types } = this.#rows;
    datums.length = keys.length = 0;
    for (let i = 0; i < types.length; i++) {
      const collation = this.#collations[i];
      const isCopied = collation?.binary === true && this.#copyString(i, row, collation);
      const value = isCopied ? null : (batch.loadOne(i, row) ?? null);
      if (!isCopied) writeStored(datums, value, types[i]!);
      this.#meter.budget.charge(
        (collation?.byteWork ?? 1) * (datums.length - this.#datumOffsets[i]!),
      );
      if (collation !== undefined && value !== null)
        writeDatum(keys, collation.sortKey(value as string), types[i]!, UTC);
      this.#datumOffsets[i + 1] = datums.length;
      this.#keyOffsets[i + 1] = keys.length;
    }
  }

  /** Appends the datum of a string without decoding it, if the string is its own sort key. */
  #copyString(offset: number, row: number, { padded }: Collation): boolean {
    const cell = this.#rows.cellAt(offset, row);
    if (cell === undefined) return false;
    const bytes = this.scanner.pairs.buffers[row]!;
    if (padded && cell.end > cell.start && bytes[cell.end - 1] === SPACE) return false;
    this.#datums.byte(Flag.CompactBytes);
    writeVarint(this.#datums, cell.end - cell.start);
    this.#datums.copy(bytes, cell.start, cell.end);
    return true;
  }

  #addTo(counts: Counts): void {
    let hash = 0;
    let bytes = 0;
    for (const i of counts.columns) {
      const hasKey = this.#keyOffsets[i + 1]! > this.#keyOffsets[i]!;
      const offsets = hasKey ? this.#keyOffsets : this.#datumOffsets;
      const hashed = hasKey ? this.#keys : this.#datums;
      this.#meter.budget.charge(offsets[i + 1]! - offsets[i]!);
      hash = hashBytes(hashed.bytes, offsets[i]!, offsets[i + 1]!, hash);
      // Flags do not count, so a NULL has no size.
      bytes += this.#datumOffsets[i + 1]! - this.#datumOffsets[i]! - 1;
    }
    counts.bytes += bytes;
    if (bytes === 0 && counts.columns.length === 1) counts.nulls += 1;
    else counts.sketch.add(hash);
  }
}

/** TiDB builds index keys from samples, so a decimal must have the precision of its column. */
function writeStored(out: ByteWriter, value: Value, type: FieldType): void {
  const isSized =
    type.tp === MysqlType.NewDecimal && type.flen > 0 && type.flen <= 65 && type.decimal >= 0;
  if (value === null || !isSized || integerDigits(value as Decimal) > type.flen - type.decimal)
    return writeDatum(out, value, type, UTC);
  out.byte(Flag.Decimal);
  out.copy(encodeDecimal(value as Decimal, type.flen, type.decimal));
}
