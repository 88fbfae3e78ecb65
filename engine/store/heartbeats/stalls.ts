/** Finds replicas that make no progress, for the log and for `ctl health`. */
import { allows } from "../../base/features.ts";
import { describeProblems, withoutProblems } from "../../base/problems.ts";
import { firstIndex, isLeader, leader } from "../../raft/query.ts";
import type { Progress } from "../../raft/progress.ts";
import { isInitialized } from "../../region/descriptor.ts";
import { isDetached } from "../../region/detached.ts";
import { type Replica, storeOf } from "../../region/replica.ts";
import { noteProblem } from "../../region/turn.ts";
import { isStoreFull } from "../flow/disk-full.ts";
import type { HeartbeatsTurn } from "./turn.ts";

const NO_LEADER = "a replica has no leader";
const PENDING = "a peer stays pending";
const MERGING = "a merge does not finish";
const GRACE_MS = { [NO_LEADER]: 30_000, [PENDING]: 60_000, [MERGING]: 60_000 } as const;

/** Runs with each store heartbeat, and returns the problems that it is to carry. */
export function checkStalls(turn: HeartbeatsTurn, replicas: readonly Replica[]): readonly string[] {
  for (const replica of replicas) {
    if (isInitialized(replica.region) && !isDetached(replica)) checkReplica(turn, replica);
  }
  const { now } = turn;
  turn.problems = withoutProblems(
    turn.problems,
    ({ message, lastMs }) => message in GRACE_MS && lastMs < now.monotonicMs,
  );
  return allows(turn.level, "store_problems") ? describeProblems(turn.problems, now) : [];
}

function checkReplica(turn: HeartbeatsTurn, replica: Replica): void {
  const { region, raft, merge } = replica;
  const note = (message: keyof typeof GRACE_MS, cause: string): void =>
    noteProblem(turn, {
      message,
      subject: `region ${region.id}`,
      cause,
      graceMs: GRACE_MS[message],
    });
  if (leader(raft) === undefined) {
    const stores = region.peers.map(({ storeId }) => storeId).join(", ");
    note(
      NO_LEADER,
      `no election succeeds among stores ${stores}; a majority must be up and connected`,
    );
  }
  if (!isLeader(raft)) return;
  if (merge !== undefined)
    note(
      MERGING,
      `it is ${merge.phase}, and waits for region ${merge.other.id} and for every replica of both`,
    );
  const pending = raft.peers.find(({ matched }) => matched + 1 < firstIndex(raft));
  if (pending !== undefined) note(PENDING, pendingCause(turn, replica, pending));
}

function pendingCause(turn: HeartbeatsTurn, replica: Replica, { peer, heardMs }: Progress): string {
  const store = storeOf(replica, peer);
  if (store !== undefined && isStoreFull(turn, store)) return `store ${store} has a full disk`;
  if (turn.now.monotonicMs - heardMs > turn.config.downAfterMs)
    return `store ${store} does not answer`;
  const isSending = replica.outgoing.some(
    ({ to, sending }) => to === peer && sending !== undefined,
  );
  return `store ${store} ${isSending ? "is receiving" : "waits for"} a snapshot`;
}
