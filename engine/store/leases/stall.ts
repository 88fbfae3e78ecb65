/**
 * A store that was not running could not hear its peers. It adds that time to its timeouts, or its
 * leaders would step down and its followers campaign, and cause the next stall. No lease changes.
 */
import { withLateTick } from "../../raft/delays.ts";
import { withStall } from "../../raft/quiescence.ts";
import { withRaft } from "../../region/replica.ts";
import { setLeases } from "./state.ts";
import type { LeasesTurn } from "./turn.ts";

/** Call first in a tick. Returns the time since the previous one, which may have been skipped. */
export function discountStall(turn: LeasesTurn, skipped: number): number {
  const now = turn.now.monotonicMs;
  const sinceTickMs = now - (turn.leases.tickedAt ?? now) - skipped * turn.storeConfig.tickMs;
  setLeases(turn, { tickedAt: now });
  const stallMs = sinceTickMs - turn.storeConfig.tickMs;
  const { heartbeatMs, electionMs } = turn.regionConfig.raft;
  turn.delays = withLateTick(turn.delays, now, stallMs, electionMs);
  if (stallMs < heartbeatMs) return sinceTickMs;
  const { replicas } = turn;
  for (const replica of replicas.active()) {
    replicas.put(withRaft(replica, withStall(replica.raft, now, stallMs)));
  }
  const contacts = new Map(replicas.activity.contacts);
  for (const [store, contact] of contacts) {
    contacts.set(store, { ...contact, seenAt: Math.min(now, contact.seenAt + stallMs) });
  }
  replicas.activity = { ...replicas.activity, contacts };
  return sinceTickMs;
}
