/**
 * A `KvScan` that asks for a backup's data file (docs/design/backups.md#backups). It has passed the
 * checks of every snapshot read, and takes its turns in the read pool.
 */
import { EMPTY_KEY, inRange, type Key, keyAfter, keyToBytes } from "../../base/bytes.ts";
import { type KeyRange, within } from "../../base/range.ts";
import { MAX_TIMESTAMP, maxTimestamp, Timestamp } from "../../base/timestamp.ts";
import { refuseCall } from "../../mvcc/calls.ts";
import { afterVersions, decodeKey, encodeKey, keyOfVersion, rangeOf } from "../../mvcc/keys.ts";
import { MvccReader } from "../../mvcc/read/reader.ts";
import { snapshotOf } from "../../mvcc/read/snapshot.ts";
import { keyErrorOf } from "../../mvcc/refusal.ts";
import {
  DataFile,
  type DataFileRequest,
  KvPair,
  type ScanRequest,
  ScanResponse,
} from "../../protocol/gen/kvrpcpb.ts";
import type { TikvReply } from "../../protocol/services.ts";
import { hasMark } from "../../region/backup-marks.ts";
import { collectedAtMost, hasAllChanges } from "../../region/collected.ts";
import { stackEntries, stackView } from "../../storage/lsm/reading/view.ts";
import { LOOKUP_WORK } from "../../storage/read-budget.ts";
import type { ReadView } from "../../storage/table/cache.ts";
import { changedSources, sourcesUpTo } from "../backup/changed-sources.ts";
import { FileEntries } from "../backup/entries.ts";
import { passingThrough, prefixOf, rangeProblem, roomIn, withEntries } from "../backup/growth.ts";
import { checkLocks, type EntriesEnd, readEntries } from "../backup/slices.ts";
import { isFileDue } from "./file-limits.ts";
import { runRawDataFile } from "./raw-data-file.ts";
import type { ReadTask, TaskStep } from "./task.ts";
import type { ReadsTurn } from "./turn.ts";

/** The values of `Position.index`. */
const [ENTRIES, LOCKS] = [0, 1];

interface FileRead {
  readonly task: ReadTask;
  readonly tables: ReadView;
  readonly reader: MvccReader;
  readonly request: ScanRequest;
  readonly file: DataFileRequest;
  /** Encoded, and within the region. */
  readonly range: KeyRange;
  /** What the earlier slices have made. */
  readonly made: DataFile;
}

/** Runs one slice. Undefined if `task` is another kind of read. */
export function runDataFile(
  turn: ReadsTurn,
  tables: ReadView,
  task: ReadTask,
): TaskStep | undefined {
  const { call, snapshot, fragments } = task;
  if (call.method !== "KvScan" && call.method !== "RawScan") return undefined;
  const { file } = call.request;
  if (file === undefined) return undefined;
  const { sliceWork } = turn.work.config;
  if (call.method === "RawScan") return runRawDataFile(turn, tables, task, call.request, file);
  const { request } = call;
  const range = within(rangeOf(request), snapshot.bounds);
  const made =
    fragments?.fragment.method === "KvScan" ? fragments.fragment.response.file : undefined;
  if (made === undefined) {
    const detail = problemOf(request, file);
    if (detail !== undefined)
      return done(refuseCall("KvScan", { type: "invalid_request", detail }));
    if (file.baseVersion !== 0n && !knowsChanges(turn, task, range, file))
      return done(replyWith(DataFile.make({ hasUnknownChanges: true })));
  }
  const reader = new MvccReader(stackView(snapshot.stack, tables));
  const empty = DataFile.make({ limit: file.limit });
  const read = { task, tables, reader, request, file, range, made: made ?? empty };
  const step =
    task.at.index === ENTRIES ? entriesSlice(turn, read, sliceWork) : locksSlice(read, sliceWork);
  const { damage } = reader;
  // A pending block reads as absent. Real damage ends the slice, and the next one meets it again.
  if (damage === undefined || tables.reads.hasMissed) return step;
  return done(refuseCall("KvScan", { type: "damaged", damage }), step.work);
}

const knowsChanges = (
  turn: ReadsTurn,
  { region }: ReadTask,
  range: KeyRange,
  { baseMark, baseVersion }: DataFileRequest,
): boolean =>
  hasMark(region, baseMark, baseVersion) && hasAllChanges(turn, region, range, baseVersion);

