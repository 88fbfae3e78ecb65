/** `ctl export`. See docs/operate/export.md. */
import { existsSync } from "node:fs";
import type { Timestamp } from "../../../engine/base/timestamp.ts";
import { plural } from "../../../runtime/text.ts";
import { formatKey, subspaceHint } from "../../common/keys.ts";
import { type RangeFlags, readRange, usage } from "../live/input.ts";
import { note, print } from "../live/output.ts";
import { checkEmbedded } from "../live/session.ts";
import { type DataSet, type DataSetFlags, withDataSet } from "./data-set.ts";
import { type Lines, writeLines } from "./output.ts";
import { STANDARD_STREAM } from "./reader.ts";
import { formatRecord } from "./record.ts";
import type { Key } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import type { Pair } from "../../../client/core/bytes.ts";
import { printable } from "../../../runtime/printable.ts";
import { CommandError, EXIT } from "../../common/failure.ts";

export interface ExportFlags extends DataSetFlags, RangeFlags {
  readonly at?: Timestamp;
  readonly transactional?: true;
  readonly skipDamaged?: true;
}

const OTHER_FORMATS = /\.(csv|tsv|xlsx?|parquet|sql|gz|zip)$/i;

export async function exportKeys(path: string, flags: ExportFlags): Promise<void> {
  const range = readRange(flags);
  checkOutput(path, flags);
  let keys = 0;
  const write: Write = async (pages, { count, hasLoss }) => {
    keys = await writeLines(path, {
      noun: "key",
      pages,
      lineOf: formatRecord,
      count,
      lastLine: (digest) => digest.lastLine(hasLoss?.() === true ? undefined : range),
    });
  };
  const { readTs, lost } = await (flags.skipDamaged ? readDamaged : readAll)(flags, range, write);
  const when = readTs === undefined ? "" : ` at ${readTs}`;
  const summary = `exported ${plural(keys, "key")}${when}${keys === 0 ? subspaceHint(flags) : ""}`;
  const losses = (lost ?? []).map(
    ({ start, end }) =>
      `keys may be lost from ${start || "the start"} to ${end === "" ? "the end" : `before ${end}`}`,
  );
  if (losses.length > 0) process.exitCode = EXIT.negative;
  if (path !== STANDARD_STREAM)
    return print(flags, { keys, readTs, ...(lost && { lost }) }, () => [summary, ...losses]);
  note(flags, summary);
  for (const line of losses) warn(line);
}

export function checkOutput(path: string, flags: ExportFlags): void {
  if (path === "") usage("the file name is empty");
  if (OTHER_FORMATS.test(path))
    usage(`an export writes JSON Lines, which ${path} does not suggest: end the name with .jsonl`);
  if (path !== STANDARD_STREAM && existsSync(path)) usage(`${path} exists already`);
  checkEmbedded(flags);
}

/** The time of the snapshot. */
export async function timestampOf(data: DataSet, flags: ExportFlags): Promise<Timestamp> {
  const now = await data.now();
  const { at = now } = flags;
  return at > now ? usage(`timestamp ${at} is ahead of the cluster's, ${now}`) : at;
}

type Pages = AsyncIterable<readonly Pair[]>;
/** `hasLoss` is called after the last page. */
type Write = (
  pages: Pages,
  about: Pick<Lines<Pair>, "count"> & { readonly hasLoss?: () => boolean },
) => Promise<void>;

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
    const at = await timestampOf(data, flags);
    const { count } = data;
    await data.keep(at, () =>
      write(data.scan(at), { count: count && ((signal) => count(at, signal)) }),
    );
    return flags.raw ? {} : { readTs: at };
  });

async function readDamaged(flags: ExportFlags, range: KeyRange, write: Write): Promise<Outcome> {
  const { dataDir } = flags;
  if (dataDir === undefined) usage("--skip-damaged needs --data-dir");
  const { salvageDatabase } = await import("../../../embedded/salvage.ts");
  let ranges: readonly KeyRange[] = [];
  const pairs = salvageDatabase(dataDir, range, { warn, lost: (all) => (ranges = all) });
  async function* pages(): Pages {
    for await (const pair of pairs) yield [pair];
  }
  await write(pages(), { hasLoss: () => ranges.length > 0 });
  const shown = (key: Key): string => (key === "" ? "" : formatKey(key, flags));
  return { lost: ranges.map(({ start, end }) => ({ start: shown(start), end: shown(end) })) };
}
