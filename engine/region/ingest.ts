/**
 * Finds and applies ingest entries (docs/design/regions.md#ingestion). A replica has the tables of
 * each such entry in its log, unless it has appended the entry below feature level 9.
 */
import { nextIndex, type RegionId } from "../base/ids.ts";
import type { Wire } from "../base/wire.ts";
import { FeedGap_Cause } from "../protocol/gen/metapb.ts";
import { entryAt } from "../raft/log.ts";
import type { Entry } from "../raft/types.ts";
import { isSameIngestion } from "../storage/lsm/staged.ts";
import type { IngestionId } from "../storage/lsm/types.ts";
import { type IngestEntry, tupleEntryIn } from "./command.ts";
import { recordGap } from "./feed-gaps.ts";
import { takeOutOfService } from "./quarantine.ts";
import { regionId, type Replica } from "./replica.ts";
import { applyStateOf } from "./restore-snapshot.ts";
import type { Turn } from "./turn.ts";

/** The tables that `entry` ingests, if any. */
export function ingestionIn(region: RegionId, entry: Entry, wire: Wire): IngestionId | undefined {
  const command = entry.type === "normal" ? tupleEntryIn(entry.data, wire) : undefined;
  return command?.type === "ingest" ? { region, term: entry.term, id: command.id } : undefined;
}

/** True if an entry that the replica has logged and not applied names these tables. */
export function needsTables({ raft, applied }: Replica, tables: IngestionId, wire: Wire): boolean {
  for (let index = nextIndex(applied); index <= raft.log.last; index = nextIndex(index)) {
    const named = ingestionIn(tables.region, entryAt(raft.log, index), wire);
    if (named !== undefined && isSameIngestion(named, tables)) return true;
  }
  return false;
}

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
