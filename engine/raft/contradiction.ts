/**
 * Detects messages that cannot occur in a correct Raft group. They come from, or go to, a peer
 * whose data directory was restored or cloned. Such a message is dropped and reported.
 */
import { createWire } from "../base/wire.ts";
import type { PeerId } from "../base/ids.ts";
import { decodeConfigurationEntry } from "./codec.ts";
import { termAt } from "./log.ts";
import type { Draft } from "./state.ts";
import type { AppendRequest, RaftMessage, SnapshotMetadata } from "./types.ts";

const CONFLICT = "its log conflicts with a committed entry";

/** Why `m` contradicts this peer's state, if it does. */
export function contradictionIn(draft: Draft, from: PeerId, m: RaftMessage): string | undefined {
  if (from === draft.config.id || from === 0) return "it has no peer id of its own";
  if (m.term < draft.term) return undefined;
  const isSameTerm = m.term === draft.term;
  if (m.type === "append_response") {
    const isBeyond =
      isSameTerm && draft.role === "leader" && !m.rejected && m.index > draft.log.last;
    return isBeyond ? "it acknowledges entries that this leader does not have" : undefined;
  }
  if (m.type !== "append_request" && m.type !== "heartbeat_request" && m.type !== "snapshot")
    return undefined;
  if (isSameTerm && draft.leader !== 0 && draft.leader !== from)
    return "it claims a term that has another leader";
  if (m.type === "append_request") return appendContradiction(draft, m);
  if (m.type === "heartbeat_request") return undefined;
  if (m.metadata.term > m.term) return "its snapshot is of a later term than its own";
  return conflictsWithCommitted(draft, m.metadata) ? CONFLICT : undefined;
}

function appendContradiction(draft: Draft, m: AppendRequest): string | undefined {
  let term = m.previousTerm;
  for (const entry of m.entries) {
    if (entry.term < term) return "the terms of its entries fall";
    term = entry.term;
    if (entry.type === "configuration" && !decodeConfigurationEntry(entry.data, createWire()))
      return "a configuration entry is malformed";
  }
  if (term > m.term) return "its entries are of a later term than its own";
  const committed = Math.min(draft.commit - m.previousIndex, m.entries.length);
  const position =
    committed > 0 ? m.entries[committed - 1]! : { index: m.previousIndex, term: m.previousTerm };
  return conflictsWithCommitted(draft, position) ? CONFLICT : undefined;
}

/** A committed entry is the same in every later leader's log (section 5.4). */
export function conflictsWithCommitted(
  { log, commit }: Draft,
  { index, term }: Pick<SnapshotMetadata, "index" | "term">,
): boolean {
  if (index > commit) return term < termAt(log, commit)!;
  return index >= log.base && term !== termAt(log, index);
}
