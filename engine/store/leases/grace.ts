/** How much longer than an election timeout a store waits for the others (`raft/delays.ts`). */
import type { StoreId } from "../../base/ids.ts";
import { graceMs, NO_DELAYS, withDelay, withReachability } from "../../raft/delays.ts";
import { type Replica, storeOf } from "../../region/replica.ts";
import type { LeasesTurn } from "./turn.ts";

export const graceForStore = (
  { delays, now, regionConfig }: LeasesTurn,
  store: StoreId | undefined,
): number => graceMs(delays, now.monotonicMs, regionConfig.raft.electionMs, store);

/** A follower waits for its leader, and the other roles for a quorum. */
export const graceOf = (turn: LeasesTurn, replica: Replica): number =>
  turn.delays === NO_DELAYS ? 0 : graceForStore(turn, storeOf(replica, replica.raft.leader));

/** A keepalive waits in the same queues, sockets and steps as Raft's messages. */
export function recordRoundTrip(turn: LeasesTurn, sentAt: number): void {
  const now = turn.now.monotonicMs;
  turn.delays = withDelay(turn.delays, now, now - sentAt, turn.regionConfig.raft.electionMs);
}

export function recordReachability(turn: LeasesTurn, store: StoreId, isReachable: boolean): void {
  turn.delays = withReachability(turn.delays, store, isReachable);
}
