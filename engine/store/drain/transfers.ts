/**
 * The clean stop of a store. It replicates its in-memory pessimistic locks and transfers its
 * leaders, so that no transaction loses a lock and no region waits for an election timeout.
 */
import { idKey } from "../../base/big-endian.ts";
import * as tree from "../../base/tree.ts";
import { isLeader, quorumActive } from "../../raft/query.ts";
import { drive } from "../../region/drive.ts";
import { regionId } from "../../region/replica.ts";
import { mayVoidMemoryLocks, proposeMemoryLocks } from "../locks/memory.ts";
import { transferTargets } from "../scheduler/hand-over.ts";
import { wake } from "../../region/wake.ts";
import { bestSuccessors } from "./successors.ts";
import type { DrainTurn } from "./turn.ts";
import { announceStop } from "../pd/heartbeat-timer.ts";
import { assert } from "../../base/assert.ts";

/** When all stores stop together, leaders must not circle between them. */
const MAX_ATTEMPTS = 3;
const TRANSFERS_IN_FLIGHT = 128;
/** The longest wait for PD to say which stores should lead. */
const RANKS_MS = 1000;

export function beginDrain(turn: DrainTurn): void {
  turn.drain ??= { attempts: tree.empty(), isDone: false };
  announceStop(turn);
}

export function tickDrain(turn: DrainTurn): void {
  const { drain } = turn;
  if (drain === undefined) return;
  const { stoppingSince } = turn.pd;
  assert(stoppingSince !== undefined, "a draining store has announced its stop");
  const now = turn.now.monotonicMs;
  const attempts = tree.edit(drain.attempts);
  let busy = 0;
  for (const id of turn.replicas.all().map(regionId)) {
    if (busy === TRANSFERS_IN_FLIGHT) break;
    const found = turn.replicas.get(id);
    if (found === undefined || !isLeader(found.raft)) continue;
    const replica = wake(turn, found);
    if (!quorumActive(replica.raft, now)) continue;
    const targets = transferTargets(turn, replica);
    const attempt = attempts.get(idKey(id)) ?? 0;
    const { transfer } = replica.raft;
    if (transfer !== undefined && targets.includes(transfer.to)) {
      busy += 1;
    } else if (attempt < (targets.length === 0 ? 1 : MAX_ATTEMPTS)) {
      busy += 1;
      if (
        replica.raft.peers.length > 1 &&
        drain.ranks === undefined &&
        now - stoppingSince < RANKS_MS
      )
        continue;
      const mustWait = mayVoidMemoryLocks(turn, replica);
      if (mustWait && now - stoppingSince < turn.regionConfig.raft.electionMs) continue;
      attempts.set(idKey(id), attempt + 1);
      const current = proposeMemoryLocks(turn, replica);
      // A transfer that has failed must not be repeated, so later attempts try all targets.
      const choices = attempt === 0 ? bestSuccessors(turn, drain.ranks, replica, targets) : targets;
      const to = choices[(busy + attempt) % choices.length];
      if (current !== undefined && to !== undefined)
        drive(turn, current, { type: "transfer_leader", to });
    } else if (replica.pending.some(({ callers }) => callers.length === 0)) {
      // No peer can take over, but the locks must reach the log.
      busy += 1;
    }
  }
  turn.drain = { ...drain, attempts: attempts.done(), isDone: busy === 0 };
}
