/** Writes the lines of an export to a new file or to standard output, and shows the progress. */
import { createWriteStream } from "node:fs";
import { rename, rm } from "node:fs/promises";
import { pipeline } from "node:stream/promises";
import { outputProblem } from "../../common/command-line.ts";
import { syncName } from "../../../runtime/durable.ts";
import { problemOf } from "../../../runtime/problem.ts";
import { canRedraw } from "../../../runtime/progress-line.ts";
import { counted, reportProgress } from "../../common/progress.ts";
import { usage } from "../live/input.ts";
import { LineDigest } from "./digest.ts";
import { STANDARD_STREAM } from "./reader.ts";

export interface Lines<T> {
  /** What the progress calls an item. */
  readonly noun: string;
  readonly pages: AsyncIterable<readonly T[]>;
  readonly lineOf: (item: T) => string;
  /** The number of all items. It costs a scan, so only a long export on a terminal asks for it. */
  readonly count?: ((signal: AbortSignal) => Promise<number>) | undefined;
  /** Makes a line that follows those of the items. */
  readonly lastLine?: (digest: LineDigest) => string;
}

const WRITE_CHARACTERS = 64 << 10;
const COUNT_AFTER_MS = 2000;

/** Returns the number of lines. */
export async function writeLines<T>(
  path: string,
  { noun, pages, lineOf, count, lastLine }: Lines<T>,
): Promise<number> {
  let done = 0;
  let total: number | undefined;
  async function* texts(): AsyncGenerator<string> {
    const digest = lastLine && new LineDigest();
    let text = "";
    for await (const page of pages) {
      for (const item of page) {
        done += 1;
        text += `${lineOf(item)}\n`;
        if (text.length < WRITE_CHARACTERS) continue;
        digest?.add(text);
        yield text;
        text = "";
      }
    }
    digest?.add(text);
    yield digest ? `${text}${lastLine(digest)}\n` : text;
  }
  const ended = new AbortController();
  // If the count fails, the progress has no total.
  const findTotal = (): void =>
    void count?.(ended.signal).then(
      (all) => (total = all),
      () => undefined,
    );
  const timer = canRedraw(process.stderr) ? setTimeout(findTotal, COUNT_AFTER_MS) : undefined;
  const stop = reportProgress(() => `exporting: ${counted(done, total, noun)}`);
  try {
    await (path === STANDARD_STREAM ? writeOutput(texts()) : writeNewFile(path, texts()));
  } finally {
    stop();
    clearTimeout(timer);
    ended.abort();
  }
  return done;
}

/** Other commands end at once if their output fails. This one must release its GC barrier. */
async function writeOutput(texts: AsyncIterable<string>): Promise<void> {
  process.stdout.removeAllListeners("error").on("error", () => undefined);
  for await (const text of texts) {
    const error = await new Promise((resolve) => process.stdout.write(text, resolve));
    if (error) usage(`cannot write standard output: ${outputProblem(error)}`);
  }
}

/** The file gets its name only when it is complete. */
async function writeNewFile(path: string, texts: AsyncIterable<string>): Promise<void> {
  const partial = `${path}.${process.pid}.partial`;
  try {
    await pipeline(texts, createWriteStream(partial, { flags: "wx", mode: 0o600, flush: true }));
    await rename(partial, path);
    syncName(path);
  } catch (error) {
    await rm(partial).catch(() => undefined);
    if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
    usage(`cannot write ${path}: ${problemOf(error)}`);
  }
}
