/**
 * Dispatches the calls of the ImportSST service, which all arrive as streams, and runs its jobs.
 */
import { describeStop } from "../../storage/disk.ts";
import { unreachable } from "../../base/assert.ts";
import type { Ticket } from "../../base/ids.ts";
import { SSTMeta } from "../../protocol/gen/import_sstpb.ts";
import type { ImportCall } from "../../protocol/services.ts";
import * as status from "../../protocol/status.ts";
import type { StreamInput } from "../../protocol/stream.ts";
import { isWaiting } from "../../region/try-read.ts";
import { beginDetect, detectNextSlice, onLeadershipChecked } from "./detect.ts";
import { beginIngest, ingestNext, onBatchIngested } from "./ingest.ts";
import { abort, discard, end, finish, FIRST_BATCH_TICKET, setJob, takeUploads } from "./jobs.ts";
import type { ImportJob } from "./state.ts";
import { onRawWriteMessage } from "./raw-stream.ts";
import { tickReceiving } from "./receive.ts";
import { tickResends } from "./resend.ts";
import { tickSending } from "./send.ts";
import { canAdvanceTables } from "./tables.ts";
import { beginWrite, finishWrite, MAX_JOBS, onWriteMessage } from "./write.ts";
import { isRawOnly } from "../../raw/keys.ts";
import type { ImportTurn } from "./turn.ts";

/** Calls without progress, and uploads that are not ingested, are dropped after this time. */
const IDLE_MS = 600_000;

export function onImportStream(turn: ImportTurn, input: StreamInput<ImportCall>): void {
  if (input.event === "opened") return onOpened(turn, input.ticket, input.call);
  const job = turn.imports.jobs.find(({ stream }) => stream === input.ticket);
  if (job === undefined || turn.disk.failure !== undefined) return;
  if (input.event === "cancelled") cancel(turn, job, status.CANCELLED, "cancelled");
  else if (job.type === "detect" && input.event === "writable") {
    setJob(turn, { ...job, isWritable: true });
  } else if (job.type === "write" && input.event === "half_closed") finishWrite(turn, job);
  else if (job.type === "write" && input.event === "message" && input.call.method === "Write") {
    onWriteMessage(turn, job, input.call.request);
  } else if (job.type === "write" && input.event === "message" && input.call.method === "RawWrite")
    onRawWriteMessage(turn, job, input.call.request);
}

/** A job stays until the fate of its ingest entry is known. */
function cancel(turn: ImportTurn, job: ImportJob, code: number, message: string): void {
  if (job.type !== "ingest" || job.tables?.phase !== "proposed")
    return abort(turn, job, code, message);
  discard(turn, job.uploads.slice(1));
  end(turn, job.stream, code, message);
  setJob(turn, { ...job, isCancelled: true, uploads: job.uploads.slice(0, 1) });
}

function onOpened(turn: ImportTurn, stream: Ticket, { method, request }: ImportCall): void {
  const rejection = rejectionOf(turn, method === "Write" || method === "DuplicateDetect");
  if (rejection !== undefined) return end(turn, stream, ...rejection);
  switch (method) {
    case "Write":
    case "RawWrite":
      return beginWrite(turn, stream, request, method === "RawWrite");
    case "Ingest":
      return beginIngest(turn, { stream, method }, request.context, [
        request.sst ?? SSTMeta.make(),
      ]);
    case "MultiIngest":
      return beginIngest(turn, { stream, method }, request.context, request.ssts);
    case "DuplicateDetect":
      return beginDetect(turn, stream, request);
    // In TiKV the next three calls tune RocksDB for ingestion. Rutile needs no special mode.
    case "SwitchMode":
    case "AddForcePartitionRange":
    case "RemoveForcePartitionRange":
      return finish(turn, stream, { method, response: {} });
    default:
      return unreachable(method);
  }
}

