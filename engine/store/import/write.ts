/** `Write`: appends a stream of sorted pairs to a staging file, one message at a time. */
import { hex } from "../../base/bytes.ts";
import type { RegionId, Ticket } from "../../base/ids.ts";
import { MAX_TIMESTAMP } from "../../base/timestamp.ts";
import {
  Pair_OP,
  type RawWriteRequest,
  type SSTMeta,
  type WriteRequest,
  WriteResponse,
} from "../../protocol/gen/import_sstpb.ts";
import { INVALID_ARGUMENT, RESOURCE_EXHAUSTED, UNAVAILABLE } from "../../protocol/status.ts";
import { readStream } from "../../protocol/stream.ts";
import { isLeader, leader } from "../../raft/query.ts";
import type { DiskFailure, DiskOperation } from "../../storage/disk.ts";
import { tableFile } from "../../storage/table/file.ts";
import { stepDisk } from "../disk/io.ts";
import { isDiskFull } from "../flow/disk-full.ts";
import { takeTicket } from "../context.ts";
import { encodeFrames, type UploadedVersion } from "./frames.ts";
import { beginIngest } from "./ingest.ts";
import { abort, end, finish, keepUpload, setJob, uploadsOf } from "./jobs.ts";
import type { Upload, WriteJob } from "./state.ts";
import { apiVersionOf } from "../admission/api-version.ts";
import type { ImportTurn } from "./turn.ts";

export const MAX_JOBS = 256;
export const MAX_UPLOADS = 1024;
export const UUID_BYTES = 16;
/** What a log entry needs for one pair, besides the value and two copies of the key. */
export const PAIR_OVERHEAD_BYTES = 128;

export const hasRoomForUpload = ({ imports: { jobs, uploads } }: ImportTurn): boolean =>
  uploads.length + jobs.flatMap(uploadsOf).length < MAX_UPLOADS;

export const emptyUpload = (turn: ImportTurn, meta: SSTMeta): Upload => ({
  meta,
  file: undefined,
  bytes: 0,
  ingested: 0,
  isRaw: false,
  keys: undefined,
  pairs: 0,
  minTs: MAX_TIMESTAMP,
  maxTs: 0n,
  takesLog: false,
  activeAt: turn.now.monotonicMs,
});

export function beginWrite(
  turn: ImportTurn,
  stream: Ticket,
  { chunk }: WriteRequest | RawWriteRequest,
  isRaw: boolean,
): void {
  const meta = chunk?.case === "meta" ? chunk.value : undefined;
  if (meta?.uuid.length !== UUID_BYTES || ![0, apiVersionOf(turn)].includes(meta.apiVersion)) {
    const text = `the first message must be a meta with the store's API version and a ${UUID_BYTES}-byte uuid`;
    return end(turn, stream, INVALID_ARGUMENT, text);
  }
  if (!hasRoomForUpload(turn)) {
    return end(turn, stream, RESOURCE_EXHAUSTED, `${MAX_UPLOADS} uploads wait for ingestion`);
  }
  const raft = turn.replicas.get(meta.regionId as RegionId)?.raft;
  const stages = raft !== undefined && (isLeader(raft) || leader(raft) === undefined);
  const upload = { ...emptyUpload(turn, meta), isRaw };
  const { activeAt } = upload;
  readNext(turn, { type: "write", stream, awaits: undefined, activeAt, upload, stages });
}

export function onWriteMessage(turn: ImportTurn, job: WriteJob, { chunk }: WriteRequest): void {
  if (chunk?.case !== "batch") return abort(turn, job, INVALID_ARGUMENT, "a batch is expected");
  const { pairs, commitTs: batchTs } = chunk.value;
  if (pairs.length === 0) return readNext(turn, job);
  const odd = pairs.find(({ op }) => op !== Pair_OP.Put && op !== Pair_OP.Delete);
  if (odd !== undefined) {
    return abort(turn, job, INVALID_ARGUMENT, `key ${hex(odd.key)} has an unknown op`);
  }
  const versions = pairs.map(({ key, value, op, commitTs }): UploadedVersion => ({
    key,
    value: op === Pair_OP.Delete ? undefined : value,
    commitTs: commitTs === 0n ? batchTs : commitTs,
    expiresAtMs: 0,
  }));
  appendVersions(turn, job, versions);
}

