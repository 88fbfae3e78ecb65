/**
 * Replaces the replicas with latent damage, one at a time, without stopping their regions. A leader
 * first transfers its leadership. A follower quarantines itself to request a snapshot, and still
 * votes and appends. It returns to service as soon as the region may need it: when its leader
 * changes, falls silent or has damage too.
 */
import { assert } from "../../base/assert.ts";
import type { RegionId } from "../../base/ids.ts";
import { isLeader, leader } from "../../raft/query.ts";
import type { RaftState } from "../../raft/state.ts";
import { isDetached } from "../../region/detached.ts";
import { drive } from "../../region/drive.ts";
import { sendMessage } from "../../region/envelope.ts";
import { pendingSplit } from "../../region/pending-split.ts";
import { takeOutOfService } from "../../region/quarantine.ts";
import { regionId, type Replica, withReplica } from "../../region/replica.ts";
import { wake } from "../../region/wake.ts";
import { REREAD_MS, returnToService } from "../disk/damage.ts";
import { latentDamage, latentDamageIn, replicasToRepair } from "../disk/latent-damage.ts";
import { handOver } from "../scheduler/hand-over.ts";
import type { Repairs } from "./state.ts";
import type { VerifierTurn } from "./turn.ts";

/**
 * The pause before a round doubles. The first lets a repeated read show that a fault has passed.
 */
const FIRST_PAUSE_MS = 2 * REREAD_MS;
const MAX_PAUSE_MS = 300_000;

/** Call before the replicas' ticks, so that a follower campaigns with its data. */
export function tickRepairs(turn: VerifierTurn): void {
  checkRepair(turn);
  const { repairs } = turn.verifier;
  if (repairs?.stage === "receiving") return;
  if (latentDamage(turn.storage).length === 0) {
    if (repairs !== undefined) setRepairs(turn, undefined);
  } else if (repairs === undefined) awaitRound(turn, 0);
  else if (turn.now.monotonicMs >= repairs.dueAt) tryNext(turn, repairs);
}

/** Ends the wait for a snapshot if it has arrived, or must not go on. Call in each step. */
export function checkRepair(turn: VerifierTurn): void {
  const { repairs } = turn.verifier;
  if (repairs?.stage !== "receiving") return;
  const now = turn.now.monotonicMs;
  const replica = turn.replicas.get(repairs.region);
  if (replica?.damaged?.isVoluntary === true && !isDetached(replica)) {
    const { raft, incoming } = replica;
    const endsAt = Math.max(
      repairs.dueAt,
      (incoming?.pieceAt ?? -Infinity) + turn.regionConfig.snapshotGiveUpMs,
    );
    if (hasLiveLeader(raft, now) && raft.term === repairs.term && now < endsAt) return;
    returnToService(turn, replica);
  }
  const isRepaired = replica !== undefined && !turn.tree.hasLatentDamage(replica.region);
  if (isRepaired) {
    const message = "a replica with a damaged table is repaired";
    turn.effects.push({ type: "log", level: "info", message, fields: { region: repairs.region } });
  }
  setRepairs(turn, {
    ...repairs,
    round: isRepaired ? 0 : repairs.round,
    stage: "done",
    dueAt: now,
  });
}

/** The leader has no intact data either. */
export function onRepairRefused(turn: VerifierTurn, replica: Replica): void {
  if (replica.damaged?.isVoluntary === true) returnToService(turn, replica);
}

const hasLiveLeader = (raft: RaftState, nowMs: number): boolean =>
  raft.role === "follower" &&
  leader(raft) !== undefined &&
  nowMs - raft.heardMs < raft.config.electionMs;

function tryNext(turn: VerifierTurn, { round, region: last, stage }: Repairs): void {
  const found = replicasToRepair(turn).find(
    ({ region: { id }, raft }) =>
      id > last || (id === last && stage === "transferring" && !isLeader(raft)),
  );
  if (found === undefined) return awaitRound(turn, last === 0 ? 0 : round + 1);
  const now = turn.now.monotonicMs;
  const region = regionId(found);
  setRepairs(turn, { round, region, stage: "done", dueAt: now });
  if (isDetached(found) || found.merge !== undefined || found.region.peers.length < 2) return;
  const replica = wake(turn, found);
  const { term, config } = replica.raft;
  if (isLeader(replica.raft)) {
    handOver(turn, replica, round);
    setRepairs(turn, { round, region, stage: "transferring", dueAt: now + config.electionMs });
  } else if (mayRequestSnapshot(turn, replica)) {
    requestSnapshot(turn, replica);
    // The leader may need long to generate it.
    const dueAt = now + (round + 1) * turn.regionConfig.snapshotGiveUpMs;
    setRepairs(turn, { round, region, stage: "receiving", term, dueAt });
  }
}

const mayRequestSnapshot = (turn: VerifierTurn, replica: Replica): boolean =>
  hasLiveLeader(replica.raft, turn.now.monotonicMs) &&
  (replica.raft.restoring ?? replica.incoming) === undefined &&
  replica.pending.length === 0 &&
  pendingSplit(turn, replica) === undefined;

function requestSnapshot(turn: VerifierTurn, replica: Replica): void {
  const damage = latentDamageIn(turn.storage, replica.region);
  assert(damage !== undefined, "only a damaged replica is replaced");
  const stopped = takeOutOfService(turn, replica, damage);
  const damaged = { ...stopped.damaged!, isVoluntary: true } as const;
  drive(turn, withReplica(stopped, { damaged }), { type: "request_snapshot" });
  // Raft asks at the next heartbeat, but a hibernating leader sends none.
  const { leader: to, term, applied: index } = replica.raft;
  sendMessage(turn, replica, to, { type: "snapshot_request", term, index });
}

function awaitRound(turn: VerifierTurn, round: number): void {
  const pauseMs = Math.min(FIRST_PAUSE_MS << Math.min(round, 10), MAX_PAUSE_MS);
  setRepairs(turn, {
    round,
    region: 0 as RegionId,
    stage: "done",
    dueAt: turn.now.monotonicMs + pauseMs,
  });
}

function setRepairs(turn: VerifierTurn, repairs: Repairs | undefined): void {
  turn.verifier = { ...turn.verifier, repairs };
}
