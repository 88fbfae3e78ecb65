/**
 * Why a peer refused a vote or did not act on a message, and the log lines that say so. A node has
 * thousands of peers, so the limit on those lines is for the node.
 */
import type { LogEffect } from "../base/log.ts";
import type { Now } from "../base/time.ts";
import { describeMessage } from "./describe.ts";
import type { Rejected, RejectionReason } from "./types.ts";

export const REFUSED_VOTE = "Raft refused a vote";
export const REJECTED_MESSAGE = "Raft rejected a message";

/** Each reason is logged this often in a window, so a frequent one hides no other. */
const LINES_PER_WINDOW = 3;
const WINDOW_MS = 10_000;

const SENTENCES: Readonly<Record<RejectionReason, string>> = {
  stale_term: "its term is out of date",
  lease: "the leader's lease may still be valid",
  restarted: "this peer has just started, and a lease from before may still be valid",
  already_voted: "this peer has voted for another candidate in this term",
  has_leader: "this term has a leader",
  log_behind: "the candidate's log is behind this peer's",
  lower_priority: "the candidate has an equal log and a lower priority",
  log_mismatch: "this peer's log lacks the previous entry",
  stale_transfer: "the transfer is out of date, or this peer has just started",
  cannot_campaign: "this peer is no voter, or is restoring a snapshot",
  restoring: "this peer is restoring another snapshot",
  stale_snapshot: "this peer has committed the snapshot's index",
  not_leader: "this peer is not the leader",
  not_member: "the sender is not in the configuration",
};

interface Window {
  /** This time is on the monotonic clock. */
  readonly startMs: number;
  readonly count: number;
}

export type RejectionLog = Readonly<Partial<Record<RejectionReason, Window>>>;

interface Logging {
  readonly now: Now;
  readonly effects: { push(effect: LogEffect): unknown };
}

/** Counts the rejection, and logs it within the limit. `group` is a region, or "pd". */
export function withRejection(
  known: RejectionLog,
  group: number | "pd",
  rejected: Rejected,
  { now, effects }: Logging,
): RejectionLog {
  const { from, message, reason, term, vote, lastIndex, lastTerm } = rejected;
  const last = known[reason];
  const isOpen = last !== undefined && now.monotonicMs - last.startMs < WINDOW_MS;
  const window = isOpen
    ? { startMs: last.startMs, count: last.count + 1 }
    : { startMs: now.monotonicMs, count: 1 };
  if (window.count <= LINES_PER_WINDOW) {
    const suppressed = (last?.count ?? 0) - LINES_PER_WINDOW;
    effects.push({
      type: "log",
      level: "info",
      message: message.type === "vote_request" ? REFUSED_VOTE : REJECTED_MESSAGE,
      fields: {
        ...(group !== "pd" && { region: group }),
        reason: SENTENCES[reason],
        from_peer: from,
        received: describeMessage(message),
        term,
        vote,
        last_index: lastIndex,
        last_term: lastTerm,
        ...(suppressed > 0 && { suppressed }),
      },
    });
  }
  return { ...known, [reason]: window };
}
