/** ANALYZE of a table: sampled rows, and counts over all rows for each column and column group. */
import { concatBytes, EMPTY_BYTES } from "../../base/bytes.ts";
import { next, type Prng, seeded } from "../../base/prng.ts";
import type { KeyRange } from "../../base/range.ts";
import { type AnalyzeColumnsReq, RowSampleCollector } from "../../protocol/gen/tipb.ts";
import { ENTRY_WORK } from "../../storage/read-budget.ts";
import { ByteWriter } from "../../base/byte-writer.ts";
import { datumEnd, Flag, writeDatum } from "../codec/datum.ts";
import { writeUvarint } from "../codec/numbers.ts";
import { Least } from "../executors/least.ts";
import { readOptionsOf, TableRows } from "../executors/table-scan.ts";
import type { Steps } from "../evaluation/budget.ts";
import { reject } from "../failure.ts";
import type { Environment, Handler } from "../handler.ts";
import { type Meter, sizeOf } from "../meter.ts";
import { Scanner } from "../scan/scanner.ts";
import { type Collation, collationOf } from "../text/collation.ts";
import { UTC } from "../evaluation/zone.ts";
import { encodeDecimal } from "../types/decimal-codec.ts";
import { type Decimal, integerDigits } from "../types/decimal.ts";
import { type FieldType, kindOf, MysqlType } from "../types/field-type.ts";
import type { Columns, Value } from "../types/value.ts";
import { DistinctSketch, hashBytes } from "./distinct.ts";

interface Counts {
  readonly columns: readonly number[];
  readonly sketch: DistinctSketch;
  nulls: number;
  bytes: number;
}

interface Sample {
  readonly weight: number;
  readonly datums: Uint8Array;
}

const SAMPLES_PER_CHUNK = 256;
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
  /** Keeps the rows with the greatest weights. It has no limit if rows are sampled at a rate. */
  readonly #samples: Least<Sample>;
  readonly #rate: number | undefined;
  /** The current row as datums, and as the bytes that are hashed, each with its column offsets. */
  readonly #datums = new ByteWriter();
  readonly #datumOffsets: number[] = [0];
  readonly #keys = new ByteWriter();
  readonly #keyOffsets: number[] = [0];
  /** Encoded pieces of the collector. Protobuf joins their repeated fields. */
  readonly #chunks: Uint8Array[] = [];
  #prng: Prng;
  #count = 0;
  #encodedSamples = 0;

  constructor(
    plan: AnalyzeColumnsReq,
    ranges: readonly KeyRange[],
    environment: Environment,
    meter: Meter,
  ) {
    const { columnsInfo: columns, sampleSize } = plan;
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
    this.#rows = new TableRows(this.scanner.pairs, columns, plan.primaryColumnIds, UTC);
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
    this.#samples = new Least(
      sampleSize > 0 ? sampleSize : Number.POSITIVE_INFINITY,
      (a, b) => b.weight - a.weight,
    );
    this.#rate = sampleSize > 0 ? undefined : plan.sampleRate;
    this.#prng = seeded(`${environment.wallMs}/${environment.bounds.start}/${ranges[0]?.start}`);
  }

  *consume(): Steps {
    const batch = this.#rows.batch();
    batch.load([...batch.columns.keys()]);
    for (let row = 0; row < batch.count; row++) {
      this.#encode(batch.columns, row);
      for (const counts of this.#counts) {
        this.#addTo(counts);
        if (this.#meter.budget.endRow(ENTRY_WORK)) yield;
      }
      this.#sample();
    }
    this.#count += batch.count;
  }

  finish(): Uint8Array | undefined {
    const fields = this.#nextFields();
    const chunk = RowSampleCollector.encode(
      RowSampleCollector.make(fields ?? { count: this.#count }),
    );
    this.#chunks.push(chunk);
    this.#meter.work += 16 * chunk.length;
    if (fields !== undefined) return undefined;
    const head = new ByteWriter();
    head.byte(ROW_COLLECTOR_TAG);
    writeUvarint(
      head,
      this.#chunks.reduce((sum, { length }) => sum + length, 0),
    );
    return concatBytes([head.take(), ...this.#chunks]);
  }

  #nextFields(): Partial<RowSampleCollector> | undefined {
    const counts = this.#counts.shift();
    if (counts !== undefined)
      return {
        nullCounts: [counts.nulls],
        totalSize: [counts.bytes],
        fmSketch: [counts.sketch.toMessage()],
      };
    const samples = this.#samples.items.slice(
      this.#encodedSamples,
      (this.#encodedSamples += SAMPLES_PER_CHUNK),
    );
    if (samples.length === 0) return undefined;
    return { samples: samples.map(({ datums, weight }) => ({ row: splitDatums(datums), weight })) };
  }

  #encode(columns: Columns, row: number): void {
    const datums = this.#datums;
    const keys = this.#keys;
    datums.length = keys.length = 0;
    for (let i = 0; i < columns.length; i++) {
      const value = columns[i]![row] ?? null;
      const collation = this.#collations[i];
      writeStored(datums, value, this.#rows.types[i]!);
      this.#meter.budget.charge(
        (collation?.byteWork ?? 1) * (datums.length - this.#datumOffsets[i]!),
      );
      if (collation === undefined || value === null)
        keys.copy(datums.bytes, this.#datumOffsets[i], datums.length);
      else writeDatum(keys, collation.sortKey(value as string), this.#rows.types[i]!, UTC);
      this.#datumOffsets[i + 1] = datums.length;
      this.#keyOffsets[i + 1] = keys.length;
    }
  }

  #addTo(counts: Counts): void {
    let hash = 0;
    let bytes = 0;
    for (const i of counts.columns) {
      this.#meter.budget.charge(this.#keyOffsets[i + 1]! - this.#keyOffsets[i]!);
      hash = hashBytes(this.#keys.bytes, this.#keyOffsets[i]!, this.#keyOffsets[i + 1]!, hash);
      // Flags do not count, so a NULL has no size.
      bytes += this.#datumOffsets[i + 1]! - this.#datumOffsets[i]! - 1;
    }
    counts.bytes += bytes;
    if (bytes === 0 && counts.columns.length === 1) counts.nulls += 1;
    else counts.sketch.add(hash);
  }

  #sample(): void {
    const { value, prng } = next(this.#prng);
    this.#prng = prng;
    const rate = this.#rate;
    const weight = rate === undefined ? value : 0;
    const isTaken =
      rate === undefined
        ? this.#samples.admits({ weight, datums: EMPTY_BYTES })
        : value < rate * 0x1_0000_0000;
    if (!isTaken) return;
    const datums = this.#datums.take();
    const displaced = this.#samples.add({ weight, datums });
    if (displaced !== undefined) this.#meter.release(displaced.datums);
    this.#meter.hold(sizeOf(datums));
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

function splitDatums(bytes: Uint8Array): Uint8Array[] {
  const datums: Uint8Array[] = [];
  for (let at = 0; at < bytes.length;)
    datums.push(bytes.subarray(at, (at = datumEnd(bytes, at, bytes.length))));
  return datums;
}
