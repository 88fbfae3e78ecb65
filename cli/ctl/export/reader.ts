/** Reads the records of a file of JSON lines in bounded memory. */
import { isUtf8 } from "node:buffer";
import { TextDecoder } from "node:util";
import type { Key } from "../../../engine/base/bytes.ts";
import type { Pair } from "../../../client/core/bytes.ts";
import { CommandError, EXIT } from "../../common/failure.ts";
import { usage } from "../live/input.ts";
import { LineDigest } from "./digest.ts";
import { parseRecord } from "./record.ts";
import { encodingOf } from "../../../runtime/text-file.ts";

export interface NumberedPair extends Pair {
  /** Lines are counted from 1. */
  readonly line: number;
}

export type Chunks = AsyncIterable<Buffer> | Iterable<Buffer>;
export type Batches = AsyncGenerator<readonly NumberedPair[]>;

/** Whole lines, and the number of the first. */
export interface Block {
  readonly line: number;
  readonly content: Buffer;
}

/** A mistake in the input, whose message names the line. No later line is read. */
export class LineError extends CommandError {}

/** The name of standard input or output. */
export const STANDARD_STREAM = "-";
const NOT_UTF8 = "the text is not UTF-8: save the file as UTF-8";
const MAX_LINE_BYTES = 256 << 20;
/** Twice the greatest `raftstore.raft-entry-max-size`, which leaves room for base64. */
export const MAX_TEXT_BYTES: number = 64 << 20;
export const MAX_JSON_VALUES: number = 1 << 18;
const [NEWLINE, QUOTE, COMMA, BACKSLASH, LETTER_U] = [0x0a, 0x22, 0x2c, 0x5c, 0x75];
const [OPEN_ARRAY, OPEN_OBJECT] = [0x5b, 0x7b];
const STREAM = { stream: true };
const BATCH_KEYS = 1024;
const BATCH_BYTES = 256 << 10;

/**
 * In the file's order. No batch has a key twice, and a large pair has a batch of its own. A bad
 * line is an error with its number.
 */
export const readBatches = (
  chunks: Chunks,
  isRaw: boolean = false,
  digest: LineDigest = new LineDigest(),
): Batches =>
  batchesOf(
    parsedLines(blocksOf(chunks), (text, line) => {
      if (digest.read(text)) return undefined;
      const { key, value, expiresAtMs } = parseRecord(text, isRaw);
      return { key, value, expiresAtMs, line };
    }),
  );

/** Divides groups of pairs as `readBatches` describes. */
export async function* batchesOf(groups: AsyncIterable<readonly NumberedPair[]>): Batches {
  let [batch, bytes] = [[] as NumberedPair[], 0];
  // Unneeded while the keys of the batch ascend.
  let keys: Set<Key> | undefined;
  for await (const group of groups) {
    for (const pair of group) {
      const size = pair.key.length + pair.value.length;
      const last = batch.at(-1);
      if (last !== undefined && pair.key <= last.key) keys ??= new Set(batch.map(({ key }) => key));
      const isFull = batch.length === BATCH_KEYS || (last && bytes + size > BATCH_BYTES);
      if (isFull || keys?.has(pair.key)) {
        yield batch;
        [batch, bytes, keys] = [[], 0, undefined];
      }
      batch.push(pair);
      keys?.add(pair.key);
      bytes += size;
    }
  }
  if (batch.length > 0) yield batch;
}

/** Applies `parse` to each line that is not blank, and adds the line's number to its errors. */
export async function* parsedLines<T>(
  blocks: AsyncIterable<Block>,
  parse: (text: string, line: number) => T | undefined,
): AsyncGenerator<readonly T[]> {
  for await (const { line: first, content } of blocks) {
    const parsed: T[] = [];
    let line = first;
    try {
      const isHarmless = content.length <= MAX_JSON_VALUES && isUtf8(content);
      for (const whole of isHarmless ? content.toString().split("\n") : checkedLines(content)) {
        // This also removes a carriage return and a byte order mark.
        const text = whole.trim();
        const item = text === "" ? undefined : parse(text, line);
        if (item !== undefined) parsed.push(item);
        line += 1;
      }
    } catch (error) {
      if (!(error instanceof CommandError) || error instanceof LineError) throw error;
      throw new LineError(error.status, `line ${line}: ${error.message}`);
    }
    yield parsed;
  }
}

