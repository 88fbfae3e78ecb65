/** A `RawScan` that asks for a backup's data file (docs/design/backups.md#backups). */
import { EMPTY_KEY, keyAfter, keyFromRange, keyToBytes } from "../../base/bytes.ts";
import { within } from "../../base/range.ts";
import {
  DataFile,
  type DataFileRequest,
  KeyError,
  KvPair,
  type RawScanRequest,
  RawScanResponse,
} from "../../protocol/gen/kvrpcpb.ts";
import type { TikvReply } from "../../protocol/services.ts";
import { sharesFamilies, wireKey } from "../../raw/keys.ts";
import { columnFamily } from "../../raw/request.ts";
import { DataFileWriter } from "../../storage/backup-file/writer.ts";
import { stackEntries, stackView } from "../../storage/lsm/reading/view.ts";
import { LOOKUP_WORK } from "../../storage/read-budget.ts";
import type { ReadView } from "../../storage/table/cache.ts";
import { passingThrough, prefixOf, rangeProblem, roomIn, withEntries } from "../backup/growth.ts";
import { RawEntries } from "../backup/raw-entries.ts";
import { isFileDue } from "./file-limits.ts";
import type { ReadTask, TaskStep } from "./task.ts";
import type { ReadsTurn } from "./turn.ts";
import { isTransactional } from "../../raw/ownership.ts";

/** Runs one slice. */
export function runRawDataFile(
  turn: ReadsTurn,
  tables: ReadView,
  task: ReadTask,
  request: RawScanRequest,
  file: DataFileRequest,
): TaskStep {
  const { at, snapshot } = task;
  const { mode, nowSeconds } = snapshot;
  const { startKey: start, endKey: end } = request;
  const asked = { start: wireKey(mode, start), end: wireKey(mode, end) };
  const cf = columnFamily(request.cf);
  if (cf === undefined || request.reverse || file.baseVersion !== 0n)
    return refused("a data file of raw keys needs a forward scan of a column family, and no base");
  const rest = at.rest ?? within({ start, end }, snapshot.bounds);
  const problem = rangeProblem(asked, file);
  if (problem !== undefined) return refused(problem);
  const prefixBytes = prefixOf(asked.start, file).length;
  const writer = new DataFileWriter(true, at.seen === 0 ? 0 : Infinity, at.count);
  const maxBytes = roomIn(file, at);
  const { reads } = tables;
  const isDue = isFileDue(turn, task, task.fileWork ?? 0);
  const records = stackView(snapshot.stack, tables);
  const entries = new RawEntries({
    writer,
    reads,
    mode,
    nowSeconds,
    isTransactional: sharesFamilies(mode)
      ? (key, value) => isTransactional(records, cf, key, value)
      : undefined,
    prefixBytes,
    maxBytes,
    // The last slice takes one entry, so that it does not end at a pending block.
    maxWork: isDue ? 1 : turn.work.config.sliceWork,
  });
  const bounds = { lower: rest.start, upper: rest.end };
  const cursor = stackEntries(snapshot.stack, passingThrough(tables), cf, bounds);
  const hasMore = (): boolean => cursor.valid && (rest.end === EMPTY_KEY || cursor.key < rest.end);
  for (cursor.seek(rest.start); hasMore() && entries.hasRoom;) cursor.drain(entries, rest.end);
  if (entries.hasMalformedKey) return refused("a stored key is not of API version 2");
  const keepsProgress = reads.hasMissed && entries.work > 0;
  const last = keepsProgress ? keyFromRange(entries.key, 0, entries.keyLength) : undefined;
  const next =
    entries.undecided ?? (last !== undefined ? keyAfter(last) : hasMore() ? cursor.key : undefined);
  const fileWork = (task.fileWork ?? 0) + entries.work;
  const isCut = next !== undefined && (entries.isFull || isDue) && !keepsProgress;
  const limit = isCut ? keyToBytes(wireKey(mode, next)).subarray(prefixBytes) : file.limit;
  const earlier =
    task.fragments?.fragment.method === "RawScan"
      ? task.fragments.fragment.response.file
      : undefined;
  const grown = withEntries(earlier ?? DataFile.make(), at, writer, limit);
  const reply = replyWith({ file: grown.file });
  const work = entries.work + LOOKUP_WORK;
  if (next === undefined || isCut) return { type: "done", work, reply };
  const position = { ...at, ...grown.growth, rest: { ...rest, start: next } };
  const fragments = { fragment: reply, earlier: undefined };
  const bytes = task.bytes + grown.bytes;
  return {
    type: "suspended",
    work,
    task: { ...task, at: position, fragments, bytes, fileWork },
    keepsProgress,
  };
}

const replyWith = (fields: Partial<RawScanResponse>): TikvReply => ({
  method: "RawScan",
  response: RawScanResponse.make(fields),
});

const refused = (abort: string): TaskStep => ({
  type: "done",
  work: LOOKUP_WORK,
  reply: replyWith({ kvs: [KvPair.make({ error: KeyError.make({ abort }) })] }),
});
