/** A leader sends the tables of an ingestion to its followers (`region/transfer.ts`). */
import type { PeerId, StoreId } from "../../base/ids.ts";
import { quorumValue } from "../../raft/quorum.ts";
import { configuration, isLeader, term } from "../../raft/query.ts";
import { peerIdOf, storeIdOf } from "../../region/descriptor.ts";
import { needsTables } from "../../region/ingest.ts";
import type { IngestAck, IngestAddress } from "../../region/ingest-messages.ts";
import type { Replica } from "../../region/replica.ts";
import {
  openWindow,
  pieceCount,
  postponed,
  repeatPiece,
  slideWindow,
} from "../../region/transfer.ts";
import { markBusy, wake } from "../../region/wake.ts";
import { isSameIngestion } from "../../storage/lsm/staged.ts";
import type { IngestionId, StagedTables } from "../../storage/lsm/types.ts";
import { setJob } from "./jobs.ts";
import { isSilent, sendPieces, windowOf } from "./pieces.ts";
import { continueResend, onTablesMissing, postponeResend } from "./resend.ts";
import type { Follower, IngestJob, Sending } from "./state.ts";
import type { ImportTurn } from "./turn.ts";

/**
 * A follower that answers Raft is awaited for this fraction of `snapshotGiveUpMs` without progress.
 */
const PATIENCE = 1 / 3;

export function beginSending(
  turn: ImportTurn,
  job: IngestJob,
  staged: StagedTables,
  replica: Replica,
): void {
  const moved = openWindow(turn.now.monotonicMs);
  const followers = replica.region.peers
    .filter(({ id }) => id !== replica.peer.id)
    .map((peer): Follower => {
      const to = { peer: peerIdOf(peer), store: storeIdOf(peer), status: "sending" } as const;
      return sendPieces(turn, replica, staged, { ...to, ...moved.window }, moved);
    });
  setJob(turn, { ...job, tables: { phase: "sending", staged, followers } });
}

/** The job that may still propose these tables, or waits for their entry. */
export const jobOf = ({ imports }: ImportTurn, ingestion: IngestionId): IngestJob | undefined =>
  imports.jobs.find(
    (job): job is IngestJob =>
      job.type === "ingest" &&
      job.tables !== undefined &&
      "staged" in job.tables &&
      isSameIngestion(job.tables.staged, ingestion),
  );

/** True if this leader has applied the entry for these tables, or will never propose one. */
export const isSettled = (turn: ImportTurn, replica: Replica, ingestion: IngestionId): boolean =>
  isLeader(replica.raft) &&
  term(replica.raft) === ingestion.term &&
  replica.damaged === undefined &&
  jobOf(turn, ingestion) === undefined &&
  !needsTables(replica, ingestion, turn.wire);

export function onIngestAck(turn: ImportTurn, store: StoreId, ack: IngestAck): void {
  const { region, from, to, id, status } = ack;
  const replica = turn.replicas.get(region);
  if (replica?.peer.id !== to) return;
  if (status === "writing") return postponeIngestion(turn, { ...ack, from: to, to: from });
  if (status === "missing") return onTablesMissing(turn, store, ack, replica);
  continueResend(turn, ack, replica);
  if ((status === "staged" || status === "waiting") && isSettled(turn, replica, ack)) {
    const address = { region, from: to, to: from, term: ack.term, id };
    const message = { type: "ingest_release", ...address, index: replica.applied } as const;
    turn.effects.push({ type: "send", to: store, message });
  }
  const job = jobOf(turn, ack);
  if (job?.tables?.phase !== "sending" || status === "waiting") return;
  const { staged } = job.tables;
  const activeAt = status === "more" ? turn.now.monotonicMs : job.activeAt;
  update(turn, { ...job, activeAt }, job.tables, (follower) => {
    if (follower.peer !== from) return follower;
    if (status === "staged") return { ...follower, status };
    if (follower.status !== "sending") return follower;
    if (status === "refused") return { ...follower, status: "failed" };
    const last = pieceCount(staged.tables, turn.regionConfig.chunkBytes);
    const moved = slideWindow(follower, ack.next, last, windowOf(turn), turn.now.monotonicMs);
    return moved === undefined ? follower : sendPieces(turn, replica, staged, follower, moved);
  });
}

/**
 * `piece` is in transit or being written, and is not repeated. Once a quorum has the tables, that
 * time does count against a follower's patience: one slow store must not hold up the ingestion.
 */
export function postponeIngestion(turn: ImportTurn, piece: IngestAddress): void {
  postponeResend(turn, piece);
  const job = jobOf(turn, piece);
  const replica = turn.replicas.get(piece.region);
  if (job?.tables?.phase !== "sending" || replica === undefined) return;
  const { followers } = job.tables;
  const hasTables = (voter: PeerId): boolean =>
    voter === piece.from ||
    followers.some(({ peer, status }) => peer === voter && status === "staged");
  const hasQuorum =
    quorumValue(configuration(replica.raft), (voter) => Number(hasTables(voter))) > 0;
  const now = turn.now.monotonicMs;
  update(turn, job, job.tables, (follower) => {
    if (follower.peer !== piece.to) return follower;
    return hasQuorum ? { ...follower, sentAt: now } : postponed(follower, now);
  });
}

/** Repeats what is not acknowledged, and stops waiting for followers that are silent. */
export function tickSending(turn: ImportTurn): void {
  const now = turn.now.monotonicMs;
  const { chunkRetryMs, snapshotGiveUpMs, raft } = turn.regionConfig;
  for (const job of turn.imports.jobs) {
    if (job.type !== "ingest" || job.tables?.phase !== "sending") continue;
    const { staged } = job.tables;
    const found = turn.replicas.get(staged.region);
    if (found === undefined) continue;
    // Heartbeats show which followers are alive.
    const replica = wake(turn, found);
    markBusy(turn, replica);
    update(turn, job, job.tables, (follower) => {
      if (follower.status !== "sending") return follower;
      const patienceMs = isSilent(turn, replica, follower.peer)
        ? raft.heartbeatMs
        : PATIENCE * snapshotGiveUpMs;
      if (now - follower.cutAt > patienceMs) return { ...follower, status: "failed" };
      if (now - follower.sentAt <= chunkRetryMs) return follower;
      return sendPieces(turn, replica, staged, follower, repeatPiece(follower, now));
    });
  }
}

function update(
  turn: ImportTurn,
  job: IngestJob,
  sending: Sending,
  change: (follower: Follower) => Follower,
): void {
  setJob(turn, { ...job, tables: { ...sending, followers: sending.followers.map(change) } });
}
