/**
 * A follower appends an ingest entry only when it has staged the entry's tables. So the quorum that
 * commits the entry can apply it, and so can every later leader. A follower without them keeps its
 * data and the log before the entry, and asks its leader (`resend.ts`).
 */
import type { StoreId } from "../../base/ids.ts";
import { termAt } from "../../raft/log.ts";
import { ingestionIn } from "../../region/ingest.ts";
import type { Replica } from "../../region/replica.ts";
import type { RaftEnvelope } from "../../region/types.ts";
import { requestTables } from "./receive.ts";
import type { ImportTurn } from "./turn.ts";

/** `envelope` with only the entries that `replica` may append. Undefined if it is dropped. */
export function withAppendableEntries(
  turn: ImportTurn,
  store: StoreId,
  envelope: RaftEnvelope,
  { raft }: Replica,
): RaftEnvelope | undefined {
  const { message } = envelope;
  if (message.type !== "append_request") return envelope;
  const { entries } = message;
  for (let at = 0; at < entries.length; at++) {
    const entry = entries[at]!;
    const ingestion = ingestionIn(envelope.region, entry, turn.wire);
    if (ingestion === undefined || turn.tree.staged(ingestion) !== undefined) continue;
    const isKnown = entry.index <= raft.commit || termAt(raft.log, entry.index) === entry.term;
    if (isKnown) continue;
    const continuesLog = termAt(raft.log, message.previousIndex) === message.previousTerm;
    if (at > 0 || !continuesLog || message.term !== raft.term)
      return { ...envelope, message: { ...message, entries: entries.slice(0, at) } };
    // After a response, the leader would send the entry again at once. Without one, it does so
    // after the next heartbeat, which repeats this request.
    requestTables(turn, ingestion, { peer: envelope.from, store }, entry.index);
    return undefined;
  }
  return envelope;
}
