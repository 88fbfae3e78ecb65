/**
 * A leader reads without asking its followers exactly while a quorum's responses give it a lease.
 */
import type { Replica } from "../../../engine/region/replica.ts";
import { type StoreStep, verify, isQuorum } from "./step.ts";

/** For a step whose only input is a read of `replica` that was admitted. */
export function checkLeaseRead(step: StoreStep, { region, raft }: Replica, isLocal: boolean): void {
  const { config, peers, history } = raft;
  const { configuration } = history.at(-1)!;
  const renews = (voter: number): boolean =>
    voter === config.id ||
    peers.some(
      ({ peer, echoedMs, leaseUntilMs }) =>
        peer === voter && step.nowMs < Math.min(leaseUntilMs, echoedMs + config.leaseMs),
    );
  if (isQuorum(configuration, (voter) => voter === config.id)) return;
  const hasLease =
    raft.role === "leader" &&
    raft.transfer === undefined &&
    raft.applied >= raft.termStart &&
    isQuorum(configuration, renews);
  if (isLocal)
    verify(
      step,
      "read index",
      hasLease ? undefined : "serves a read without a lease or a read index",
      region.id,
    );
  else
    verify(
      step,
      "redundant work",
      hasLease ? "asks for a read index although it has a lease" : undefined,
      region.id,
    );
}
