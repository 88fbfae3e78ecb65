/**
 * Generates a region's snapshot: tables of one applied index, shared by all followers that need a
 * snapshot while it is recent enough, and released when none does.
 *
 * At the end of a step the store freezes the memtable and then starts the storage's `extract` job,
 * so the tables hold everything that was applied by then.
 */
import { assert } from "../../base/assert.ts";
import type { LogIndex, Ticket } from "../../base/ids.ts";
import type { Region } from "../../protocol/gen/metapb.ts";
import { firstIndex } from "../../raft/query.ts";
import type { RaftInput } from "../../raft/types.ts";
import type { ApplyState, ExtractJob, JobFailure } from "../../storage/lsm/types.ts";
import type { TableMeta } from "../../storage/table/types.ts";
import { configurationOf, epochOf, peerById } from "../descriptor.ts";
import { decodeMeta } from "../meta.ts";
import {
  type SnapshotGeneration,
  type OutgoingSnapshot,
  type Replica,
  withReplica,
} from "../replica.ts";
import { holdsOwnRange, type SnapshotHead } from "./head.ts";
import { freeSendSlots } from "./limit.ts";
import type { Turn } from "../turn.ts";
import { noteSnapshotFailure } from "./failure.ts";
import { noteDamagedSource } from "./damaged-source.ts";

/** A replica, and the Raft inputs that report its finished transfers. */
export interface Sent {
  readonly replica: Replica;
  readonly inputs: readonly RaftInput[];
}

/** Reports the end of a transfer to Raft. */
export const ended = ({ to, atLeast, sending }: OutgoingSnapshot, ok: boolean): RaftInput => ({
  type: "snapshot_sent",
  peer: to,
  index: sending?.index ?? atLeast,
  ok,
});

/** How long made tables are kept for the next follower, in milliseconds. */
const KEPT_MS = 10_000;

/** Requests a snapshot if a transfer waits for one, and releases an unused one. */
export function advanceGeneration(turn: Turn, replica: Replica): Replica {
  const { generation, outgoing } = replica;
  const now = turn.now.monotonicMs;
  const isUsed = outgoing.some(({ sending }) => sending !== undefined);
  const waiting = outgoing.filter(({ sending }) => sending === undefined);
  if (generation === undefined) {
    const { region, applied } = replica;
    if (!waiting.some((snapshot) => isEnoughFor(snapshot, region, applied))) return replica;
    if (freeSendSlots(turn) <= 0) return replica;
    turn.wantsFreeze = true;
    const index = applied;
    return withGeneration(replica, { ticket: undefined, index, made: undefined, usedAt: now });
  }
  const { made, ticket } = generation;
  if (made === undefined) {
    if (ticket === undefined) turn.wantsFreeze = true;
    return replica;
  }
  if (isUsed) return generation.usedAt === now ? replica : used(replica, generation, now);
  const { index } = made.metadata;
  const isRecent = isUsable(replica, made);
  if (isRecent && waiting.some((snapshot) => isEnoughFor(snapshot, made.region, index))) {
    return used(replica, generation, now);
  }
  // Kept tables keep the region awake, in a slot that a queued replica waits for.
  const keptMs = turn.replicas.activity.queued.size > 0 ? 0 : KEPT_MS;
  if (isRecent && waiting.length === 0 && now - generation.usedAt < keptMs) return replica;
  if (ticket !== undefined) turn.tree.release(ticket);
  return advanceGeneration(turn, withGeneration(replica, undefined));
}

/**
 * Whether a new transfer can use an earlier snapshot. The log must continue from its index, and the
 * range must be unchanged: the receiver may have the regions that were split off since.
 */
export const isUsable = ({ raft, region, generation }: Replica, made: SnapshotHead): boolean =>
  generation?.isSuspect !== true &&
  made.metadata.index + 1 >= firstIndex(raft) &&
  epochOf(made.region).version === epochOf(region).version &&
  holdsOwnRange(made);

/** Whether what `region` holds at `index` is what the follower needs, and has a place for it. */
export const isEnoughFor = (
  { to, atLeast }: OutgoingSnapshot,
  region: Region,
  index: LogIndex,
): boolean => index >= atLeast && peerById(region, to) !== undefined;

const used = (replica: Replica, generation: SnapshotGeneration, now: number): Replica =>
  withGeneration(replica, { ...generation, usedAt: now });

const withGeneration = (replica: Replica, generation: SnapshotGeneration | undefined): Replica =>
  withReplica(replica, { generation });

/** Records the ticket of the job that generates the tables. */
export function withGenerationTicket(replica: Replica, ticket: Ticket): Replica {
  const { generation } = replica;
  assert(generation !== undefined && generation.ticket === undefined, "a generation starts once");
  return withGeneration(replica, { ...generation, ticket, index: replica.applied });
}

/** The job has written the tables, as of `applyState`. */
export function onGenerated(
  turn: Turn,
  replica: Replica,
  applyState: ApplyState,
  tables: readonly TableMeta[],
  source?: ExtractJob,
): Replica {
  const { generation } = replica;
  assert(generation?.ticket !== undefined, "the generation was started");
  const meta = decodeMeta(applyState.meta, turn.wire);
  assert(meta.type === "replica", "tables are made of a region");
  const { region } = meta;
  const configuration = configurationOf(region);
  const metadata = { index: applyState.applied, term: applyState.appliedTerm, configuration };
  const made = {
    region,
    metadata,
    tables,
    safePoint: turn.safePoint,
    keyspaceSafePoints: turn.keyspaceSafePoints,
    merge: meta.merge,
    appliedWrites: meta.appliedWrites,
  };
  const usedAt = turn.now.monotonicMs;
  return withGeneration(replica, { ...generation, made, source, usedAt });
}

/** Fails the waiting transfers; Raft requests them again. */
export function onGenerationFailed(turn: Turn, replica: Replica, failure: JobFailure): Sent {
  if (failure.damage !== undefined) noteDamagedSource(turn, replica, failure.damage);
  noteSnapshotFailure(
    turn,
    replica,
    `its tables cannot be made: ${failure.reason}, ${failure.detail}`,
  );
  return endAll(withGeneration(replica, undefined));
}

/** Releases the tables and fails all transfers. */
export function cancelGeneration(turn: Turn, replica: Replica): Sent {
  const ticket = replica.generation?.ticket;
  if (ticket !== undefined) turn.tree.release(ticket);
  return endAll(withGeneration(replica, undefined));
}

/** Ends all transfers without success. */
function endAll(replica: Replica): Sent {
  const inputs: readonly RaftInput[] = replica.outgoing.map((snapshot) => ended(snapshot, false));
  return { replica: withReplica(replica, { outgoing: [] }), inputs };
}
