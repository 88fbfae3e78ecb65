/**
 * Ranges that are closed for the ingestion of tables. Transactional writes there are rejected from
 * the check for conflicts until the ingest entry is applied: they would not see its versions.
 */
import { inRange, type Key } from "../../base/bytes.ts";
import type { Ticket } from "../../base/ids.ts";
import { isEmptyRange, type KeyRange, within } from "../../base/range.ts";
import { ImportResponse } from "../../protocol/gen/kvrpcpb.ts";
import { type RegionError, serverIsBusy } from "../../region/errors.ts";
import { type ApplyResult, reply } from "../../region/turn.ts";
import { cancelScan } from "./budget.ts";
import { runningOf } from "./state.ts";
import type { SchedulerTurn } from "./turn.ts";

const BACKOFF_MS = 20;

/** The entry is proposed with the same ticket. */
export function closeRange(turn: SchedulerTurn, ticket: Ticket, range: KeyRange): void {
  const { scheduler } = turn;
  // A prewrite that is searching a range would miss the versions in the part that it has passed.
  for (const one of scheduler.deleting) {
    const isPrewrite = runningOf(scheduler, one.ticket)?.call.method === "KvPrewrite";
    if (isPrewrite && !isEmptyRange(within(one, range))) cancelScan(turn, one.ticket);
  }
  scheduler.ingesting = [...scheduler.ingesting, { ticket, start: range.start, end: range.end }];
}

export function openRange({ scheduler }: SchedulerTurn, ticket: Ticket): void {
  scheduler.ingesting = scheduler.ingesting.filter((closed) => closed.ticket !== ticket);
}

export function rejectionByIngestion(
  { scheduler: { ingesting } }: SchedulerTurn,
  keys: readonly Key[],
): RegionError | undefined {
  if (ingesting.length === 0) return undefined;
  return ingesting.some(({ start, end }) => keys.some((key) => inRange(key, start, end)))
    ? busy()
    : undefined;
}

/** For a prewrite with a range, which also relies on the gaps between its keys. */
export const rejectionOfRange = (
  { scheduler: { ingesting } }: SchedulerTurn,
  range: KeyRange,
): RegionError | undefined =>
  ingesting.some((closed) => !isEmptyRange(within(closed, range))) ? busy() : undefined;

const busy = (): RegionError =>
  serverIsBusy("tables are being ingested into this key range", BACKOFF_MS);

/** If the result is that of an ingest entry, opens its range and answers its job. */
export function onIngestSettled(turn: SchedulerTurn, { ticket, error }: ApplyResult): void {
  if (!turn.scheduler.ingesting.some((closed) => closed.ticket === ticket)) return;
  openRange(turn, ticket);
  turn.scheduler.deleted = [];
  reply(turn, ticket, {
    method: "KvImport",
    response: ImportResponse.make({ regionError: error }),
  });
}
