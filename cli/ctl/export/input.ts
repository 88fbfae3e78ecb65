/**
 * The input of an import, which is parsed once and then read again for each pass. The parsed pairs
 * are kept in memory and, beyond a bound, in a temporary file. A regular file for which that has no
 * room is parsed again.
 */
import { createReadStream, existsSync, statSync } from "node:fs";
import { setImmediate } from "node:timers/promises";
import type { Key } from "../../../engine/base/bytes.ts";
import { problemOf } from "../../../runtime/problem.ts";
import { counted, formatSize, reportProgress } from "../../common/progress.ts";
import { CommandError } from "../../common/failure.ts";
import { usage } from "../live/input.ts";
import { type Batches, type Chunks, type NumberedPair, STANDARD_STREAM } from "./reader.ts";
import { type Extent, Spool } from "./spool.ts";

const MEMORY_BYTES = 32 << 20;
/** The temporary directory may be in memory, so a file does not take more of it. */
const MAX_SPOOLED_FILE_BYTES = 1 << 30;
const CHUNK_BYTES = 128 << 10;
/** Doubles before the keys and values of a batch: the line, the expiry, and two lengths. */
const PAIR_NUMBERS = 4;

interface Kept {
  readonly pairs: number;
  readonly bytes: Buffer | Extent;
}

export class Input {
  /** `pairs`, `bytes` and `isAscending` describe what `read` has returned so far. */
  pairs = 0;
  bytes = 0;
  isAscending = true;
  readonly #path: string;
  readonly #noun: string;
  readonly #parse: (chunks: Chunks) => Batches;
  /** Undefined for a pipe or a terminal, which can be read only once. */
  readonly #fileBytes: number | undefined;
  readonly #spool = new Spool();
  /** Undefined if the file must be parsed again. */
  #kept: Kept[] | undefined = [];
  #keptBytes = 0;
  #readBytes = 0;

  /** The progress calls a pair a `noun`. */
  constructor(path: string, noun: string, parse: (chunks: Chunks) => Batches) {
    [this.#path, this.#noun, this.#parse] = [path, noun, parse];
    const status = path !== STANDARD_STREAM && existsSync(path) ? statSync(path) : undefined;
    this.#fileBytes = status?.isFile() ? status.size : undefined;
  }

  /** The first pass. */
  async *read(): Batches {
    const total = this.#fileBytes === undefined ? "" : ` of ${formatSize(this.#fileBytes)}`;
    const stop = reportProgress(() => `reading: ${formatSize(this.#readBytes)}${total}`);
    let last: Key | undefined;
    try {
      for await (const batch of this.#parse(this.#chunks())) {
        for (const { key, value } of batch) {
          this.isAscending &&= last === undefined || last < key;
          this.bytes += key.length + value.length;
          last = key;
        }
        this.pairs += batch.length;
        this.#keep(batch);
        yield batch;
      }
    } finally {
      stop();
    }
  }

  /** A later pass, whose progress has the name `phase`. */
  async *again(phase: string): Batches {
    let done = 0;
    const stop = reportProgress(() => `${phase}: ${counted(done, this.pairs, this.#noun)}`);
    try {
      for await (const batch of this.#kept
        ? this.#decoded(this.#kept)
        : this.#parse(this.#chunks())) {
        yield batch;
        done += batch.length;
      }
    } finally {
      stop();
    }
  }

  close(): void {
    this.#spool.close();
  }

  #keep(batch: readonly NumberedPair[]): void {
    if (this.#kept === undefined) return;
    const bytes = encodeBatch(batch);
    const isFile = this.#fileBytes !== undefined;
    this.#keptBytes += bytes.length;
    try {
      const place = this.#keptBytes <= MEMORY_BYTES ? bytes : this.#spool.append(bytes);
      this.#kept.push({ pairs: batch.length, bytes: place });
      if (!isFile || this.#keptBytes <= MAX_SPOOLED_FILE_BYTES) return;
    } catch (error) {
      if (!isFile) throw error;
    }
    this.#kept = undefined;
    this.#spool.close();
  }

  async *#decoded(kept: readonly Kept[]): Batches {
    for (const { pairs, bytes } of kept) {
      // Signals and the timer of the progress need a turn of the event loop.
      await setImmediate();
      yield decodeBatch(pairs, Buffer.isBuffer(bytes) ? bytes : this.#spool.read(bytes));
    }
  }

  async *#chunks(): AsyncGenerator<Buffer> {
    const path = this.#path;
    try {
      const stream: AsyncIterable<Buffer> =
        path === STANDARD_STREAM
          ? process.stdin
          : createReadStream(path, { highWaterMark: CHUNK_BYTES });
      for await (const chunk of stream) {
        this.#readBytes += chunk.length;
        yield chunk;
      }
    } catch (error) {
      if (error instanceof CommandError) throw error;
      usage(`cannot read ${path}: ${problemOf(error)}`);
    }
  }
}

/** The numbers of all pairs, then all values, then all keys. */
function encodeBatch(batch: readonly NumberedPair[]): Buffer {
  const keys = batch.map(({ key }) => key).join("");
  let end = 8 * PAIR_NUMBERS * batch.length;
  const bytes = Buffer.allocUnsafeSlow(
    batch.reduce((sum, { value }) => sum + value.length, end + keys.length),
  );
  const numbers = new Float64Array(bytes.buffer, 0, PAIR_NUMBERS * batch.length);
  let at = 0;
  for (const { line, expiresAtMs, key, value } of batch) {
    numbers[at++] = line;
    numbers[at++] = expiresAtMs;
    numbers[at++] = key.length;
    numbers[at++] = value.length;
    bytes.set(value, end);
    end += value.length;
  }
  bytes.write(keys, end, "latin1");
  return bytes;
}

/** `bytes` must have an `ArrayBuffer` of its own. */
function decodeBatch(pairs: number, bytes: Buffer): NumberedPair[] {
  const { buffer } = bytes;
  const numbers = new Float64Array(buffer, 0, PAIR_NUMBERS * pairs);
  let keyBytes = 0;
  for (let at = 2; at < numbers.length; at += PAIR_NUMBERS) keyBytes += numbers[at]!;
  const keys = bytes.toString("latin1", bytes.length - keyBytes);
  const batch: NumberedPair[] = [];
  for (
    let at = 0, keyAt = 0, valueAt = numbers.byteLength;
    at < numbers.length;
    at += PAIR_NUMBERS
  ) {
    const key = keys.slice(keyAt, (keyAt += numbers[at + 2]!)) as Key;
    const value = new Uint8Array(buffer, valueAt, numbers[at + 3]);
    valueAt += value.length;
    batch.push({ key, value, expiresAtMs: numbers[at + 1]!, line: numbers[at]! });
  }
  return batch;
}
