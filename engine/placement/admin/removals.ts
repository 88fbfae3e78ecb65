/**
 * Member removals whose leadership ended before they were applied. That is the rule when a leader
 * removes itself, so the answer waits for the outcome instead of reporting "not leader" at once.
 */
import type { PeerId, Ticket } from "../../base/ids.ts";
import { findPeer } from "../catalog/peers.ts";
import type { Turn } from "../turn.ts";

const WAIT_ELECTIONS = 2;

export function awaitRemoval({ draft, now }: Turn, ticket: Ticket, member: PeerId): void {
  const deadlineMs = now.monotonicMs + WAIT_ELECTIONS * draft.config.raft.electionMs;
  draft.awaitedRemovals = [...draft.awaitedRemovals, { ticket, member, deadlineMs }];
}

/** Call at the end of a step. A removal that is not applied in time gets `refusal`. */
export function answerRemovals({ draft, now, effects }: Turn, refusal: string): void {
  if (draft.awaitedRemovals.length === 0) return;
  draft.awaitedRemovals = draft.awaitedRemovals.filter(({ ticket, member, deadlineMs }) => {
    const ok = findPeer(draft.catalog.peers, member)?.role === "removed";
    if (!ok && !draft.stopped && now.monotonicMs < deadlineMs) return true;
    effects.push({ type: "admin_done", ticket, ok, message: ok ? "" : refusal });
    return false;
  });
}
