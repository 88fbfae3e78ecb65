/**
 * Applies an ingest entry (docs/design/026-ingestion.md). A quorum had staged its tables before it
 * was proposed. A replica that lacks them gets their data with a snapshot.
 */
import { FeedGap_Cause } from "../protocol/gen/metapb.ts";
import type { IngestEntry } from "./command.ts";
import { recordGap } from "./feed-gaps.ts";
import { takeOutOfService } from "./quarantine.ts";
import { regionId, type Replica } from "./replica.ts";
import { applyStateOf } from "./snapshot/restore.ts";
import type { Turn } from "./turn.ts";

/** `before` and `after` are the replica without and with the entry. */
export function applyIngest(
  turn: Turn,
  before: Replica,
  after: Replica,
  { id, start, end }: IngestEntry,
): Replica {
  const region = regionId(after);
  const { applied: index, appliedTerm: term } = after;
  const staged = turn.tree.staged({ region, term, id });
  if (staged === undefined) {
    // The entry counts as applied, so that only a snapshot with its data is accepted.
    const detail = `${LACKS_TABLES} ${index}`;
    const message = "ingested tables are missing: the replica waits for a snapshot";
    const fields = { region, peer: after.peer.id, index };
    turn.effects.push({ type: "log", level: "warn", message, fields });
    return takeOutOfService(turn, after, { file: "", offset: 0, detail });
  }
  const hasVersions = staged.tables.some(({ cf }) => cf === "write");
  const next = hasVersions
    ? recordGap(turn, after, FeedGap_Cause.Ingestion, { start, end })
    : after;
  // The memtable is frozen with the apply states of the registry.
  turn.replicas.put(before);
  turn.tree.ingest(staged.tables, applyStateOf(turn, next), staged);
  // A later freeze in this step must not take the apply state back.
  turn.replicas.put(next);
  return next;
}

export const LACKS_TABLES = "this replica has not received the tables of Raft entry";
