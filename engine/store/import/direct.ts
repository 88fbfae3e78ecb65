/** `KvImport` from a client: one batch that is written at once, or one chunk of an upload. */
import { Key } from "../../base/bytes.ts";
import type { Ticket } from "../../base/ids.ts";
import { refuseCall } from "../../mvcc/calls.ts";
import { expiryProblem } from "../../mvcc/expiry.ts";
import { SSTMeta } from "../../protocol/gen/import_sstpb.ts";
import { type ImportRequest, Op, type UploadChunk } from "../../protocol/gen/kvrpcpb.ts";
import { readIndexNotReady } from "../../region/errors.ts";
import { reply } from "../../region/turn.ts";
import { MAX_TIMESTAMP } from "../../base/timestamp.ts";
import { admit, deadlineOf } from "../admission/checks.ts";
import { answerError } from "../admission/errors.ts";
import { submitWrite } from "../scheduler/intake.ts";
import { safePointFor } from "../../region/safe-point.ts";
import { appendFile, fileProblem } from "./files.ts";
import type { UploadedVersion } from "./frames.ts";
import { answerCaller, discard, ownTicket, setJob, takeUploads } from "./jobs.ts";
import { safePointProblem, UNKNOWN_SAFE_POINT } from "./safe-point.ts";
import type { Caller, WriteJob } from "./state.ts";
import type { ImportTurn } from "./turn.ts";
import { appendVersions, emptyUpload, hasRoomForUpload, MAX_JOBS, UUID_BYTES } from "./write.ts";

const MAX_MUTATIONS = 4096;

export function onImportCall(turn: ImportTurn, ticket: Ticket, request: ImportRequest): void {
  const call = { method: "KvImport", request } as const;
  const replica = admit(turn, ticket, call, request.context, true);
  if (replica === undefined) return;
  if (safePointFor(turn, call) === undefined) {
    const error = readIndexNotReady(replica.region.id, UNKNOWN_SAFE_POINT);
    return answerError(turn, ticket, call, error);
  }
  const detail = problemOf(turn, request) ?? fileProblem(request);
  const { context, upload: chunk, mutations, commitVersion: commitTs } = request;
  if (detail !== undefined) {
    reply(turn, ticket, refuseCall(call.method, { type: "invalid_request", detail }));
  } else if (request.file !== undefined) {
    const caller = { ticket, method: call.method, context: context!, isLast: chunk!.last };
    const job = continueUpload(turn, caller, chunk!, 1, true);
    if (job !== undefined) appendFile(turn, job, request, request.file);
  } else if (chunk === undefined) {
    submitWrite(turn, { type: "transactional", ticket, call }, deadlineOf(turn, context));
  } else {
    const caller = { ticket, method: call.method, context: context!, isLast: chunk.last };
    const job = continueUpload(turn, caller, chunk, mutations.length);
    const versions = mutations.map(({ op, key, value, expiresAtMs }): UploadedVersion => {
      return { key, value: op === Op.Del ? undefined : value, commitTs, expiresAtMs };
    });
    if (job !== undefined) appendVersions(turn, job, versions);
  }
}

/** Returns the job that appends a chunk of so many pairs, or answers the call. */
export function continueUpload(
  turn: ImportTurn,
  caller: Caller,
  { uuid: text, offset }: UploadChunk,
  pairs: number,
  isFile: boolean = false,
): WriteJob | undefined {
  const reject = (error: string): undefined => {
    answerCaller(turn, caller, error);
    return undefined;
  };
  if (!/^[ -~]{16}$/.test(text))
    return reject(`an upload's uuid has ${UUID_BYTES} ASCII characters`);
  if (pairs === 0) return reject("a chunk of an upload has at least one pair");
  const uuid = Key(text);
  const { regionId, regionEpoch } = caller.context;
  const isRaw = caller.method === "RawBatchPut";
  const earlier = takeUploads(turn, ({ meta }) => meta.uuid === uuid);
  const meta = SSTMeta.make({ uuid, regionId, regionEpoch });
  const upload = offset === 0 ? { ...emptyUpload(turn, meta), isRaw } : earlier[0];
  const isFull = turn.imports.jobs.length >= MAX_JOBS || !hasRoomForUpload(turn);
  const isSameKind = offset === 0 || (upload?.restore !== undefined) === isFile;
  const continues = upload?.pairs === offset && upload.isRaw === isRaw && isSameKind;
  if (offset === 0 || isFull || !continues) discard(turn, earlier);
  if (isFull) return reject("too many uploads are in progress");
  if (!continues) return reject(`upload ${text} does not continue at pair ${offset}`);
  const progress = { awaits: undefined, activeAt: turn.now.monotonicMs, stages: true };
  const job = { type: "write", stream: ownTicket(turn), caller, upload, ...progress } as const;
  setJob(turn, job);
  return job;
}

function problemOf(turn: ImportTurn, request: ImportRequest): string | undefined {
  const { commitVersion, mutations } = request;
  if (commitVersion === MAX_TIMESTAMP) return `commit_version ${commitVersion} is invalid`;
  if (request.commitVersions.length > 0) {
    return "the mutations of a batch share its commit_version";
  }
  const tooOld = safePointProblem(turn, request.context, commitVersion);
  if (tooOld !== undefined) return tooOld;
  if (mutations.length > MAX_MUTATIONS) return `a batch has at most ${MAX_MUTATIONS} mutations`;
  if (mutations.some(({ op }) => op !== Op.Put && op !== Op.ExpiringPut && op !== Op.Del)) {
    return "only puts and deletes can be ingested";
  }
  const isSorted = mutations.every(({ key }, i) => i === 0 || mutations[i - 1]!.key < key);
  return isSorted ? expiryProblem(mutations) : "keys must be in strictly ascending order";
}
