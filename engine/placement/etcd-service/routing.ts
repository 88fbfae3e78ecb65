/**
 * What a member does with an etcd call that needs the leader. etcd clients spread their calls over
 * all members and do not repeat a refused write, so a follower forwards, and waits out an election.
 */
import { type EtcdError, LEADER_CHANGED, NO_LEADER } from "../etcd/errors.ts";

const ELECTION_WAIT_MS = 5000;
const MAX_WAITING_BYTES = 32 << 20;
/** Counted for each waiting message besides its size. */
export const MESSAGE_OVERHEAD_BYTES = 4096;

/** `Leader` names a member, this one included. */
export interface RoutedCall<Leader> {
  /** The leader that has the call. Undefined while the call waits. */
  readonly target: Leader | undefined;
  readonly ageMs: number;
}

export type Routing<Leader> =
  { readonly type: "keep" } | { readonly type: "pass"; readonly to: Leader } | EtcdError;

/** `waitingBytes` is the size of all calls that wait on this member. */
export function routeCall<Leader>(
  { target, ageMs }: RoutedCall<Leader>,
  leader: Leader | undefined,
  waitingBytes: number,
): Routing<Leader> {
  // The old leader may be unreachable and never answer.
  if (target !== undefined) return target === leader ? { type: "keep" } : LEADER_CHANGED;
  if (leader !== undefined) return { type: "pass", to: leader };
  return ageMs > ELECTION_WAIT_MS || waitingBytes > MAX_WAITING_BYTES
    ? NO_LEADER
    : { type: "keep" };
}
