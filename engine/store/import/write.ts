/** `Write`: appends a stream of sorted pairs to a staging file, one message at a time. */
import { hex } from "../../base/bytes.ts";
import type { RegionId, Ticket } from "../../base/ids.ts";
import { MAX_TIMESTAMP } from "../../base/timestamp.ts";
import { encodeKey } from "../../mvcc/keys.ts";
import {
  Pair_OP,
  type WriteBatch,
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
import { abort, end, finish, keepUpload, setJob, uploadsOf } from "./jobs.ts";
import { encodeFrames } from "./staging-file.ts";
import type { Upload, WriteJob } from "./state.ts";
import { apiVersionOf } from "../admission/api-version.ts";
import type { ImportTurn } from "./turn.ts";

const MAX_UPLOADS = 1024;
const UUID_BYTES = 16;
/** What a log entry needs for one pair, besides the value and two copies of the key. */
const PAIR_OVERHEAD_BYTES = 128;

export function beginWrite(turn: ImportTurn, stream: Ticket, { chunk }: WriteRequest): void {
  const meta = chunk?.case === "meta" ? chunk.value : undefined;
  if (meta?.uuid.length !== UUID_BYTES || ![0, apiVersionOf(turn)].includes(meta.apiVersion)) {
    const text = `the first message must be a meta with the store's API version and a ${UUID_BYTES}-byte uuid`;
    return end(turn, stream, INVALID_ARGUMENT, text);
  }
  const { jobs, uploads } = turn.imports;
  if (uploads.length + jobs.flatMap(uploadsOf).length >= MAX_UPLOADS) {
    return end(turn, stream, RESOURCE_EXHAUSTED, `${MAX_UPLOADS} uploads wait for ingestion`);
  }
  const raft = turn.replicas.get(meta.regionId as RegionId)?.raft;
  const stages = raft !== undefined && (isLeader(raft) || leader(raft) === undefined);
  const activeAt = turn.now.monotonicMs;
  const upload: Upload = {
    meta,
    file: undefined,
    bytes: 0,
    ingested: 0,
    keys: undefined,
    activeAt,
  };
  readNext(turn, { type: "write", stream, awaits: undefined, activeAt, upload, stages });
}

export function onWriteMessage(turn: ImportTurn, job: WriteJob, { chunk }: WriteRequest): void {
  if (chunk?.case !== "batch") return abort(turn, job, INVALID_ARGUMENT, "a batch is expected");
  const { pairs } = chunk.value;
  if (pairs.length === 0) return readNext(turn, job);
  const problem = problemOf(turn, job.upload, chunk.value);
  if (problem !== undefined) return abort(turn, job, INVALID_ARGUMENT, problem);
  const keys = [job.upload.keys?.[0] ?? pairs[0]!.key, pairs.at(-1)!.key] as const;
  if (!job.stages) return readNext(turn, { ...job, upload: { ...job.upload, keys } });
  if (isDiskFull(turn)) return abort(turn, job, RESOURCE_EXHAUSTED, "the disk is full");

  const file = job.upload.file ?? turn.tree.reserve();
  const { batchBytes, maxEntryBytes } = turn.config;
  const bytes = encodeFrames(chunk.value, Math.min(batchBytes, maxEntryBytes / 16));
  const operations: DiskOperation[] = [{ type: "append", file: tableFile(file), bytes }];
  if (job.upload.file === undefined) operations.unshift({ type: "create", file: tableFile(file) });
  const ticket = takeTicket(turn);
  stepDisk(turn, { type: "files", ticket, operations });
  const upload: Upload = { ...job.upload, file, keys, bytes: job.upload.bytes + bytes.length };
  setJob(turn, { ...job, awaits: ticket, upload });
}

/** Handles the result of a file write, if it belongs to an upload. */
export function onStaged(turn: ImportTurn, ticket: Ticket, failure: DiskFailure | undefined): void {
  const job = turn.imports.jobs.find(({ awaits }) => awaits === ticket);
  if (job?.type !== "write") return;
  if (failure === undefined) readNext(turn, job);
  else abort(turn, job, UNAVAILABLE, `the staging file cannot be written: ${failure}`);
}

export function finishWrite(turn: ImportTurn, { stream, upload }: WriteJob): void {
  if (upload.file !== undefined) keepUpload(turn, upload);
  const meta = { ...upload.meta, cfName: "write", length: upload.bytes };
  const response = WriteResponse.make({ metas: upload.keys === undefined ? [] : [meta] });
  finish(turn, stream, { method: "Write", response });
}

function readNext(turn: ImportTurn, job: WriteJob): void {
  setJob(turn, { ...job, awaits: undefined, activeAt: turn.now.monotonicMs });
  turn.effects.push(readStream(job.stream));
}

function problemOf(turn: ImportTurn, upload: Upload, batch: WriteBatch): string | undefined {
  const { maxKeyBytes, maxEntryBytes } = turn.config;
  const { commitTs, pairs } = batch;
  if (commitTs === 0n || commitTs === MAX_TIMESTAMP) return `commit_ts ${commitTs} is invalid`;
  let previous = upload.keys?.[1];
  for (const { key, value, op } of pairs) {
    const { length } = encodeKey(key);
    if (length > maxKeyBytes)
      return `max key size exceeded, size: ${length}, limit: ${maxKeyBytes}`;
    if (previous !== undefined && key <= previous) {
      return `keys must be in strictly ascending order: ${hex(key)} follows ${hex(previous)}`;
    }
    if (op !== Pair_OP.Put && op !== Pair_OP.Delete) return `key ${hex(key)} has an unknown op`;
    if (value.length + 2 * length + PAIR_OVERHEAD_BYTES > maxEntryBytes) {
      return `a value of ${value.length} bytes does not fit in a Raft entry of ${maxEntryBytes}`;
    }
    previous = key;
  }
  return undefined;
}
