/**
 * `RawBatchPut` as a chunk of an upload. Raw pairs lack versions, so nothing conflicts with their
 * tables. If they cannot be ingested the call fails, and the client sends plain batches.
 */
import { hex } from "../../base/bytes.ts";
import type { Ticket } from "../../base/ids.ts";
import { composeTimestamp } from "../../base/timestamp.ts";
import type { RawBatchPutRequest, UploadedFile } from "../../protocol/gen/kvrpcpb.ts";
import { INVALID_ARGUMENT } from "../../protocol/status.ts";
import type { RawCommand } from "../../raw/command.ts";
import { MAY_BE_TRANSACTIONAL, sharesFamilies, wireKey } from "../../raw/keys.ts";
import { commandsOf, type RawWrite } from "../../raw/request.ts";
import { encodeValue } from "../../raw/value.ts";
import { reply } from "../../region/turn.ts";
import { encodeSections, type StagedRecord } from "../../storage/lsm/jobs/staging-file.ts";
import { admit } from "../admission/checks.ts";
import { isRawInside } from "../admission/keys.ts";
import { continueUpload } from "./direct.ts";
import { appendFile, contentProblem } from "./files.ts";
import { encodeRawFrames } from "./frames.ts";
import { abort, answerCaller } from "./jobs.ts";
import type { Caller, WriteJob } from "./state.ts";
import type { ImportTurn } from "./turn.ts";
import { appendBytes, readNext } from "./write.ts";
import { rawSeconds, rawTimeMs } from "../timestamps/raw-clock.ts";
import { isRecordKey } from "../../mvcc/keys.ts";

/** False if the call is to be served as a plain write. */
export function takeRawUpload(
  turn: ImportTurn,
  ticket: Ticket,
  call: Extract<RawWrite, { readonly method: "RawBatchPut" }>,
): boolean {
  const { context, upload: chunk, cf, pairs } = call.request;
  if (chunk === undefined || cf !== "") return false;
  const replica = admit(turn, ticket, call, context, true);
  if (replica === undefined || !isRawInside(turn, replica, ticket, call)) return true;
  const { raw } = turn.regionConfig;
  const translated = commandsOf(call, raw, rawSeconds(turn));
  if (!translated.ok) {
    reply(turn, ticket, translated.reply);
    return true;
  }
  const caller = { ticket, method: call.method, context: context!, isLast: chunk.last };
  if (call.request.file !== undefined) {
    takeRawFile(turn, caller, call.request, call.request.file);
    return true;
  }
  const job = continueUpload(turn, caller, chunk, pairs.length);
  if (job !== undefined) appendRawCommands(turn, job, translated.commands);
  return true;
}

/** `commands` are puts, at least one. */
export function appendRawCommands(
  turn: ImportTurn,
  job: WriteJob,
  commands: readonly RawCommand[],
): void {
  const { raw, maxKeyBytes, maxEntryBytes, batchBytes } = turn.regionConfig;
  const records: StagedRecord[] = [];
  let { takesLog } = job.upload;
  for (const command of commands) {
    if (command.type !== "put") continue;
    const { key, value, expiresAt } = command;
    const previous = records.at(-1)?.key ?? job.upload.keys?.[1];
    const fits = key.length <= maxKeyBytes && key.length + value.length < maxEntryBytes;
    if (sharesFamilies(raw) && isRecordKey("default", key)) {
      if (job.caller !== undefined) return abort(turn, job, INVALID_ARGUMENT, MAY_BE_TRANSACTIONAL);
      // A plain write finds out whether the key belongs to a transaction.
      takesLog = true;
    }
    if (!fits || (previous !== undefined && key <= previous)) {
      abort(
        turn,
        job,
        INVALID_ARGUMENT,
        `the pair of key ${hex(key)} is too large or out of order`,
      );
      return;
    }
    records.push({ key, value: encodeValue(value, expiresAt, raw.ttlEnabled) });
  }
  const keys = [job.upload.keys?.[0] ?? records[0]!.key, records.at(-1)!.key] as const;
  const upload = { ...job.upload, keys, takesLog, pairs: job.upload.pairs + records.length };
  if (!job.stages) return readNext(turn, { ...job, upload });
  // Only the pairs of a stream may take the log, and so need frames that fit in an entry.
  const bytes =
    job.caller === undefined
      ? encodeRawFrames(records, Math.min(batchBytes, maxEntryBytes / 16), upload.bytes)
      : encodeSections([{ cf: "default", records }], upload.bytes);
  appendBytes(turn, { ...job, upload }, [bytes]);
}

function takeRawFile(
  turn: ImportTurn,
  caller: Caller,
  { range: stored, upload, pairs }: RawBatchPutRequest,
  file: UploadedFile,
): void {
  if (stored === undefined || pairs.length > 0)
    return answerCaller(turn, caller, "a raw data file needs a range, and no pairs");
  const { raw } = turn.regionConfig;
  const range = { startKey: wireKey(raw, stored.startKey), endKey: wireKey(raw, stored.endKey) };
  const problem = contentProblem(file, range);
  if (problem !== undefined) return answerCaller(turn, caller, problem);
  const job = continueUpload(turn, caller, upload!, 1, true);
  const commitVersion = composeTimestamp(Math.max(0, Math.floor(rawTimeMs(turn))), 0);
  if (job !== undefined) appendFile(turn, job, { range, commitVersion }, file);
}
