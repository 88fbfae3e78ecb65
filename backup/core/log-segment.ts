/**
 * The log of a backup (docs/design/formats.md): numbered segments in the folder `log`, each with
 * all commits of one interval of time. A segment is a data file. Its keys are a commit timestamp
 * followed by the user's key, and its last entry is its description in JSON. The first changes of a
 * segment with a large commit lie in other data files, its parts.
 */
import { readU64, writeU64 } from "../../engine/base/big-endian.ts";
import { EMPTY_KEY, type Key, keyFromBytes, keyToBytes } from "../../engine/base/bytes.ts";
import { EVERYWHERE, type KeyRange } from "../../engine/base/range.ts";
import { Timestamp } from "../../engine/base/timestamp.ts";
import { readBackup, type Stored } from "./chain.ts";
import { DataFileReader, DataFileWriter, type FileInfo, MAX_FILE_BYTES } from "./data-file.ts";
import type { Entries, Entry } from "./entries.ts";
import { Fields, fileOf, gapsOf, hexRange, parseJson, utf8 } from "./manifest.ts";
import { damaged, type Digest, type Directory, refuse } from "./ports.ts";

export const LOG_FOLDER = "log";
/** Release 0.3.0 reads only the first, and would miss parts and expiry times. */
const [VERSION, VERSION_WITH_PARTS, VERSION_WITH_EXPIRY] = [1, 2, 3];
const SEGMENT = /^\d{10}\.log$/;
const LISTED_FILE = /^\d{1,20}-\d{6,12}\.data$/;
const TIMESTAMP_BYTES = 8;
const DESCRIPTION_KEY = "\xff".repeat(TIMESTAMP_BYTES) as Key;

/** Keys that have changed in a way that the change feed does not carry. */
export interface Gap extends KeyRange {
  /** `expired`: GC had passed the end of the log. `history`: the cluster does not continue it. */
  readonly cause: "ingestion" | "range_deletion" | "expired" | "history";
  /** The range is inexact from after this time up to the end of each segment that lists the gap. */
  readonly after: Timestamp;
  /** All keys of the range at the end of the segment, if they were read for it. */
  readonly files: readonly FileInfo[];
}

export interface Segment {
  /** Segments are numbered from 1. */
  readonly number: number;
  /** Exclusive: the end of the previous segment, or the timestamp of the snapshot. */
  readonly from: Timestamp;
  readonly to: Timestamp;
  /** Disjoint, in key order. */
  readonly gaps: readonly Gap[];
  /** The changes before its own, in order. */
  readonly parts: readonly FileInfo[];
  /** No segment between this number and its own lists files. 0 if no earlier one does. */
  readonly lastWithFiles: number;
  /** The id of a mark that the cluster has recorded at `to` (`log-mark.ts`). */
  readonly mark?: bigint | undefined;
}

export interface ReadSegment extends Segment {
  readonly bytes: number;
  /** In commit order. Their keys begin with a timestamp: see `timestampKey`. */
  readonly changes: readonly Entry[];
}

export const logOf = ({ directory }: Stored): Directory => directory.folder(LOG_FOLDER);

export const segmentName = (number: number): string => `${String(number).padStart(10, "0")}.log`;

export function timestampKey(timestamp: bigint): Key {
  const bytes = new Uint8Array(TIMESTAMP_BYTES);
  writeU64(timestamp, bytes, 0);
  return keyFromBytes(bytes);
}

/** The keys of the changes above `from` up to `to`. */
export const keysOfTimes = (from: bigint, to: bigint): KeyRange => ({
  start: timestampKey(from + 1n),
  end: timestampKey(to + 1n),
});

export const timestampKeyOf = ({ key }: Entry): Key => key.slice(0, TIMESTAMP_BYTES) as Key;

export const userKeyOf = ({ key }: Entry): Key => key.slice(TIMESTAMP_BYTES) as Key;

/** `changes` has got its entries in ascending order. Returns the size of the file. */
export async function writeSegment(
  backup: Stored,
  segment: Segment,
  changes: DataFileWriter,
  digest: Digest,
): Promise<number> {
  const { number, from, to, gaps, parts, lastWithFiles } = segment;
  const hasExpiry = changes.hasExpiring || filesOf(segment).some(({ expiring }) => expiring > 0);
  const description = {
    version: hasExpiry ? VERSION_WITH_EXPIRY : parts.length > 0 ? VERSION_WITH_PARTS : VERSION,
    from: String(from),
    to: String(to),
    gaps: gaps.map((gap) => ({
      ...hexRange(gap),
      // Releases up to 0.6.0 would take another cause for damage.
      ...(gap.cause === "history" ? { cause: "expired", history: true } : { cause: gap.cause }),
      after: String(gap.after),
      files: gap.files.map(describeFile),
    })),
    parts: parts.length > 0 || hasExpiry ? parts.map(describeFile) : undefined,
    lastWithFiles: lastWithFiles === number - 1 ? undefined : lastWithFiles,
    mark: segment.mark?.toString(),
  };
  changes.add({ key: DESCRIPTION_KEY, value: utf8(JSON.stringify(description)), expiresAt: 0 });
  const { info, bytes } = changes.finish(segmentName(number), backup.id, EVERYWHERE, digest);
  if (bytes.length > MAX_FILE_BYTES) refuse(`the segment at ${to} lists too many files`);
  await logOf(backup).write(info.name, bytes);
  return bytes.length;
}

/** The highest number of a segment; 0 without a log. */
export async function lastSegmentNumber(backup: Stored): Promise<number> {
  const names = (await logOf(backup).list()).filter((name) => SEGMENT.test(name));
  return names.reduce((last, name) => Math.max(last, Number.parseInt(name, 10)), 0);
}

