/**
 * Ends the log backups of release 0.3.0 before they store a value without its expiry.
 *
 * Release 0.4.0 stores the expiry, but subscribes in the same way. So both get an event with an
 * `error` and, after it, `idle`. In 0.4.0 these are one `oneof`: the later field wins, and a log
 * backup ignores it. Release 0.3.0 skips the unknown field and reads the error.
 */
import { OLD_BACKUP } from "../../mvcc/expiry.ts";
import { type ChangeDataRequest, Event, type Event_Row } from "../../protocol/gen/cdcpb.ts";
import { hasSeenExpiry } from "../pd/expiry-report.ts";
import { finalError } from "./errors.ts";
import type { FeedTurn } from "./turn.ts";

/**
 * The event that must precede `rows`, if any. Rows without an expiry count too, once the store has
 * seen one: after a gap, a log backup scans its range.
 */
export function oldBackupError(
  turn: FeedTurn,
  { complete, omitOldValues, knowsExpiry, allowsIdle, regionId, requestId }: ChangeDataRequest,
  rows: readonly Event_Row[],
): Event | undefined {
  // The watches of 0.3.0 ask for old values.
  if (knowsExpiry || allowsIdle || !complete || !omitOldValues || rows.length === 0)
    return undefined;
  if (!hasSeenExpiry(turn) && rows.every(({ expiresAtMs }) => expiresAtMs === 0)) return undefined;
  const event = { case: "error", value: finalError(OLD_BACKUP) } as const;
  return Event.make({ regionId, requestId, event, idle: {} });
}