function rejectionOf(
  turn: ImportTurn,
  isTransactional: boolean,
): [code: number, message: string] | undefined {
  const { failure } = turn.disk;
  if (failure !== undefined)
    return [status.UNAVAILABLE, describeStop(failure.reason, failure.file)];
  if (turn.identity === undefined || !turn.disk.opened) {
    return [status.UNAVAILABLE, "the store is starting"];
  }
  if (isRawOnly(turn.regionConfig.raw) && isTransactional) {
    return [
      status.FAILED_PRECONDITION,
      "transactional ingestion is not supported when storage.enable-ttl is set",
    ];
  }
  if (turn.imports.jobs.length < MAX_JOBS) return undefined;
  return [status.RESOURCE_EXHAUSTED, `${MAX_JOBS} import calls are in progress`];
}

/** Runs one batch or slice per step, so that other requests are served in between. */
export function runImportJob(turn: ImportTurn): void {
  if (turn.imports.jobs.length === 0) return;
  const job = turn.imports.jobs.find((one) => isRunnable(turn, one));
  if (job?.type === "ingest") ingestNext(turn, job);
  else if (job?.type === "detect") detectNextSlice(turn, job);
}

function isRunnable(turn: ImportTurn, job: ImportJob): boolean {
  if (isWaiting(turn, "import", job.stream)) return false;
  if (job.awaits !== undefined || job.type === "write") return false;
  if (job.type === "detect") return job.isWritable;
  return job.retryAt <= turn.now.monotonicMs && canAdvanceTables(turn, job);
}

/**
 * Passes the step's replies to batches to their jobs, and asks for another step if one can run.
 * Drivers ignore these replies, as they do not know the tickets.
 */
export function collectBatchReplies(turn: ImportTurn): void {
  if (turn.imports.jobs.length === 0) return;
  for (const effect of turn.effects) {
    if (effect.type !== "reply" && effect.type !== "refuse") continue;
    if (effect.ticket < FIRST_BATCH_TICKET) continue;
    const job = turn.imports.jobs.find(({ awaits }) => awaits === effect.ticket);
    if (job === undefined) continue;
    if (effect.type === "refuse") abort(turn, job, effect.code, effect.message);
    else if (effect.reply.method === "RawBatchPut" && job.type === "ingest")
      onBatchIngested(turn, job, effect.reply.response);
    else if (effect.reply.method !== "KvImport") continue;
    else if (job.type === "ingest") onBatchIngested(turn, job, effect.reply.response);
    else if (job.type === "detect") onLeadershipChecked(turn, job, effect.reply.response);
  }
  if (turn.effects.some(({ type }) => type === "yield")) return;
  if (turn.imports.jobs.some((job) => isRunnable(turn, job))) turn.effects.push({ type: "yield" });
}

export const hasImportWork = ({
  imports,
  storage,
}: Pick<ImportTurn, "imports" | "storage">): boolean =>
  imports.jobs.length + imports.uploads.length + imports.incoming.length > 0 ||
  imports.resends.length + storage.tree.staged.length > 0;

export function tickImports(turn: ImportTurn): void {
  tickSending(turn);
  tickResends(turn);
  tickReceiving(turn);
  const { jobs, uploads } = turn.imports;
  if (jobs.length + uploads.length === 0) return;
  const isIdle = ({ activeAt }: { readonly activeAt: number }): boolean =>
    turn.now.monotonicMs - activeAt >= IDLE_MS;
  discard(turn, takeUploads(turn, isIdle));
  for (const job of jobs.filter(isIdle)) {
    if (job.isCancelled === true) continue;
    cancel(turn, job, status.DEADLINE_EXCEEDED, `no progress for ${IDLE_MS / 1000} s`);
  }
}

/** Fails the imports after a fatal disk error. */
export function failImports(turn: ImportTurn): void {
  for (const job of turn.imports.jobs)
    end(turn, job.stream, status.UNAVAILABLE, "the store cannot write its files");
}