/** `versions` is not empty. */
export function appendVersions(
  turn: ImportTurn,
  job: WriteJob,
  versions: readonly UploadedVersion[],
): void {
  const problem = problemOf(turn, job.upload, versions);
  if (problem !== undefined) return abort(turn, job, INVALID_ARGUMENT, problem);
  const keys = [job.upload.keys?.[0] ?? versions[0]!.key, versions.at(-1)!.key] as const;
  let { minTs, maxTs } = job.upload;
  for (const { commitTs } of versions) {
    if (commitTs < minTs) minTs = commitTs;
    if (commitTs > maxTs) maxTs = commitTs;
  }
  const upload = { ...job.upload, keys, minTs, maxTs, pairs: job.upload.pairs + versions.length };
  if (!job.stages) return readNext(turn, { ...job, upload });
  const { batchBytes, maxEntryBytes } = turn.regionConfig;
  const frameBytes = Math.min(batchBytes, maxEntryBytes / 16);
  const frames = encodeFrames(versions, frameBytes, upload.bytes, turn.tables.disk.xxh32);
  appendBytes(turn, { ...job, upload }, [frames]);
}

export function appendBytes(turn: ImportTurn, job: WriteJob, chunks: readonly Uint8Array[]): void {
  if (isDiskFull(turn)) return abort(turn, job, RESOURCE_EXHAUSTED, "the disk is full");
  const file = job.upload.file ?? turn.tree.reserve();
  const operations: DiskOperation[] = chunks.map((bytes) => ({
    type: "append",
    file: tableFile(file),
    bytes,
  }));
  if (job.upload.file === undefined) operations.unshift({ type: "create", file: tableFile(file) });
  const ticket = takeTicket(turn);
  stepDisk(turn, { type: "files", ticket, operations });
  const bytes = chunks.reduce((sum, { length }) => sum + length, job.upload.bytes);
  const upload: Upload = { ...job.upload, file, bytes };
  setJob(turn, { ...job, awaits: ticket, upload });
}

/** Handles the result of a file write, if it belongs to an upload. */
export function onAppended(
  turn: ImportTurn,
  ticket: Ticket,
  failure: DiskFailure | undefined,
): void {
  const job = turn.imports.jobs.find(({ awaits }) => awaits === ticket);
  if (job?.type !== "write") return;
  if (failure !== undefined) {
    return abort(turn, job, UNAVAILABLE, `the staging file cannot be written: ${failure}`);
  }
  const { stream, caller, upload } = job;
  if (caller === undefined) return readNext(turn, job);
  if (!caller.isLast) return finishWrite(turn, job);
  keepUpload(turn, upload);
  beginIngest(turn, { stream, method: "Ingest", caller }, caller.context, [upload.meta]);
}

export function finishWrite(turn: ImportTurn, { stream, upload }: WriteJob): void {
  if (upload.file !== undefined) keepUpload(turn, upload);
  const meta = { ...upload.meta, cfName: upload.isRaw ? "default" : "write", length: upload.bytes };
  const response = WriteResponse.make({ metas: upload.keys === undefined ? [] : [meta] });
  finish(turn, stream, { method: upload.isRaw ? "RawWrite" : "Write", response });
}

export function readNext(turn: ImportTurn, job: WriteJob): void {
  setJob(turn, { ...job, awaits: undefined, activeAt: turn.now.monotonicMs });
  turn.effects.push(readStream(job.stream));
}

function problemOf(
  turn: ImportTurn,
  upload: Upload,
  versions: readonly UploadedVersion[],
): string | undefined {
  const { maxKeyBytes, maxEntryBytes } = turn.regionConfig;
  let previous = upload.keys?.[1];
  for (const { key, value, commitTs } of versions) {
    if (commitTs === 0n || commitTs === MAX_TIMESTAMP) return `commit_ts ${commitTs} is invalid`;
    // Nine bytes for every eight, and a last group that is never full.
    const length = 9 * ((key.length >> 3) + 1);
    if (length > maxKeyBytes)
      return `max key size exceeded, size: ${length}, limit: ${maxKeyBytes}`;
    if (previous !== undefined && key <= previous) {
      return `keys must be in strictly ascending order: ${hex(key)} follows ${hex(previous)}`;
    }
    if (value !== undefined && value.length + 2 * length + PAIR_OVERHEAD_BYTES > maxEntryBytes) {
      return `a value of ${value.length} bytes does not fit in a Raft entry of ${maxEntryBytes}`;
    }
    previous = key;
  }
  return undefined;
}
