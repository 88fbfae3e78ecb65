/** Reads the records of a file of JSON lines in bounded memory. */
import { isUtf8 } from "node:buffer";
import type { Pair } from "../../engine/client/bytes.ts";
import { CommandError } from "../cli/failure.ts";
import { usage } from "../ctl/live/input.ts";
import { parseRecord } from "./record.ts";

export interface NumberedPair extends Pair {
  /** From 1. */
  readonly line: number;
}

type Chunks = AsyncIterable<Buffer>;

const MAX_LINE_BYTES = 256 << 20;
const NEWLINE = 0x0a;
const BATCH_KEYS = 1024;
const BATCH_BYTES = 256 << 10;

/** In the file's order. No batch has a key twice. A bad line is a usage error with its number. */
export async function* readBatches(chunks: Chunks): AsyncGenerator<readonly NumberedPair[]> {
  const batch = new Map<string, NumberedPair>();
  let bytes = 0;
  for await (const [line, content] of linesOf(chunks)) {
    const pair = pairOf(content, line);
    if (pair === undefined) continue;
    if (batch.size === BATCH_KEYS || bytes >= BATCH_BYTES || batch.has(pair.key)) {
      yield [...batch.values()];
      batch.clear();
      bytes = 0;
    }
    batch.set(pair.key, pair);
    bytes += pair.key.length + pair.value.length;
  }
  if (batch.size > 0) yield [...batch.values()];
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
function pairOf(content: Buffer, line: number): NumberedPair | undefined {
  try {
    if (!isUtf8(content)) usage(encodingProblem(content));
    // This also removes a carriage return and a byte order mark.
    const text = content.toString().trim();
    return text === "" ? undefined : { ...parseRecord(text), line };
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    return usage(`line ${line}: ${error.message}`);
  }
}

function encodingProblem(content: Buffer): string {
  const magic = content.toString("hex", 0, 2);
  if (magic === "1f8b") return "the file is compressed with gzip: decompress it";
  const what = magic === "fffe" || magic === "feff" ? "UTF-16" : "not UTF-8";
  return `the text is ${what}: save the file as UTF-8`;
}
