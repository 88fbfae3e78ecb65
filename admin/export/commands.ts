/** `ctl export` and `ctl import`. See docs/operate/export.md. */
import { createReadStream, createWriteStream, existsSync, statSync } from "node:fs";
import { rename, rm } from "node:fs/promises";
import { pipeline } from "node:stream/promises";
import { EVERYWHERE } from "../../engine/base/range.ts";
import { physicalOf, type Timestamp } from "../../engine/base/timestamp.ts";
import { ClientError } from "../../engine/client/errors.ts";
import { plural } from "../../runtime/text.ts";
import { problemOf } from "../../runtime/problem.ts";
import { CommandError } from "../cli/failure.ts";
import { subspaceHint } from "../cli/keys.ts";
import { type RangeFlags, readRange, usage } from "../ctl/live/input.ts";
import { note, print } from "../ctl/live/output.ts";
import { checkEmbedded, type DataSetFlags, withDataSet } from "./data-set.ts";
import { readBatches } from "./reader.ts";
import { formatRecord } from "./record.ts";

export interface ExportFlags extends DataSetFlags, RangeFlags {
  readonly at?: Timestamp;
}

export interface ImportFlags extends DataSetFlags {
  readonly overwrite?: true;
}

const STANDARD_STREAM = "-";
const WRITE_CHARACTERS = 64 << 10;

export async function exportKeys(path: string, flags: ExportFlags): Promise<void> {
  const range = readRange(flags);
  const isFile = path !== STANDARD_STREAM;
  if (path === "") usage("the file name is empty");
  if (isFile && existsSync(path)) usage(`${path} exists already`);
  checkEmbedded(flags);
  let keys = 0;
  const readTs = await withDataSet(flags, range, async (data) => {
    const now = await data.now();
    const at = flags.at ?? now;
    if (at > now) usage(`timestamp ${at} is ahead of the cluster's, ${now}`);
    async function* texts(): AsyncGenerator<string> {
      let text = "";
      for await (const pair of data.scan(at)) {
        keys += 1;
        text += `${formatRecord(pair)}\n`;
        if (text.length < WRITE_CHARACTERS) continue;
        yield text;
        text = "";
      }
      yield text;
    }
    await data.keep(at, () =>
      isFile ? writeNewFile(path, texts()) : pipeline(texts(), process.stdout, { end: false }),
    );
    return flags.raw ? undefined : at;
  });
  const when = readTs === undefined ? "" : ` at ${readTs}`;
  const summary = `exported ${plural(keys, "key")}${when}${keys === 0 ? subspaceHint(flags) : ""}`;
  if (isFile) print(flags, { keys, readTs }, () => [summary]);
  else note(flags, summary);
}

/** The file gets its name only when it is complete: no line marks the end of an export. */
async function writeNewFile(path: string, texts: AsyncIterable<string>): Promise<void> {
  const partial = `${path}.${process.pid}.partial`;
  try {
    await pipeline(texts, createWriteStream(partial, { flags: "wx", mode: 0o600, flush: true }));
    await rename(partial, path);
  } catch (error) {
    await rm(partial).catch(() => undefined);
    if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
    usage(`cannot write ${path}: ${problemOf(error)}`);
  }
}

export async function importKeys(path: string, flags: ImportFlags): Promise<void> {
  const counts = { keys: 0, present: 0, expired: 0 };
  let progress = "nothing was imported";
  try {
    if (!isPipe(path)) await checkLines(path);
    await withDataSet(flags, EVERYWHERE, async (data) => {
      const nowMs = physicalOf(await data.now());
      for await (const batch of readBatches(chunksOf(path))) {
        const live = batch.filter(({ expiresAtMs }) => expiresAtMs === 0 || expiresAtMs > nowMs);
        const [first, last] = [batch[0]!.line, batch.at(-1)!.line];
        const lines = first === last ? `line ${first}` : `lines ${first} to ${last}`;
        progress = `the import stopped in ${lines}`;
        const written = await data.write(live, flags.overwrite === true);
        counts.keys += written;
        counts.present += live.length - written;
        counts.expired += batch.length - live.length;
        progress = `the import stopped after line ${last}`;
      }
    });
  } catch (error) {
    if (error instanceof CommandError || error instanceof ClientError)
      error.message += `; ${progress}`;
    throw error;
  }
  const parts = [`imported ${plural(counts.keys, "key")}`];
  if (counts.present > 0) parts.push(`${plural(counts.present, "key")} already present`);
  if (counts.expired > 0) parts.push(`${plural(counts.expired, "key")} had expired`);
  print(flags, counts, () => [parts.join("; ")]);
}

/** A pipe or a terminal can be read only once. */
function isPipe(path: string): boolean {
  if (path === STANDARD_STREAM) return true;
  const status = existsSync(path) ? statSync(path) : undefined;
  return status !== undefined && !status.isFile() && !status.isDirectory();
}

async function checkLines(path: string): Promise<void> {
  const batches = readBatches(chunksOf(path));
  while ((await batches.next()).done !== true);
}

async function* chunksOf(path: string): AsyncGenerator<Buffer> {
  try {
    yield* path === STANDARD_STREAM ? process.stdin : createReadStream(path);
  } catch (error) {
    usage(`cannot read ${path}: ${problemOf(error)}`);
  }
}
