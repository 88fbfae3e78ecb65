/**
 * Ranges that are closed for the ingestion of tables. Transactional writes there are rejected from
 * the check for conflicts until the ingest entry is applied: they would not see its versions.
 */
import { inRange, type Key } from "../../base/bytes.ts";
import type { Ticket } from "../../base/ids.ts";
import type { KeyRange } from "../../base/range.ts";
import { ImportResponse } from "../../protocol/gen/kvrpcpb.ts";
import { type RegionError, serverIsBusy } from "../../region/errors.ts";
import { type ApplyResult, reply } from "../../region/turn.ts";
import type { SchedulerTurn } from "./turn.ts";

const BACKOFF_MS = 20;

/** The entry is proposed with the same ticket. */
export function closeRange({ scheduler }: SchedulerTurn, ticket: Ticket, range: KeyRange): void {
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
    ? serverIsBusy("tables are being ingested into this key range", BACKOFF_MS)
    : undefined;
}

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
