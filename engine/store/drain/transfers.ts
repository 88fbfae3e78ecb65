/**
 * The clean stop of a store. It replicates its in-memory pessimistic locks and transfers its
 * leaders, so that no transaction loses a lock and no region waits for an election timeout.
 */
import { idKey } from "../../base/big-endian.ts";
import * as idMap from "../../base/id-map.ts";
import * as tree from "../../base/tree.ts";
import { NEVER_MS } from "../../raft/progress.ts";
import { isLeader, quorumActive } from "../../raft/query.ts";
import { drive } from "../../region/drive.ts";
import { regionId, type Replica } from "../../region/replica.ts";
import { mayVoidMemoryLocks, proposeMemoryLocks } from "../locks/memory.ts";
import { transferTargets } from "../scheduler/hand-over.ts";
import { wake } from "../../region/wake.ts";
import type { DrainTurn } from "./turn.ts";
import { announceStop } from "../pd/heartbeat-timer.ts";
import { assert } from "../../base/assert.ts";
import type { RegionId } from "../../base/ids.ts";
import { hasClients } from "../leases/wake-queue.ts";
import type { Drain } from "./state.ts";

/** When all stores stop together, leaders must not circle between them. */
const MAX_ATTEMPTS = 3;
const TRANSFERS_IN_FLIGHT = 128;
/**
 * Beside clients, idle leaders are transferred at this rate, or at the one that takes `SPREAD_MS`
 * if that is higher. `docker stop` waits for only 10 s.
 */
const TRANSFERS_PER_SECOND = 160;
const SPREAD_MS = 8000;
/**
 * A transferred region costs heartbeats until it hibernates again. So stores that fall behind get
 * no further leaders while so many replicas have just woken: beside clients, and otherwise.
 */
const [AWAKE_BESIDE_CLIENTS, MAX_AWAKE] = [48, 512];
/** After this time the transfers go first, because the runtime stops waiting for them at 20 s. */
const CLIENTS_FIRST_MS = 15_000;

export function beginDrain(turn: DrainTurn): void {
  const leaders = leadersAmong(turn.replicas.all());
  turn.drain ??= { attempts: tree.empty(), leaders, woken: 0, isDone: false };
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
  const { leaders } = drain;
  const woken = wakeLeaders(turn, drain, now - stoppingSince);
  const hasMore = woken < leaders.length;
  // A leader may have hibernated again, by a request from before the stop.
  for (const id of leadersAmong(hasMore ? turn.replicas.active() : turn.replicas.all())) {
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
      const mustWait = mayVoidMemoryLocks(turn, replica);
      if (mustWait && now - stoppingSince < turn.regionConfig.raft.electionMs) continue;
      attempts.set(idKey(id), attempt + 1);
      const current = proposeMemoryLocks(turn, replica);
      const to = targets[(busy + attempt) % targets.length];
      if (current !== undefined && to !== undefined)
        drive(turn, current, { type: "transfer_leader", to });
    } else if (replica.pending.some(({ callers }) => callers.length === 0)) {
      // No peer can take over, but the locks must reach the log.
      busy += 1;
    }
  }
  turn.drain = { attempts: attempts.done(), leaders, woken, isDone: busy === 0 && !hasMore };
}

const leadersAmong = (replicas: readonly Replica[]): readonly RegionId[] =>
  replicas.filter(({ raft }) => isLeader(raft)).map(regionId);

/** Wakes the leaders whose turn has come, and returns the next `Drain.woken`. */
function wakeLeaders(turn: DrainTurn, { leaders, woken }: Drain, elapsedMs: number): number {
  const perMs = Math.max(TRANSFERS_PER_SECOND / 1000, leaders.length / SPREAD_MS);
  const yields = hasClients(turn) && elapsedMs < CLIENTS_FIRST_MS;
  const due = yields ? Math.ceil(perMs * elapsedMs) : leaders.length;
  const inFlight = turn.replicas.active().filter(({ raft }) => raft.transfer !== undefined).length;
  const room = Math.min(
    TRANSFERS_IN_FLIGHT - inFlight,
    (yields ? AWAKE_BESIDE_CLIENTS : MAX_AWAKE) - justWoken(turn),
  );
  const next = leaders.slice(woken, Math.min(due, woken + Math.max(0, room)));
  for (const region of next) {
    const replica = turn.replicas.get(region);
    if (replica !== undefined && isLeader(replica.raft)) wake(turn, replica);
  }
  return woken + next.length;
}

/** Those that requests keep awake do not count. */
function justWoken({ replicas, now, regionConfig }: DrainTurn): number {
  const sinceMs = now.monotonicMs - regionConfig.raft.electionMs;
  const awake = idMap.values(replicas.activity.awake);
  return awake.filter(({ busyAt, requestedAt }) => busyAt > sinceMs && requestedAt === NEVER_MS)
    .length;
}