/** Without its changes. For an empty log it has number 0, and ends at the snapshot. */
export async function lastSegment(backup: Stored, digest: Digest): Promise<Segment> {
  const [number, at] = [await lastSegmentNumber(backup), backup.timestamp];
  const empty = { from: at, to: at, gaps: [], parts: [], lastWithFiles: 0, mark: backup.mark };
  const { from, to, gaps, parts, lastWithFiles, mark } =
    number === 0 ? empty : await readSegment(backup, number, digest);
  return { number, from, to, gaps, parts, lastWithFiles, mark };
}

export async function readSegment(
  backup: Stored,
  number: number,
  digest: Digest,
): Promise<ReadSegment> {
  const [log, name] = [logOf(backup), segmentName(number)];
  const fail = (problem: string): never => damaged(log, name, problem);
  const bytes = (await log.read(name, MAX_FILE_BYTES)) ?? fail("is missing");
  const reader = new DataFileReader(log, name, bytes, digest);
  if (reader.id !== backup.id) fail("belongs to another backup");
  const changes = [...reader.chunks(EVERYWHERE)].flat();
  const last = changes.pop();
  if (last?.key !== DESCRIPTION_KEY || last.value === undefined) return fail("has no description");
  const fields = new Fields(parseJson(last.value), fail);
  const version = fields.number("version");
  if (version < VERSION || version > VERSION_WITH_EXPIRY) {
    refuse(`${log.path} has log format ${version}; this release reads formats 1 to 3`);
  }
  const [from, to] = [Timestamp(fields.u64("from")), Timestamp(fields.u64("to"))];
  const isInside = (change: Entry | undefined): boolean =>
    change === undefined || (commitTsOf(change) > from && commitTsOf(change) <= to);
  const isAscending = changes.every(({ key }, i) => i === 0 || changes[i - 1]!.key < key);
  if (!isAscending || !isInside(changes[0]) || !isInside(changes.at(-1))) fail("is out of order");
  const gaps = fields.list("gaps").map(gapOf);
  const isCovered = (gap: Gap): boolean =>
    gap.files.length === 0 || gapsOf(gap, gap.files)?.length === 0;
  if (gapsOf(backup, gaps) === undefined || !gaps.every(isCovered)) fail("has invalid key ranges");
  const parts = version === VERSION ? [] : fields.list("parts").map(listedFileOf);
  const [rest, ...holes] = gapsOf(keysOfTimes(from, to), parts) ?? [];
  const followsParts = rest !== undefined && holes.length === 0 && changes[0]?.key === rest.start;
  if (parts.length > 0 && !followsParts) fail("has invalid parts");
  const lastWithFiles = fields.has("lastWithFiles")
    ? fields.number("lastWithFiles", number - 1)
    : number - 1;
  const mark = fields.has("mark") ? fields.u64("mark") : undefined;
  return { number, from, to, gaps, parts, lastWithFiles, mark, changes, bytes: bytes.length };
}

/** The changes of a segment and of its parts whose keys lie below `end`. */
export async function* changesOf(
  backup: Stored,
  { parts, changes }: ReadSegment,
  end: Key,
  digest: Digest,
): Entries {
  if (parts.length > 0)
    yield* readBackup(partsOf(backup, parts), { start: EMPTY_KEY, end }, digest);
  const own = changes.filter(({ key }) => key < end);
  if (own.length > 0) yield own;
}

/** The data files that a segment lists. */
export const filesOf = ({ parts, gaps }: Segment): FileInfo[] =>
  parts.concat(gaps.flatMap(({ files }) => files));

/** Segments 1 to `last`, each of which must begin where the one before it ends. */
export async function* readLog(
  backup: Stored,
  last: number,
  readAhead: number,
  digest: Digest,
): AsyncGenerator<ReadSegment, void, undefined> {
  const reading: Promise<ReadSegment>[] = [];
  for (let number = 1, end = backup.timestamp; number <= last; number++) {
    while (reading.length < readAhead && number + reading.length <= last) {
      reading.push(readSegment(backup, number + reading.length, digest));
      // The consumer may stop before it awaits this one.
      reading.at(-1)!.catch(() => undefined);
    }
    const segment = await reading.shift()!;
    if (segment.from !== end) {
      damaged(logOf(backup), segmentName(number), `begins at ${segment.from}, not at ${end}`);
    }
    end = segment.to;
    yield segment;
  }
}

/** The files of a gap, as a full backup of its range. */
export const captureOf = (backup: Stored, { start, end, files }: Gap): Stored => ({
  ...backup,
  directory: logOf(backup),
  base: undefined,
  start,
  end,
  files,
});

/** The parts of a segment, as an incremental backup. */
export const partsOf = (backup: Stored, files: readonly FileInfo[]): Stored => ({
  ...backup,
  ...EVERYWHERE,
  directory: logOf(backup),
  base: { path: "", sha256: "" },
  files,
});

export const commitTsOf = (change: Entry): Timestamp =>
  readU64(keyToBytes(timestampKeyOf(change).padEnd(TIMESTAMP_BYTES, "\0") as Key), 0) as Timestamp;

const describeFile = (file: FileInfo): object => ({ ...file, ...hexRange(file) });

const listedFileOf = (fields: Fields): FileInfo => fileOf(fields, LISTED_FILE);

const gapOf = (fields: Fields): Gap => ({
  start: fields.key("start"),
  end: fields.key("end"),
  cause: fields.has("history")
    ? "history"
    : (fields.text("cause", /^(ingestion|range_deletion|expired)$/) as Gap["cause"]),
  after: Timestamp(fields.u64("after")),
  files: fields.list("files").map(listedFileOf),
});
