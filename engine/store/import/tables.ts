/**
 * The leader's side of an ingestion of tables (docs/design/regions.md#ingestion):
 *
 *   admitting   an empty batch passes the checks of a write
 *   building    a job turns the staging file into tables
 *   sending     every replica stages them (`send.ts`); a quorum must succeed
 *   checking    the range is closed for writes, and searched for conflicts (`conflicts.ts`)
 *   proposed    the ingest entry is in the log
 *
 * After an obstacle before the last phase the upload takes the log, which reports real errors.
 */
import { keyAfter } from "../../base/bytes.ts";
import type { PeerId, RegionId, Ticket } from "../../base/ids.ts";
import type { KeyRange } from "../../base/range.ts";
import { afterVersions, decodeKey, encodeKey, keyOfVersion } from "../../mvcc/keys.ts";
import { IngestResponse } from "../../protocol/gen/import_sstpb.ts";
import { ImportRequest } from "../../protocol/gen/kvrpcpb.ts";
import { configuration, lastIndex, term } from "../../raft/query.ts";
import { quorumValue } from "../../raft/quorum.ts";
import { encodeEntry } from "../../region/command.ts";
import { containsKey, epochOf } from "../../region/descriptor.ts";
import { propose } from "../../region/drive.ts";
import { regionId, type Replica } from "../../region/replica.ts";
import type { RestoredCounts } from "../../storage/lsm/restore-rules.ts";
import { rangesMeet } from "../../storage/lsm/version.ts";
import type { TableMeta } from "../../storage/table/types.ts";
import { checkContext } from "../admission/checks.ts";
import { takeTicket } from "../context.ts";
import { DEFAULT_INGEST_BYTES } from "../defaults.ts";
import { stepDisk } from "../disk/io.ts";
import { throttlingOf } from "../flow/control.ts";
import { fullStoreInQuorum } from "../flow/disk-full.ts";
import { closeRange, openRange } from "../scheduler/ingesting.ts";
import { searchConflicts } from "./conflicts.ts";
import { discard, finish, ownTicket, setJob, submitBatch } from "./jobs.ts";
import { beginSending } from "./send.ts";
import type { Checking, IngestJob, Sending, Upload } from "./state.ts";
import type { ImportTurn } from "./turn.ts";
import { fail } from "../../region/propose.ts";

const WAIT_MS = 20;

export function takesTables(turn: ImportTurn, { uploads, context }: IngestJob): boolean {
  const { bytes, ingested, takesLog, keys, isRaw, restore } = uploads[0]!;
  const least =
    isRaw || restore !== undefined ? 0 : (turn.storeConfig.ingestBytes ?? DEFAULT_INGEST_BYTES);
  if (takesLog || ingested > 0 || bytes < least) return false;
  // API version 2 checks only the first and the last key here, and has raw keys between TiDB's.
  if (turn.regionConfig.raw.apiV2 === true && keys?.[0][0] !== keys?.[1][0]) return false;
  // Flow control rejects the first batch, and the upload is tried again.
  const { type } = throttlingOf(turn);
  const replica = turn.replicas.get(context.regionId as RegionId);
  if (replica === undefined || type === "refuse" || type === "full") return false;
  return fullStoreInQuorum(turn, replica.region) === undefined;
}

export function beginTables(turn: ImportTurn, job: IngestJob): void {
  const running = turn.imports.jobs.filter(
    (one) => one.type === "ingest" && one.tables !== undefined,
  );
  const now = turn.now.monotonicMs;
  if (running.length >= turn.storeConfig.limits.maxIngestions) {
    return setJob(turn, { ...job, retryAt: now + WAIT_MS, activeAt: now });
  }
  const { maxTs: commitVersion, keys, isRaw } = job.uploads[0]!;
  if (isRaw) return setJob(turn, { ...job, tables: { phase: "admitting" } });
  const request = ImportRequest.make({ context: job.context, commitVersion });
  submitBatch(turn, { ...job, tables: { phase: "admitting" } }, request, keys);
}

/** False while the job waits for its followers, its disk or earlier entries. */
export function canAdvanceTables(turn: ImportTurn, job: IngestJob): boolean {
  const { tables } = job;
  const replica = leaderFor(turn, job);
  if (replica === undefined) return true;
  if (tables?.phase === "checking") return replica.applied >= tables.index;
  if (tables?.phase !== "sending") return true;
  const isSending = tables.followers.some(({ status }) => status === "sending");
  return !isSending && turn.tree.staged(tables.staged) !== undefined;
}

export function advanceTables(turn: ImportTurn, job: IngestJob): void {
  const { tables } = job;
  const replica = leaderFor(turn, job);
  if (replica === undefined) return takeLog(turn, job);
  if (tables?.phase === "sending") return beginChecking(turn, job, tables, replica);
  if (tables?.phase === "checking") return check(turn, job, tables, replica);
  const { file, bytes, restore } = job.uploads[0]!;
  const ticket = takeTicket(turn);
  stepDisk(turn, { type: "build", ticket, file: file!, bytes, ...(restore && { restore }) });
  setJob(turn, { ...job, awaits: ticket, tables: { phase: "building" } });
}

