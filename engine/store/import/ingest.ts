/**
 * `Ingest` and `MultiIngest`: the leader ingests uploads one after another, each as tables
 * (`tables.ts`) or else through the log, batch by batch.
 */
import { hex } from "../../base/bytes.ts";
import type { RegionId } from "../../base/ids.ts";
import { encodeKey } from "../../mvcc/keys.ts";
import { Error as RegionError } from "../../protocol/gen/errorpb.ts";
import { IngestResponse, type SSTMeta } from "../../protocol/gen/import_sstpb.ts";
import type { Context, ImportResponse } from "../../protocol/gen/kvrpcpb.ts";
import type { Region } from "../../protocol/gen/metapb.ts";
import { INVALID_ARGUMENT } from "../../protocol/status.ts";
import { containsKey, epochOf } from "../../region/descriptor.ts";
import { epochNotMatch, keyNotInRegion, serverIsBusy } from "../../region/errors.ts";
import { tryRead } from "../../region/try-read.ts";
import type { DiskReader } from "../../storage/disk.ts";
import { readSection } from "../../storage/lsm/jobs/staging-file.ts";
import { checkContext } from "../admission/checks.ts";
import { throttlingOf } from "../flow/control.ts";
import { discard, end, finish, keepUpload, setJob, submitBatch, takeUploads } from "./jobs.ts";
import { readFrame } from "./frames.ts";
import { submitRawSection } from "./raw-log.ts";
import { abandonTables, advanceTables, beginTables, takesTables } from "./tables.ts";
import { safePointProblem } from "./safe-point.ts";
import type { IngestJob, Upload } from "./state.ts";
import type { ImportTurn } from "./turn.ts";

/** A batch that meets a busy store is repeated at this interval, for `MAX_STALL_MS`. */
const RETRY_MS = 100;
const MAX_STALL_MS = 10_000;

type IngestCall = Pick<IngestJob, "stream" | "method" | "caller">;

export function beginIngest(
  turn: ImportTurn,
  call: IngestCall,
  context: Context | undefined,
  metas: readonly SSTMeta[],
): void {
  if (metas.length === 0) return answer(turn, call, writeStall(turn));
  if (context === undefined)
    return end(turn, call.stream, INVALID_ARGUMENT, "the request has no context");
  const uuids = new Set(metas.map(({ uuid }) => uuid));
  const uploads = takeUploads(turn, ({ meta }) => uuids.has(meta.uuid));
  for (const { meta } of uploads) uuids.delete(meta.uuid);
  const [missing] = uuids;
  const replica = turn.replicas.get(context.regionId as RegionId);
  let error = checkContext(turn, replica, context, true);
  if (missing !== undefined) {
    error ??= failure(`upload ${hex(missing).slice(0, 32)} is not staged here: write it again`);
  }
  for (const upload of uploads) error ??= replica && checkUpload(upload, replica.region);
  if (error !== undefined) return fail(turn, { ...call, uploads }, error);
  const now = turn.now.monotonicMs;
  const progress = {
    awaits: undefined,
    activeAt: now,
    batchEnd: 0,
    retryAt: now,
    tables: undefined,
  };
  setJob(turn, { type: "ingest", ...call, context, uploads, ...progress });
}

/** TiDB probes for write stalls with a request that names no uploads. */
function writeStall(turn: ImportTurn): RegionError | undefined {
  const throttling = throttlingOf(turn);
  return throttling.type === "refuse"
    ? serverIsBusy(throttling.reason, throttling.backoffMs)
    : undefined;
}

function checkUpload({ meta, keys, isRaw }: Upload, region: Region): RegionError | undefined {
  if (meta.regionId !== region.id || meta.regionEpoch?.version !== epochOf(region).version) {
    return epochNotMatch([region]);
  }
  const outside = (isRaw ? keys : keys?.map(encodeKey))?.find((key) => !containsKey(region, key));
  return outside === undefined ? undefined : keyNotInRegion(outside, region);
}

export function ingestNext(turn: ImportTurn, job: IngestJob): void {
  const upload = job.uploads[0]!;
  const isChecked = job.caller?.method === "KvImport";
  const problem = isChecked ? safePointProblem(turn, job.context, upload.minTs) : undefined;
  if (problem !== undefined) return fail(turn, abandonTables(turn, job), failure(problem));
  if (job.tables !== undefined) return advanceTables(turn, job);
  if (takesTables(turn, job)) return beginTables(turn, job);
  const now = turn.now.monotonicMs;
  // Sending the rows of data files instead would only add to the stall.
  const waits = upload.restore !== undefined && !upload.takesLog && writeStall(turn) !== undefined;
  if (waits && now - job.activeAt < MAX_STALL_MS)
    return setJob(turn, { ...job, retryAt: now + RETRY_MS, tables: undefined });
  // The sender of unary chunks falls back to plain batches by itself.
  if ((upload.isRaw && job.caller !== undefined) || upload.restore !== undefined)
    return fail(turn, job, failure("the pairs cannot be ingested as tables now"));
  const read = tryRead(turn, "import", job.stream, ({ disk }) => readNext(disk, upload), {
    continues: true,
  });
  if (read.type === "pending") return;
  const frame = read.type === "value" ? read.value : undefined;
  if (frame === undefined) {
    return fail(turn, job, failure("the staging file is corrupt: write the upload again"));
  }
  const reading = { ...job, batchEnd: frame.end };
  if ("records" in frame) return submitRawSection(turn, reading, frame);
  submitBatch(turn, reading, { ...frame.request, context: job.context });
}

const readNext = (disk: DiskReader, upload: Upload) =>
  upload.isRaw
    ? readSection(disk, { file: upload.file!, bytes: upload.bytes }, upload.ingested)
    : readFrame(disk, upload);

/** The reply to a batch, to the check before tables are built, or to their entry. */
export function onBatchIngested(
  turn: ImportTurn,
  given: IngestJob,
  response: Pick<ImportResponse, "error" | "regionError">,
): void {
  const now = turn.now.monotonicMs;
  const error = response.error === "" ? response.regionError : failure(response.error);
  const job: IngestJob = { ...given, awaits: undefined, tables: undefined };
  if (error !== undefined) {
    const isTransient = error.serverIsBusy !== undefined || error.readIndexNotReady !== undefined;
    if (!isTransient || job.isCancelled === true || now - job.activeAt >= MAX_STALL_MS)
      return fail(turn, job, error);
    return setJob(turn, { ...job, retryAt: now + RETRY_MS });
  }
  if (given.tables?.phase === "admitting") return setJob(turn, { ...given, awaits: undefined });
  const upload: Upload = { ...job.uploads[0]!, ingested: job.batchEnd };
  const uploads = job.uploads.slice(1);
  if (upload.ingested < upload.bytes) uploads.unshift(upload);
  else discard(turn, [upload]);
  if (uploads.length === 0) answer(turn, job, undefined);
  else setJob(turn, { ...job, uploads, activeAt: now });
}

/** After `ServerIsBusy` a client repeats the call. After any other error it uploads again. */
function fail(
  turn: ImportTurn,
  job: IngestCall & Pick<IngestJob, "uploads">,
  error: RegionError,
): void {
  if (error.serverIsBusy === undefined || job.caller !== undefined) discard(turn, job.uploads);
  else for (const upload of job.uploads) keepUpload(turn, upload);
  answer(turn, job, error);
}

function answer(turn: ImportTurn, call: IngestCall, error: RegionError | undefined): void {
  finish(turn, call.stream, { method: call.method, response: IngestResponse.make({ error }) });
}

const failure = (message: string): RegionError => RegionError.make({ message });
