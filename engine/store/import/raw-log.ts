/** Ingests the raw pairs of a stream through the log, if they cannot become tables. */
import { KvPair, RawBatchPutRequest } from "../../protocol/gen/kvrpcpb.ts";
import { expiryOf, userValue } from "../../raw/value.ts";
import { regionErrorReply } from "../../region/errors.ts";
import { reply } from "../../region/turn.ts";
import type { Section } from "../../storage/lsm/jobs/staging-file.ts";
import { onRawWrite } from "../scheduler/raw.ts";
import { ownTicket, setJob } from "./jobs.ts";
import type { IngestJob } from "./state.ts";
import type { ImportTurn } from "./turn.ts";

/** Lets `job` wait for the write of one section as a raw batch. */
export function submitRawSection(turn: ImportTurn, job: IngestJob, { records }: Section): void {
  const ticket = ownTicket(turn);
  setJob(turn, { ...job, awaits: ticket });
  const refusal = turn.work.ports.refuseImport?.(job.context);
  if (refusal !== undefined) return reply(turn, ticket, regionErrorReply("RawBatchPut", refusal));
  const { ttlEnabled } = turn.regionConfig.raw;
  const pairs = records.map(({ key, value }) =>
    KvPair.make({
      key,
      value: userValue(value, ttlEnabled),
      expiresAt: expiryOf(value, ttlEnabled),
    }),
  );
  const request = RawBatchPutRequest.make({ context: job.context, pairs });
  return onRawWrite(turn, ticket, { method: "RawBatchPut", request });
}
