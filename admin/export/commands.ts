/** `ctl export`. See docs/operate/export.md. */
import { createWriteStream, existsSync } from "node:fs";
import { rename, rm } from "node:fs/promises";
import { pipeline } from "node:stream/promises";
import type { Timestamp } from "../../engine/base/timestamp.ts";
import { plural } from "../../runtime/text.ts";
import { outputProblem } from "../../runtime/cli/command-line.ts";
import { syncName } from "../../runtime/durable.ts";
import { problemOf } from "../../runtime/problem.ts";
import { counted, reportProgress } from "../backup/progress.ts";
import { formatKey, subspaceHint } from "../cli/keys.ts";
import { type RangeFlags, readRange, usage } from "../ctl/live/input.ts";
import { note, print } from "../ctl/live/output.ts";
import { checkEmbedded } from "../ctl/live/session.ts";
import { type DataSetFlags, withDataSet } from "./data-set.ts";
import { STANDARD_STREAM } from "./reader.ts";
import { formatRecord } from "./record.ts";
import type { Key } from "../../engine/base/bytes.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import type { Pair } from "../../engine/client/bytes.ts";
import { printable } from "../../runtime/printable.ts";
import { CommandError, EXIT } from "../cli/failure.ts";

export interface ExportFlags extends DataSetFlags, RangeFlags {
  readonly at?: Timestamp;
  readonly transactional?: true;
  readonly skipDamaged?: true;
}

const WRITE_CHARACTERS = 64 << 10;

export async function exportKeys(path: string, flags: ExportFlags): Promise<void> {
  const range = readRange(flags);
  const isFile = path !== STANDARD_STREAM;
  if (path === "") usage("the file name is empty");
  if (isFile && existsSync(path)) usage(`${path} exists already`);
  checkEmbedded(flags);
  let keys = 0;
  async function* texts(pages: Pages): AsyncGenerator<string> {
    let text = "";
    for await (const page of pages) {
      for (const pair of page) {
        keys += 1;
        text += `${formatRecord(pair)}\n`;
        if (text.length < WRITE_CHARACTERS) continue;
        yield text;
        text = "";
      }
    }
    yield text;
  }
  const write: Write = (pages) => {
    const stop = reportProgress(() => `exporting: ${counted(keys, undefined, "key")}`);
    return (isFile ? writeNewFile(path, texts(pages)) : writeOutput(texts(pages))).finally(stop);
  };
  const { readTs, lost } = await (flags.skipDamaged ? readDamaged : readAll)(flags, range, write);
  const when = readTs === undefined ? "" : ` at ${readTs}`;
  const summary = `exported ${plural(keys, "key")}${when}${keys === 0 ? subspaceHint(flags) : ""}`;
  const losses = (lost ?? []).map(
    ({ start, end }) =>
      `keys may be lost from ${start || "the start"} to ${end === "" ? "the end" : `before ${end}`}`,
  );
  if (losses.length > 0) process.exitCode = EXIT.negative;
  if (isFile)
    return print(flags, { keys, readTs, ...(lost && { lost }) }, () => [summary, ...losses]);
  note(flags, summary);
  for (const line of losses) warn(line);
}

type Pages = AsyncIterable<readonly Pair[]>;
type Write = (pages: Pages) => Promise<void>;

interface Outcome {
  readonly readTs?: Timestamp;
  readonly lost?: readonly { readonly start: string; readonly end: string }[];
}

/** Reports a possible loss, also with `--json`. */
function warn(text: string): void {
  note({}, printable(text));
  process.exitCode = EXIT.negative;
}

const readAll = (flags: ExportFlags, range: KeyRange, write: Write): Promise<Outcome> =>
  withDataSet({ ...flags, readOnly: true }, range, async (data) => {
    const other = (flags.raw ?? flags.transactional) ? undefined : await data.otherKeys?.();
    if (other !== undefined) {
      const text = `an export holds one kind of keys, but there are also ${other}: choose with --transactional or --raw, or take a backup, which holds all`;
      throw new CommandError(EXIT.refused, text);
    }
    const now = await data.now();
    const at = flags.at ?? now;
    if (at > now) usage(`timestamp ${at} is ahead of the cluster's, ${now}`);
    await data.keep(at, () => write(data.scan(at)));
    return flags.raw ? {} : { readTs: at };
  });

async function readDamaged(flags: ExportFlags, range: KeyRange, write: Write): Promise<Outcome> {
  const { dataDir } = flags;
  if (dataDir === undefined) usage("--skip-damaged needs --data-dir");
  const { salvageDatabase } = await import("../../runtime/embedded/salvage.ts");
  let ranges: readonly KeyRange[] = [];
  const pairs = salvageDatabase(dataDir, range, { warn, lost: (all) => (ranges = all) });
  async function* pages(): Pages {
    for await (const pair of pairs) yield [pair];
  }
  await write(pages());
  const shown = (key: Key): string => (key === "" ? "" : formatKey(key, flags));
  return { lost: ranges.map(({ start, end }) => ({ start: shown(start), end: shown(end) })) };
}

/** Other commands end at once if their output fails. This one must release its GC barrier. */
async function writeOutput(texts: AsyncIterable<string>): Promise<void> {
  process.stdout.removeAllListeners("error").on("error", () => undefined);
  for await (const text of texts) {
    const error = await new Promise((resolve) => process.stdout.write(text, resolve));
    if (error) usage(`cannot write standard output: ${outputProblem(error)}`);
  }
}

/** The file gets its name only when it is complete: no line marks the end of an export. */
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
