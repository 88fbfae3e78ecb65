/**
 * Encodes result rows: as datums row by row, or as TiDB's chunks. A chunk has for each column,
 * little-endian:
 *
 *   rows (4) | NULLs (4) | a bit per row, 0 for NULL, if there are any
 *     | rows + 1 offsets (8 each), if values vary in size | values
 */
import { Chunk, EncodeType } from "../../protocol/gen/tipb.ts";
import { ByteWriter } from "../../base/byte-writer.ts";
import { writeDatum } from "../codec/datum.ts";
import { setInt64 } from "../codec/numbers.ts";
import type { Steps } from "../evaluation/budget.ts";
import { reject } from "../failure.ts";
import { writeChunkTime } from "../time/codec.ts";
import type { Time } from "../time/time.ts";
import { CHUNK_DECIMAL_SIZE, writeChunkDecimal } from "../types/decimal-codec.ts";
import type { Decimal } from "../types/decimal.ts";
import { type FieldType, isHybrid, kindOf, MysqlType } from "../types/field-type.ts";
import { hybridBytes } from "../types/hybrid.ts";
import type { Int } from "../types/integer.ts";
import type { Value } from "../types/value.ts";
import type { Batch } from "./batch.ts";
import type { Scope } from "./scope.ts";

/** The memory of a chunk besides its bytes. */
const CHUNK_BYTES = 256;

export class Output {
  readonly chunks: Chunk[] = [];
  readonly encodeType: EncodeType;
  rowCount = 0;
  readonly #scope: Scope;
  readonly #offsets: readonly number[];
  readonly #out = new ByteWriter();

  constructor(scope: Scope, offsets: readonly number[], encodeType: EncodeType) {
    const stray = offsets.find((offset) => offset >= scope.types.length);
    if (stray !== undefined)
      reject(`output offset ${stray} is beyond the ${scope.types.length} columns`);
    this.#scope = scope;
    this.#offsets = offsets;
    this.encodeType = encodeType;
  }

  *add(batch: Batch): Steps {
    if (batch.count === 0) return;
    const { meter } = this.#scope;
    if (this.encodeType === EncodeType.TypeChunk)
      for (const offset of this.#offsets) yield* this.#writeColumn(batch, offset);
    else yield* this.#writeDatums(batch);
    meter.work += this.#out.length;
    meter.hold(CHUNK_BYTES);
    this.rowCount += batch.count;
    this.chunks.push(Chunk.make({ rowsData: this.#out.take() }));
  }

  *#writeDatums(batch: Batch): Steps {
    const { types, context, meter } = this.#scope;
    const out = this.#out;
    batch.load(this.#offsets);
    for (let i = 0; i < batch.count; i++) {
      for (const offset of this.#offsets) {
        const before = out.length;
        writeDatum(out, batch.columns[offset]![batch.rows[i]!]!, types[offset]!, context.zone);
        meter.hold(out.length - before);
        if (meter.budget.endRow(out.length - before)) yield;
      }
    }
  }

  *#writeColumn(batch: Batch, offset: number): Steps {
    const out = this.#out;
    const type = this.#scope.types[offset]!;
    const head = out.reserve(8);
    const size = fixedSizeOf(type);
    const nulls =
      size === undefined
        ? yield* this.#writeVarying(batch, offset, type)
        : this.#writeFixed(batch, offset, type, size);
    out.view.setUint32(head, batch.count, true);
    out.view.setUint32(head + 4, nulls.length, true);
    if (nulls.length > 0) insertBitmap(out, head + 8, batch.count, nulls);
    if (this.#scope.meter.budget.endRow((size ?? 0) * batch.count)) yield;
  }

  /** Returns the positions of NULLs, like `writeVarying`. */
  #writeFixed(batch: Batch, offset: number, type: FieldType, size: number): readonly number[] {
    const { rows, count } = batch;
    batch.load([offset]);
    const column = batch.columns[offset]!;
    const kind = kindOf(type);
    const nulls: number[] = [];
    this.#scope.meter.hold(size * count);
    const start = this.#out.reserve(size * count);
    const { view, bytes } = this.#out;
    bytes.fill(0, start, start + size * count);
    for (let i = 0, at = start; i < count; i++, at += size) {
      const value = column[rows[i]!];
      if (value === null) nulls.push(i);
      else if (kind === "int") setInt64(view, at, value as Int);
      else if (kind === "decimal") writeChunkDecimal(value as Decimal, view, at);
      else if (kind === "time") writeChunkTime(value as Time, view, at);
      else if (kind === "duration") setInt64(view, at, (value as number) * 1000);
      else if (size === 4) view.setFloat32(at, value as number, true);
      else view.setFloat64(at, value as number, true);
    }
    return nulls;
  }

  *#writeVarying(batch: Batch, offset: number, type: FieldType): Steps<readonly number[]> {
    const { rows, count } = batch;
    const out = this.#out;
    const source = isHybrid(type) ? undefined : batch.source;
    if (source?.copyBytes === undefined) batch.load([offset]);
    const nulls: number[] = [];
    const ends = out.reserve(8 * (count + 1));
    const start = out.length;
    setInt64(out.view, ends, 0);
    for (let i = 0; i < count; i++) {
      const before = out.length;
      if (source?.copyBytes?.(offset, rows[i]!, out) !== true) {
        const value = batch.loadOne(offset, rows[i]!);
        if (value === null) nulls.push(i);
        else writeVaryingValue(out, value, type);
      }
      this.#scope.meter.hold(8 + out.length - before);
      setInt64(out.view, ends + 8 * (i + 1), out.length - start);
      if (this.#scope.meter.budget.endRow(8 + out.length - before)) yield;
    }
    return nulls;
  }
}

export function fixedSizeOf(type: FieldType): number | undefined {
  const kind = kindOf(type);
  if (kind === "bytes" || kind === "json" || kind === "vector" || isHybrid(type)) return undefined;
  return kind === "decimal" ? CHUNK_DECIMAL_SIZE : type.tp === MysqlType.Float ? 4 : 8;
}

function writeVaryingValue(out: ByteWriter, value: Value, type: FieldType): void {
  if (typeof value === "string") return out.text(value);
  if (value instanceof Uint8Array) return out.copy(value);
  // An ENUM or SET has its number before its name.
  if (type.tp !== MysqlType.Bit) {
    const at = out.reserve(8);
    setInt64(out.view, at, value as Int);
  }
  out.text(hybridBytes(value as Int, type));
}

function insertBitmap(out: ByteWriter, at: number, count: number, nulls: readonly number[]): void {
  const size = (count + 7) >> 3;
  const end = out.reserve(size);
  const { bytes } = out;
  bytes.copyWithin(at + size, at, end).fill(0xff, at, at + size);
  bytes[at + size - 1] = 0xff >> (8 * size - count);
  for (const i of nulls) bytes[at + (i >> 3)]! &= ~(1 << (i & 7));
}
