/** Finds replicas that make no progress, for the log and for `ctl health`. */
import * as idMap from "../../base/id-map.ts";
import type { StoreId } from "../../base/ids.ts";
import {
  describeProblems,
  MAX_SUBJECTS,
  NO_LEADER,
  SILENT_STORE,
  withoutProblems,
} from "../../base/problems.ts";
import { firstIndex, isLeader, leader } from "../../raft/query.ts";
import type { Progress } from "../../raft/progress.ts";
import { isInitialized } from "../../region/descriptor.ts";
import { isDetached } from "../../region/detached.ts";
import { type Replica, storeOf } from "../../region/replica.ts";
import { noteProblem } from "../../region/turn.ts";
import { isStoreFull } from "../flow/disk-full.ts";
import type { HeartbeatsTurn } from "./turn.ts";

const PENDING = "a peer stays pending";
const MERGING = "a merge does not finish";
const GRACE_MS = {
  [NO_LEADER]: 30_000,
  [PENDING]: 60_000,
  [MERGING]: 60_000,
  // Two heartbeats must observe it, because this process may have been paused before the first.
  [SILENT_STORE]: 1000,
} as const;
/** After this many election timeouts without a response, a store counts as silent. */
const SILENT_TIMEOUTS = 2;

/** Runs with each store heartbeat, and returns the problems that it is to carry. */
export function checkStalls(turn: HeartbeatsTurn, replicas: readonly Replica[]): readonly string[] {
  const known = new Set(turn.problems.map(({ subject }) => subject));
  let leaderless = 0;
  for (const replica of replicas) {
    if (!isInitialized(replica.region) || isDetached(replica)) continue;
    // After a start no replica has a leader, but only a few subjects are kept.
    const isSurplus = leader(replica.raft) === undefined && ++leaderless > MAX_SUBJECTS;
    if (!isSurplus || known.has(`region ${replica.region.id}`)) checkReplica(turn, replica);
  }
  checkSilentStores(turn);
  const { now } = turn;
  turn.problems = withoutProblems(
    turn.problems,
    ({ message, lastMs }) => message in GRACE_MS && lastMs < now.monotonicMs,
  );
  return describeProblems(turn.problems, now);
}

/** Reports the stores that none of this store's leaders hears from. They may still reach PD. */
function checkSilentStores(turn: HeartbeatsTurn): void {
  const sinceMs = turn.now.monotonicMs - SILENT_TIMEOUTS * turn.regionConfig.raft.electionMs;
  const { contacts } = turn.replicas.activity;
  const replicas = [...turn.replicas.active()];
  const { byId } = turn.replicas.done();
  for (const [store, { seenAt }] of contacts) {
    if (seenAt >= sinceMs) continue;
    // Hibernating leaders hear a store by its keepalives, so one of them stands for all.
    const id = idMap.findId(
      byId,
      0,
      (one) => leads(one) && one.region.peers.some(({ storeId }) => storeId === store),
    );
    if (id !== undefined) replicas.push(idMap.get(byId, id)!);
  }
  const isHeard = new Map<StoreId, boolean>();
  for (const replica of replicas.filter(leads)) {
    for (const { peer, heardMs } of replica.raft.peers) {
      const store = storeOf(replica, peer);
      if (store === undefined || isHeard.get(store) === true) continue;
      isHeard.set(store, Math.max(heardMs, contacts.get(store)?.seenAt ?? heardMs) >= sinceMs);
    }
  }
  for (const [store, heard] of isHeard) {
    if (heard) continue;
    noteProblem(turn, {
      message: SILENT_STORE,
      subject: `store ${store}`,
      cause: "it is down, frozen or cut off from this store",
      graceMs: GRACE_MS[SILENT_STORE],
    });
  }
}

const leads = (replica: Replica): boolean => isLeader(replica.raft) && !isDetached(replica);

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
  if (turn.now.monotonicMs - heardMs > turn.regionConfig.downAfterMs)
    return `store ${store} does not answer`;
  const isSending = replica.outgoing.some(
    ({ to, sending }) => to === peer && sending !== undefined,
  );
  return `store ${store} ${isSending ? "is receiving" : "waits for"} a snapshot`;
}
