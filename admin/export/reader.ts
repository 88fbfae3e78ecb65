/** Reads the records of a file of JSON lines in bounded memory. */
import { isUtf8 } from "node:buffer";
import { TextDecoder } from "node:util";
import type { Pair } from "../../engine/client/bytes.ts";
import { CommandError, EXIT } from "../cli/failure.ts";
import { usage } from "../ctl/live/input.ts";
import { parseRecord } from "./record.ts";
import { encodingOf } from "../../runtime/text-file.ts";

export interface NumberedPair extends Pair {
  /** Lines are counted from 1. */
  readonly line: number;
}

type Chunks = AsyncIterable<Buffer> | Iterable<Buffer>;

/** The name of standard input or output. */
export const STANDARD_STREAM = "-";
const MAX_LINE_BYTES = 256 << 20;
/** Twice the greatest `raftstore.raft-entry-max-size`, which leaves room for base64. */
const MAX_TEXT_BYTES = 64 << 20;
const MAX_JSON_VALUES = 1 << 18;
const [NEWLINE, QUOTE, COMMA, BACKSLASH, LETTER_U] = [0x0a, 0x22, 0x2c, 0x5c, 0x75];
const [OPEN_ARRAY, OPEN_OBJECT] = [0x5b, 0x7b];
const STREAM = { stream: true };
const BATCH_KEYS = 1024;
const BATCH_BYTES = 256 << 10;

/**
 * In the file's order. No batch has a key twice, and a large pair has a batch of its own. A bad
 * line is an error with its number.
 */
export async function* readBatches(
  chunks: Chunks,
  isRaw: boolean = false,
): AsyncGenerator<readonly NumberedPair[]> {
  const batch = new Map<string, NumberedPair>();
  let bytes = 0;
  for await (const [line, content] of linesOf(inUtf8(chunks))) {
    const pair = pairOf(content, line, isRaw);
    if (pair === undefined) continue;
    const size = pair.key.length + pair.value.length;
    const isFull = batch.size === BATCH_KEYS || (batch.size > 0 && bytes + size > BATCH_BYTES);
    if (isFull || batch.has(pair.key)) {
      yield [...batch.values()];
      batch.clear();
      bytes = 0;
    }
    batch.set(pair.key, pair);
    bytes += size;
  }
  if (batch.size > 0) yield [...batch.values()];
}

/** Converts a file of UTF-16. Invalid UTF-8 passes, so that the error can name its line. */
async function* inUtf8(chunks: Chunks): AsyncGenerator<Buffer> {
  let decoder: TextDecoder | undefined;
  try {
    for await (const chunk of chunks) {
      if (chunk.length === 0) continue;
      decoder ??= new TextDecoder(encodingOf(chunk), { fatal: true });
      yield decoder.encoding === "utf-8" ? chunk : Buffer.from(decoder.decode(chunk, STREAM));
    }
    decoder?.decode();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ERR_ENCODING_INVALID_ENCODED_DATA") throw error;
    usage("the file begins as UTF-16, but is cut off or has half of a surrogate pair");
  }
}

/** `node:readline` has no bound, and replaces invalid bytes without a word. */
async function* linesOf(chunks: Chunks): AsyncGenerator<readonly [number, Buffer]> {
  let pieces: Buffer[] = [];
  let [line, bytes] = [1, 0];
  for await (let chunk of chunks) {
    for (let end = chunk.indexOf(NEWLINE); end >= 0; end = chunk.indexOf(NEWLINE)) {
      yield [line++, Buffer.concat([...pieces, chunk.subarray(0, end)])];
      [pieces, bytes, chunk] = [[], 0, chunk.subarray(end + 1)];
    }
    pieces.push(chunk);
    bytes += chunk.length;
    if (bytes > MAX_LINE_BYTES) usage(`line ${line}: longer than ${MAX_LINE_BYTES >> 20} MiB`);
  }
  yield [line, Buffer.concat(pieces)];
}

/** Undefined for a blank line. */
function pairOf(content: Buffer, line: number, isRaw: boolean): NumberedPair | undefined {
  try {
    if (!isUtf8(content)) usage(encodingProblem(content));
    checkSize(content);
    // This also removes a carriage return and a byte order mark.
    const text = content.toString().trim();
    return text === "" ? undefined : { ...parseRecord(text, isRaw), line };
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    throw new CommandError(error.status, `line ${line}: ${error.message}`);
  }
}

/** Refuses a line that no store would accept, and that could exhaust the heap when it is parsed. */
function checkSize(content: Buffer): void {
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
    : "the text is not UTF-8: save the file as UTF-8";
}
