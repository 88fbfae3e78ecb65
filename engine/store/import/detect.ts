/**
 * `DuplicateDetect`: streams the keys of a region that were put more than once. It sees all that
 * was ingested before the call. It holds no snapshot, so a slow client pins no tables.
 */
import type { RegionId, Ticket } from "../../base/ids.ts";
import { isEmptyRange, within } from "../../base/range.ts";
import { rangeOf } from "../../mvcc/keys.ts";
import { duplicateScanFrom, scanDuplicates } from "../../mvcc/read/duplicates.ts";
import { MvccReader } from "../../mvcc/read/reader.ts";
import { keyErrorOf } from "../../mvcc/refusal.ts";
import {
  type DuplicateDetectRequest,
  DuplicateDetectResponse,
} from "../../protocol/gen/import_sstpb.ts";
import { ImportRequest, type ImportResponse } from "../../protocol/gen/kvrpcpb.ts";
import type { ImportReply } from "../../protocol/services.ts";
import { INVALID_ARGUMENT } from "../../protocol/status.ts";
import { sendStream } from "../../protocol/stream.ts";
import { regionNotFound } from "../../region/errors.ts";
import { tryRead } from "../../region/try-read.ts";
import { ReadBudget } from "../../storage/read-budget.ts";
import { checkContext } from "../admission/checks.ts";
import { budgetedView, takeSnapshot } from "../reads/snapshot.ts";
import { end, finish, setJob, submitBatch } from "./jobs.ts";
import type { DetectJob } from "./state.ts";
import type { ImportTurn } from "./turn.ts";
import { chargeWork } from "../reads/work.ts";

export function beginDetect(
  turn: ImportTurn,
  stream: Ticket,
  request: DuplicateDetectRequest,
): void {
  const { context } = request;
  if (context === undefined)
    return end(turn, stream, INVALID_ARGUMENT, "the request has no context");
  const job: DetectJob = {
    type: "detect",
    stream,
    awaits: undefined,
    activeAt: turn.now.monotonicMs,
    context,
    request,
    scan: undefined,
    isWritable: true,
  };
  submitBatch(turn, job, ImportRequest.make({ context }));
}

export function onLeadershipChecked(
  turn: ImportTurn,
  job: DetectJob,
  { regionError }: ImportResponse,
): void {
  if (regionError === undefined) setJob(turn, { ...job, awaits: undefined });
  else finish(turn, job.stream, replyOf({ regionError }));
}

export function detectNextSlice(turn: ImportTurn, job: DetectJob): void {
  const { stream, context, request } = job;
  const replica = turn.replicas.get(context.regionId as RegionId);
  const regionError = checkContext(turn, replica, context, false);
  if (replica === undefined || regionError !== undefined) {
    return finish(turn, stream, replyOf({ regionError }));
  }
  const snapshot = takeSnapshot(turn, replica, false);
  const range = within(rangeOf(request), snapshot.bounds);
  if (isEmptyRange(range)) return end(turn, stream);
  const budget = new ReadBudget(turn.work.config.sliceWork, "write");
  const scan = job.scan ?? duplicateScanFrom(range.start);
  const found = tryRead(
    turn,
    "import",
    stream,
    (view) => {
      const reader = new MvccReader(budgetedView(snapshot, view, budget));
      return { ...scanDuplicates(reader, request, scan, range.end), damage: reader.damage };
    },
    { continues: true },
  );
  chargeWork(turn, "resumedReads", budget.used);
  if (found.type === "corrupt") {
    return finish(turn, stream, replyOf({ regionError: regionNotFound(context.regionId) }));
  }
  if (found.type === "pending") return;
  const { pairs, rest, damage } = found.value;
  if (damage !== undefined) {
    const message = keyErrorOf({ type: "damaged", damage }).abort;
    return finish(turn, stream, replyOf({ keyError: { message } }));
  }
  if (pairs.length > 0) turn.effects.push(sendStream(stream, replyOf({ pairs })));
  if (rest === undefined) return end(turn, stream);
  const activeAt = turn.now.monotonicMs;
  setJob(turn, { ...job, scan: rest, isWritable: pairs.length === 0, activeAt });
}

const replyOf = (fields: Partial<DuplicateDetectResponse>): ImportReply => ({
  method: "DuplicateDetect",
  response: DuplicateDetectResponse.make(fields),
});
