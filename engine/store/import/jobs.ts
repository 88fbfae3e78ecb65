/** What all import jobs do: update their state, end their stream and submit batches. */
import type { Key } from "../../base/bytes.ts";
import type { Ticket } from "../../base/ids.ts";
import { type ImportRequest, Mutation } from "../../protocol/gen/kvrpcpb.ts";
import type { ImportReply } from "../../protocol/services.ts";
import { endStream, sendStream } from "../../protocol/stream.ts";
import { reply } from "../../region/turn.ts";
import { openRange } from "../scheduler/ingesting.ts";
import { submitWrite } from "../scheduler/intake.ts";
import { onMvccWrite } from "../scheduler/writes.ts";
import { takeTicket } from "../context.ts";
import type { Caller, ImportJob, Upload } from "./state.ts";
import { admitKeys } from "../admission/api-version.ts";
import type { ImportTurn } from "./turn.ts";
import { assert } from "../../base/assert.ts";
import { regionErrorReply } from "../../region/errors.ts";

/** Batches are requests of the store to itself. Their tickets lie above those of any driver. */
export const FIRST_BATCH_TICKET: number = 2 ** 52;

/** Stores the job at the end of the queue. */
export function setJob(turn: ImportTurn, job: ImportJob): void {
  const others = turn.imports.jobs.filter(({ stream }) => stream !== job.stream);
  turn.imports = { ...turn.imports, jobs: [...others, job] };
}

/** Ends a call with its last reply. */
export function finish(turn: ImportTurn, stream: Ticket, answer: ImportReply): void {
  const { caller, isCancelled } = jobAt(turn, stream) ?? {};
  if (isCancelled === true) return removeJob(turn, stream);
  if (caller === undefined) {
    turn.effects.push(sendStream(stream, answer));
    return end(turn, stream);
  }
  const error = answer.method === "Ingest" ? answer.response.error : undefined;
  // The client sends the pairs again by themselves, and handles the region errors of that.
  answerCaller(turn, caller, error?.message ?? "");
  removeJob(turn, stream);
}

export function answerCaller(turn: ImportTurn, caller: Caller, error: string): void {
  const { ticket, method } = caller;
  const restored = error === "" ? caller.restored : undefined;
  const response = { regionError: undefined, error, staged: true, restored, unread: "" };
  reply(turn, ticket, { method, response });
}

const jobAt = (turn: ImportTurn, stream: Ticket): ImportJob | undefined =>
  turn.imports.jobs.find((job) => job.stream === stream);

/** A ticket that no driver uses. */
export const ownTicket = (turn: ImportTurn): Ticket =>
  (FIRST_BATCH_TICKET + takeTicket(turn)) as Ticket;

/** Ends a call with a gRPC status. The caller keeps or discards its uploads. */
export function end(turn: ImportTurn, stream: Ticket, code?: number, message?: string): void {
  const { caller, isCancelled } = jobAt(turn, stream) ?? {};
  if (isCancelled === true) return removeJob(turn, stream);
  if (caller === undefined) turn.effects.push(endStream(stream, code, message));
  else answerCaller(turn, caller, message ?? "the upload has failed");
  removeJob(turn, stream);
}

function removeJob(turn: ImportTurn, stream: Ticket): void {
  const jobs = turn.imports.jobs.filter((job) => job.stream !== stream);
  turn.imports = { ...turn.imports, jobs };
}

/** Ends a call with an error, and deletes its staging files. */
export function abort(turn: ImportTurn, job: ImportJob, code: number, message: string): void {
  discard(turn, uploadsOf(job));
  if (job.type === "ingest" && job.tables?.phase === "checking") openRange(turn, job.tables.ticket);
  end(turn, job.stream, code, message);
}

export const uploadsOf = (job: ImportJob): readonly Upload[] =>
  job.type === "write" ? [job.upload] : job.type === "ingest" ? job.uploads : [];

export function discard(turn: ImportTurn, uploads: readonly Upload[]): void {
  turn.tree.discard(uploads.flatMap(({ file }) => file ?? []));
}

/** Removes and returns the waiting uploads that `selects` accepts. */
export function takeUploads(turn: ImportTurn, selects: (upload: Upload) => boolean): Upload[] {
  const { uploads } = turn.imports;
  const taken = uploads.filter(selects);
  if (taken.length > 0)
    turn.imports = { ...turn.imports, uploads: uploads.filter((one) => !selects(one)) };
  return taken;
}

/** Lets an upload wait for its ingestion. It replaces one with the same uuid. */
export function keepUpload(turn: ImportTurn, upload: Upload): void {
  const replaced = takeUploads(turn, ({ meta }) => meta.uuid === upload.meta.uuid);
  discard(turn, replaced);
  const kept: Upload = { ...upload, activeAt: turn.now.monotonicMs };
  turn.imports = { ...turn.imports, uploads: [...turn.imports.uploads, kept] };
}

/**
 * Passes a batch to the transaction scheduler, and lets `job` wait for the reply. An empty batch
 * writes nothing: it confirms that this store leads and has applied all that is committed.
 * The API version must allow `keys` too.
 */
export function submitBatch(
  turn: ImportTurn,
  job: ImportJob,
  request: ImportRequest,
  keys: readonly Key[] = [],
): void {
  assert(job.awaits === undefined, "an import job has one batch in flight");
  const ticket = ownTicket(turn);
  setJob(turn, { ...job, awaits: ticket });
  const refusal = turn.work.ports.refuseImport?.(request.context);
  if (refusal !== undefined) return reply(turn, ticket, regionErrorReply("KvImport", refusal));
  const given = { method: "KvImport", request } as const;
  const isV2 = turn.regionConfig.raw.apiV2 === true;
  if (isV2 && keys.length > 0) {
    const mutations = keys.map((key) => Mutation.make({ key }));
    if (admitKeys(turn, ticket, { ...given, request: { ...request, mutations } }) === undefined)
      return;
  }
  const call = isV2 ? admitKeys(turn, ticket, given) : given;
  if (call === undefined) return;
  if (request.mutations.length === 0) onMvccWrite(turn, ticket, call, Infinity);
  else submitWrite(turn, { type: "transactional", ticket, call }, Infinity);
}