/**
 * Converts a file of `charset` or UTF-16. Invalid UTF-8 passes, so that the error can name its
 * line.
 */
async function* inUtf8(chunks: Chunks, charset: string | undefined): AsyncGenerator<Buffer> {
  let decoder: TextDecoder | undefined;
  try {
    for await (const chunk of chunks) {
      if (chunk.length === 0) continue;
      decoder ??= new TextDecoder(charset ?? encodingOf(chunk), { fatal: true });
      yield decoder.encoding === "utf-8" ? chunk : Buffer.from(decoder.decode(chunk, STREAM));
    }
    decoder?.decode();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ERR_ENCODING_INVALID_ENCODED_DATA") throw error;
    if (charset !== undefined) usage(`the file is not valid ${charset}: give another --charset`);
    usage("the file begins as UTF-16, but is cut off or has half of a surrogate pair");
  }
}

/** Whole lines. `node:readline` has no bound, and replaces invalid bytes without a word. */
export async function* blocksOf(chunks: Chunks, charset?: string): AsyncGenerator<Block> {
  let pieces: Buffer[] = [];
  let [line, bytes] = [1, 0];
  for await (let chunk of inUtf8(chunks, charset)) {
    const end = chunk.lastIndexOf(NEWLINE) + 1;
    if (end > 0) {
      yield { line, content: Buffer.concat([...pieces, chunk.subarray(0, end)]) };
      for (let at = chunk.indexOf(NEWLINE); at >= 0; at = chunk.indexOf(NEWLINE, at + 1)) line += 1;
      [pieces, bytes, chunk] = [[], 0, chunk.subarray(end)];
    }
    pieces.push(chunk);
    bytes += chunk.length;
    if (bytes > MAX_LINE_BYTES) usage(`line ${line}: longer than ${MAX_LINE_BYTES >> 20} MiB`);
  }
  yield { line, content: Buffer.concat(pieces) };
}

function* checkedLines(block: Buffer): Generator<string> {
  for (let start = 0, end = 0; start < block.length; start = end) {
    end = block.indexOf(NEWLINE, start) + 1 || block.length;
    const content = block.subarray(start, end);
    if (!isUtf8(content)) usage(encodingProblem(content));
    checkSize(content);
    yield content.toString();
  }
}

/** Refuses a line that no store would accept, and that could exhaust the heap when it is parsed. */
export function checkSize(content: Buffer): void {
  if (content.length <= MAX_JSON_VALUES) return;
  let [textBytes, values, isInString] = [0, 0, false];
  for (let at = 0; at < content.length; at++) {
    const byte = content[at];
    if (byte === QUOTE) isInString = !isInString;
    else if (isInString) {
      if (byte === BACKSLASH) at += content[at + 1] === LETTER_U ? 5 : 1;
      if (++textBytes <= MAX_TEXT_BYTES) continue;
      const text = `the key and value have more than ${MAX_TEXT_BYTES >> 20} MiB, which no store accepts`;
      throw new CommandError(EXIT.refused, text);
    } else if (byte === COMMA || byte === OPEN_ARRAY || byte === OPEN_OBJECT) {
      if (++values > MAX_JSON_VALUES)
        usage(`expected one record on each line, not more than ${MAX_JSON_VALUES} JSON values`);
    }
  }
}

function encodingProblem(content: Buffer): string {
  return content.toString("hex", 0, 2) === "1f8b"
    ? "the file is compressed with gzip: decompress it"
    : NOT_UTF8;
}
