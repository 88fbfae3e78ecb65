/**
 * A data file of a backup as a chunk of an upload. The file is staged as it is, and
 * `disk/restore-job.ts` checks its entries. If its tables cannot be ingested the call fails, and
 * the client sends batches.
 */
import type { Key } from "../../base/bytes.ts";
import { isEmptyRange } from "../../base/range.ts";
import type { ImportRequest, KeyRange, UploadedFile } from "../../protocol/gen/kvrpcpb.ts";
import { encodeDataFile } from "../../storage/lsm/jobs/staging-file.ts";
import type { WriteJob } from "./state.ts";
import type { ImportTurn } from "./turn.ts";
import { appendBytes, PAIR_OVERHEAD_BYTES } from "./write.ts";

export function fileProblem(request: ImportRequest): string | undefined {
  const { file, range, upload, mutations, commitVersion } = request;
  if (file === undefined) return undefined;
  if (upload === undefined || range === undefined || mutations.length > 0)
    return "a data file needs an upload and a range, and no mutations";
  return commitVersion === 0n ? "commit_version 0 is invalid" : contentProblem(file, range);
}

export function contentProblem(file: UploadedFile, range: KeyRange): string | undefined {
  if (file.source !== undefined) return "this store reads no storage";
  const { startKey: start, endKey: end } = range;
  const isValid = file.startLength <= start.length && !isEmptyRange({ start, end });
  return isValid ? undefined : "the range of the data file is invalid";
}

/** The range and the timestamp of the last chunk hold for the whole upload. */
export function appendFile(
  turn: ImportTurn,
  job: WriteJob,
  { range, commitVersion: commitTs }: Pick<ImportRequest, "range" | "commitVersion">,
  { content, startLength, dataBytes }: UploadedFile,
): void {
  const { startKey: start, endKey: end } = range!;
  const { pairs, bytes, isRaw, restore: earlier } = job.upload;
  const { apiV2, ttlEnabled } = turn.regionConfig.raw;
  const restore = {
    prefix: start.slice(0, start.length - startLength) as Key,
    start,
    end,
    commitTs,
    ...(isRaw && { raw: { encodesKeys: apiV2 === true, ttlEnabled } }),
    dataBytes: (earlier?.dataBytes ?? 0) + Math.max(dataBytes, content.length),
    maxKeyBytes: turn.regionConfig.maxKeyBytes,
    maxPairBytes: turn.regionConfig.maxEntryBytes - PAIR_OVERHEAD_BYTES,
  };
  const upload = { ...job.upload, restore, pairs: pairs + 1, minTs: commitTs, maxTs: commitTs };
  appendBytes(turn, { ...job, upload }, encodeDataFile(content, bytes, turn.tables.disk.xxh32));
}
