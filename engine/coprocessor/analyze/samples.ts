/**
 * Samples the rows of ANALYZE. A row is encoded when it is taken, as a field `samples` of
 * `RowSampleCollector`, because an object for each of its datums would cost more than the scan.
 */
import { ByteWriter } from "../../base/byte-writer.ts";
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { next, type Prng, seeded } from "../../base/prng.ts";
import { varintSize } from "../../base/varint.ts";
import type { AnalyzeColumnsReq } from "../../protocol/gen/tipb.ts";
import { writeUvarint } from "../codec/numbers.ts";
import { Least } from "../executors/least.ts";
import { type Meter, sizeOf } from "../meter.ts";

interface Weighted {
  readonly weight: number;
  readonly encoded: Uint8Array;
}

/** The tags of `RowSampleCollector.samples`, `RowSample.row` and `RowSample.weight`. */
const SAMPLES_TAG = 1 * 8 + 2;
const ROW_TAG = 1 * 8 + 2;
const WEIGHT_TAG = 2 * 8;
const CHUNK_BYTES = 32 << 10;

export class Samples {
  readonly #meter: Meter;
  readonly #rate: number;
  /** Keeps the rows with the greatest weights. Undefined if rows are sampled at a rate. */
  readonly #heaviest: Least<Weighted> | undefined;
  /** The rows that were taken at the rate: full chunks, and then `#out`. */
  readonly #chunks: Uint8Array[] = [];
  readonly #out = new ByteWriter();
  #prng: Prng;

  constructor({ sampleSize, sampleRate }: AnalyzeColumnsReq, seed: string, meter: Meter) {
    this.#meter = meter;
    this.#rate = sampleRate;
    this.#heaviest =
      sampleSize > 0 ? new Least(sampleSize, (a, b) => b.weight - a.weight) : undefined;
    this.#prng = seeded(seed);
  }

  /** Datum `i` of the row lies in `datums` between `offsets[i]` and `offsets[i + 1]`. */
  offer(datums: Uint8Array, offsets: readonly number[]): void {
    const { value, prng } = next(this.#prng);
    const heaviest = this.#heaviest;
    const out = this.#out;
    this.#prng = prng;
    if (heaviest === undefined) {
      if (!(value < this.#rate * 0x1_0000_0000)) return;
      this.#meter.hold(writeSample(out, datums, offsets, 0));
      if (out.length >= CHUNK_BYTES) this.#chunks.push(out.take());
    } else if (heaviest.admits({ weight: value, encoded: EMPTY_BYTES })) {
      writeSample(out, datums, offsets, value);
      const encoded = out.take();
      const displaced = heaviest.add({ weight: value, encoded });
      if (displaced !== undefined) this.#meter.release(displaced.encoded);
      this.#meter.hold(sizeOf(encoded));
    }
  }

  /** After the last row: the next piece of the encoded samples, until there is none. */
  nextChunk(): Uint8Array | undefined {
    const out = this.#out;
    const rest = this.#heaviest?.items ?? [];
    while (rest.length > 0 && out.length < CHUNK_BYTES) out.copy(rest.pop()!.encoded);
    return this.#chunks.shift() ?? (out.length > 0 ? out.take() : undefined);
  }
}

/** Returns the number of bytes written. */
function writeSample(
  out: ByteWriter,
  datums: Uint8Array,
  offsets: readonly number[],
  weight: number,
): number {
  const before = out.length;
  let size = weight === 0 ? 0 : 1 + varintSize(weight);
  for (let i = 1; i < offsets.length; i++) {
    const length = offsets[i]! - offsets[i - 1]!;
    size += 1 + varintSize(length) + length;
  }
  out.byte(SAMPLES_TAG);
  writeUvarint(out, size);
  for (let i = 1; i < offsets.length; i++) {
    out.byte(ROW_TAG);
    writeUvarint(out, offsets[i]! - offsets[i - 1]!);
    out.copy(datums, offsets[i - 1], offsets[i]);
  }
  if (weight !== 0) {
    out.byte(WEIGHT_TAG);
    writeUvarint(out, weight);
  }
  return out.length - before;
}