function problemOf(request: ScanRequest, file: DataFileRequest): string | undefined {
  const { startKey, endKey, version } = request;
  if (request.reverse) return "a data file needs a forward scan";
  if (version === MAX_TIMESTAMP || file.baseVersion > version)
    return "a data file needs a timestamp that is not below its base's";
  return rangeProblem({ start: startKey, end: endKey }, file);
}

function entriesSlice(turn: ReadsTurn, read: FileRead, maxWork: number): TaskStep {
  const { task, tables, reader, request, file, range, made } = read;
  const { stack } = task.snapshot;
  const rest = task.at.rest ?? range;
  const bounds = { lower: rest.start, upper: rest.end };
  const [readTs, baseTs] = [Timestamp(request.version), Timestamp(file.baseVersion)];
  const collectedTs = Timestamp(collectedAtMost(turn) ?? readTs);
  const safeTs = maxTimestamp(baseTs, collectedTs < readTs ? collectedTs : readTs);
  const prefixBytes = prefixOf(request.startKey, file).length;
  const maxBytes = roomIn(file, task.at);
  const passing = passingThrough(tables);
  const older = baseTs === 0n ? undefined : sourcesUpTo(stack, rest, safeTs);
  const entries = new FileEntries({
    reader,
    reads: tables.reads,
    values: baseTs === 0n ? stackEntries(stack, passing, "default", bounds) : undefined,
    history: older && stackEntries(older, tables, "write", bounds),
    readTs,
    baseTs,
    safeTs,
    prefixBytes,
    maxBytes,
    maxWork,
    triesCompression: task.at.seen === 0,
    expectedBytes: baseTs === 0n ? task.at.count : 0,
  });
  const sources = baseTs === 0n ? stack : changedSources(stack, rest, baseTs, readTs);
  const reached = readEntries(stackEntries(sources, passing, "write", bounds), rest, entries);
  const keepsProgress = tables.reads.hasMissed && entries.writer.bytes > 0;
  const valid: EntriesEnd = keepsProgress
    ? { type: "suspended", from: afterVersions(encodeKey(entries.lastKey)) }
    : reached;
  const fileWork = (task.fileWork ?? 0) + entries.work;
  const isCut = valid.type === "suspended" && isFileDue(turn, task, fileWork);
  const cut = !isCut
    ? undefined
    : keepsProgress
      ? keyAfter(entries.lastKey)
      : decodeKey(keyOfVersion(valid.from));
  const end: EntriesEnd =
    cut !== undefined && divides(range, cut) ? { type: "full", next: cut } : valid;
  const limit = end.type === "full" ? keyToBytes(end.next).subarray(prefixBytes) : made.limit;
  const grown = withEntries(made, task.at, entries.writer, limit);
  const covered = end.type === "full" ? { ...range, end: encodeKey(end.next) } : range;
  const next =
    end.type === "suspended"
      ? { index: ENTRIES, rest: { ...rest, start: end.from } }
      : { index: LOCKS, rest: covered };
  const at = { ...task.at, ...next, ...grown.growth };
  const fragments = { fragment: replyWith(grown.file), earlier: undefined };
  const suspended = { ...task, at, fragments, fileWork, bytes: task.bytes + grown.bytes };
  return { type: "suspended", work: entries.work + LOOKUP_WORK, task: suspended, keepsProgress };
}

/** Whether the encoded range has room for keys before the user key `cut`, and from it on. */
function divides({ start, end }: KeyRange, cut: Key): boolean {
  const encoded = encodeKey(cut);
  return cut !== EMPTY_KEY && encoded > start && inRange(encoded, start, end);
}

function locksSlice({ task, tables, reader, request, made }: FileRead, maxWork: number): TaskStep {
  const rest = task.at.rest!;
  const bounds = { lower: rest.start, upper: rest.end };
  const locks = stackEntries(task.snapshot.stack, tables, "lock", bounds);
  const snapshot = snapshotOf(request.context, request.version);
  const { conflicts, from, work } = checkLocks(locks, rest, reader, snapshot, maxWork);
  if (conflicts.length > 0) {
    const pairs = conflicts.map((conflict) => KvPair.make({ error: keyErrorOf(conflict) }));
    return done({ method: "KvScan", response: ScanResponse.make({ pairs }) }, work);
  }
  if (from === undefined) return done(replyWith(made), work);
  const at = { ...task.at, rest: { ...rest, start: from } };
  return { type: "suspended", work, task: { ...task, at } };
}

const replyWith = (file: DataFile): TikvReply => ({
  method: "KvScan",
  response: ScanResponse.make({ file }),
});

const done = (reply: TikvReply, work: number = 0): TaskStep => ({
  type: "done",
  work: work + LOOKUP_WORK,
  reply,
});
