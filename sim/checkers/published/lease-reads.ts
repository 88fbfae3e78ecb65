/**
 * A leader reads without asking its followers exactly while a quorum's responses give it a lease.
 */
import type { Context } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import type { RaftState } from "../../../engine/raft/state.ts";
import type { Replica } from "../../../engine/region/replica.ts";
import {
  CHANGED,
  isQuorum,
  replicaIn,
  SEVERAL_INPUTS,
  type StoreStep,
  unjudged,
  verify,
} from "../published-step.ts";

/** A read that is answered in the step in which it arrives has had no time for a read index. */
export function checkLocalRead(
  step: StoreStep,
  call: TikvCall,
  { staleRead }: Context,
  { region, raft }: Replica,
): void {
  const { inputs } = step;
  if (!inputs.some((input) => input.type === "request" && input.call === call)) return;
  const old = inputs.length > 1 ? replicaIn(step.before, region.id)?.raft : raft;
  if (
    old?.term !== raft.term ||
    old.role !== raft.role ||
    old.history !== raft.history ||
    old.transfer !== raft.transfer
  )
    return void unjudged(step, "read index", CHANGED);
  if (hasLease(step, old) !== false || hasLease(step, raft) !== false)
    return verify(step, "read index", undefined);
  // Within one step, a safe ts or the support of a store can be both given and taken back.
  const isSupport = (input: StoreStep["inputs"][number]): boolean =>
    input.type === "received" && input.message.type.startsWith("hibernate");
  if (inputs.length > 1 && (staleRead || inputs.some(isSupport)))
    unjudged(step, "read index", SEVERAL_INPUTS);
  else verify(step, "read index", "serves a read without a lease or a read index", region.id);
}

/** For a step whose only input is a read for which the replica has asked for a read index. */
export function checkNeedlessReadIndex(step: StoreStep, { region, raft }: Replica): void {
  const problem = hasLease(step, raft)
    ? "asks for a read index although it has a lease"
    : undefined;
  verify(step, "redundant work", problem, region.id);
}

/** Undefined for a sole voter, which needs none. */
function hasLease(step: StoreStep, raft: RaftState): boolean | undefined {
  const { config, peers, history } = raft;
  const { configuration } = history.at(-1)!;
  const renews = (voter: number): boolean =>
    voter === config.id ||
    peers.some(
      ({ peer, echoedMs, leaseUntilMs }) =>
        peer === voter && step.nowMs < Math.min(leaseUntilMs, echoedMs + config.leaseMs),
    );
  if (isQuorum(configuration, (voter) => voter === config.id)) return undefined;
  return (
    raft.role === "leader" &&
    raft.transfer === undefined &&
    raft.applied >= raft.termStart &&
    isQuorum(configuration, renews)
  );
}