export function onBuilt(
  turn: ImportTurn,
  id: Ticket,
  tables: readonly TableMeta[],
  restored: RestoredCounts | undefined,
): void {
  const found = turn.imports.jobs.find(({ awaits }) => awaits === id);
  const job = found?.type === "ingest" ? { ...found, awaits: undefined } : undefined;
  const replica = job && leaderFor(turn, job);
  if (replica && restored && tables.length === 0) return finishEmpty(turn, job, restored);
  const built = replica && restored ? withRestored(job, replica, tables, restored) : job;
  if (built === undefined || replica === undefined || tables.length === 0) {
    turn.tree.discard(tables.map(({ number }) => number));
    if (job !== undefined) takeLog(turn, job);
    return;
  }
  const staged = { region: regionId(replica), term: term(replica.raft), id, tables };
  stepDisk(turn, { type: "stage", staged });
  beginSending(turn, { ...built, activeAt: turn.now.monotonicMs }, staged, replica);
}

/** Ends a restore whose data files have no key in its range. */
function finishEmpty(turn: ImportTurn, job: IngestJob, restored: RestoredCounts): void {
  discard(turn, job.uploads);
  setJob(turn, { ...job, caller: { ...job.caller!, restored } });
  finish(turn, job.stream, { method: "Ingest", response: IngestResponse.make() });
}

/** Takes the keys of data files from their tables. Undefined unless they lie in the region. */
function withRestored(
  job: IngestJob,
  { region }: Replica,
  tables: readonly TableMeta[],
  restored: RestoredCounts,
): IngestJob | undefined {
  const { isRaw } = job.uploads[0]!;
  const first = tables.find(({ cf }) => cf === (isRaw ? "default" : "write"));
  if (first === undefined) return undefined;
  const stored = [first.smallest, tables.at(-1)!.largest] as const;
  const [low, high] = isRaw ? stored : [keyOfVersion(stored[0]), keyOfVersion(stored[1])];
  if (!containsKey(region, low) || !containsKey(region, high)) return undefined;
  const keys = isRaw ? stored : ([decodeKey(low)!, decodeKey(high)!] as const);
  const upload: Upload = { ...job.uploads[0]!, keys };
  return { ...job, uploads: [upload], caller: { ...job.caller!, restored } };
}

/** Writes that were evaluated before this moment are in the log already. */
function beginChecking(turn: ImportTurn, job: IngestJob, sending: Sending, replica: Replica): void {
  const { staged, followers } = sending;
  const holders = followers.filter(({ status }) => status === "staged").map(({ peer }) => peer);
  holders.push(replica.peer.id as PeerId);
  const range = rangeOfUpload(job.uploads[0]!);
  const ticket = ownTicket(turn);
  // An overlapping ingestion is a write too.
  const isTaken = turn.scheduler.ingesting.some((other) => rangesMeet(other, range));
  if (isTaken) return setJob(turn, { ...job, retryAt: turn.now.monotonicMs + WAIT_MS });
  closeRange(turn, ticket, range);
  const index = lastIndex(replica.raft);
  const position = { cf: "lock", from: range.start } as const;
  setJob(turn, {
    ...job,
    tables: { phase: "checking", staged, holders, ticket, index, ...position },
  });
}

function check(turn: ImportTurn, job: IngestJob, checking: Checking, replica: Replica): void {
  const upload = job.uploads[0]!;
  const { staged, holders, ticket } = checking;
  const range = rangeOfUpload(upload);
  const hasStaged = (voter: PeerId): number => (holders.includes(voter) ? 1 : 0);
  if (quorumValue(configuration(replica.raft), hasStaged) < 1) return takeLog(turn, job);
  const found = upload.isRaw
    ? "none"
    : searchConflicts(turn, job.stream, replica, checking, range, upload.minTs);
  if (found === "conflict") return takeLog(turn, job);
  if (found !== "none") return setJob(turn, { ...job, tables: { ...checking, ...found } });
  const tables = { phase: "proposed", staged, ticket } as const;
  setJob(turn, { ...job, tables, awaits: ticket, batchEnd: upload.bytes });
  const refusal = turn.work.ports.refuseImport?.(job.context);
  if (refusal !== undefined) return fail(turn, { ticket, method: "KvImport" }, refusal);
  const { version } = epochOf(replica.region);
  const data = encodeEntry({ type: "ingest", version, id: staged.id, ...range }, turn.wire);
  propose(turn, replica, [{ data, callers: [{ ticket, method: "KvImport", commands: 0 }] }]);
}

/** The replica, if it leads the region as it did when the tables were made. */
function leaderFor(turn: ImportTurn, { context, tables }: IngestJob): Replica | undefined {
  const replica = turn.replicas.get(context.regionId as RegionId);
  if (replica === undefined || checkContext(turn, replica, context, true) !== undefined)
    return undefined;
  const isSameTerm =
    tables === undefined || !("staged" in tables) || tables.staged.term === term(replica.raft);
  return isSameTerm ? replica : undefined;
}

/** Ends the attempt before its proposal. Ticks delete the staged tables (`receive.ts`). */
export function abandonTables(turn: ImportTurn, job: IngestJob): IngestJob {
  if (job.tables?.phase === "checking") openRange(turn, job.tables.ticket);
  return { ...job, tables: undefined };
}

function takeLog(turn: ImportTurn, job: IngestJob): void {
  const uploads = job.uploads.with(0, { ...job.uploads[0]!, takesLog: true });
  setJob(turn, { ...abandonTables(turn, job), uploads, activeAt: turn.now.monotonicMs });
}

const rangeOfUpload = ({ keys, isRaw }: Upload): KeyRange =>
  isRaw
    ? { start: keys![0], end: keyAfter(keys![1]) }
    : { start: encodeKey(keys![0]), end: afterVersions(encodeKey(keys![1])) };
