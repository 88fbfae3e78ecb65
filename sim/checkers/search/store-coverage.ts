/** Marks of stores: regions, tables, and what a step has left waiting. */
import type { Ticket } from "../../../engine/base/ids.ts";
import type { Replica } from "../../../engine/region/replica.ts";
import type { StoreState } from "../../../engine/store/index.ts";
import type { StoreEffect } from "../../../engine/store/types.ts";
import type { Job } from "../../../engine/storage/lsm/types.ts";
import type { LogEffect } from "../../../engine/base/log.ts";
import { SPLIT_TO_SPREAD } from "../../../engine/store/load/split.ts";
import { runningOf } from "../../../engine/store/scheduler/state.ts";
import { waiters } from "../../../engine/concurrency/wait-queues.ts";
import type { StoreTransition } from "../../kernel/events.ts";
import type { World } from "../../kernel/world.ts";
import { liesWithin } from "../../../engine/storage/lsm/version.ts";
import { type CoveragePoint, reached } from "../../cluster/coverage-points.ts";

/** Looks at a store that was `before` a step of the same life. */
export function coverStore(world: World, step: StoreTransition): void {
  const { before, after: state } = step;
  if (state.storage !== before.storage) coverTree(world, before, state);
  if (state.flow.queue.length > 0 && before.flow.queue.length === 0)
    reached(world, "writes slowed down");
  if (state.disk.failure !== undefined && before.disk.failure === undefined) {
    reached(world, "store in trouble");
  }
  if (state.readPool.tasks.length > before.readPool.tasks.length) reached(world, "read suspended");
  if (state.replicas.activity.hibernating.size > before.replicas.activity.hibernating.size) {
    reached(world, "region hibernated");
  }
  coverWaiting(world, step);
}

function coverTree(world: World, before: StoreState, state: StoreState): void {
  const { tree } = state.storage;
  const old = before.storage.tree;
  if (tree === old) return;
  if (tree.layers.length >= 2 && old.layers.length < 2) reached(world, "flushes queued");
  if (tree.stalled && !old.stalled) reached(world, "disk full");
}

/** Who waited for a lock and waits no longer has been told of it, or has tried again. */
function coverWaiting(world: World, { before, after: state, effects }: StoreTransition): void {
  const old = before.scheduler;
  const { waitQueues } = state.scheduler;
  const { held } = state.locks;
  if (held.bytes > 0 && before.locks.held.bytes === 0) reached(world, "locks held in memory");
  if (waitQueues === old.waitQueues) return;
  const waited = new Set([...waiters(old.waitQueues)].map(({ ticket }) => ticket));
  for (const { ticket } of waiters(waitQueues)) {
    if (!waited.delete(ticket)) reached(world, "pessimistic lock waited");
  }
  for (const ticket of waited) {
    const triesAgain = runningOf(state.scheduler, ticket) !== undefined;
    if (triesAgain || isGiven(effects, ticket)) reached(world, "pessimistic lock woken");
  }
}

const isGiven = (effects: readonly StoreEffect[], ticket: Ticket): boolean =>
  effects.some(
    (effect) =>
      effect.type === "reply" &&
      effect.ticket === ticket &&
      effect.reply.method === "KvPessimisticLock" &&
      effect.reply.response.errors.length === 0,
  );

/** Looks at a replica that a store has changed. */
export function coverReplica(world: World, before: Replica, replica: Replica): void {
  if (before.damaged !== undefined && replica.damaged === undefined) {
    reached(world, "replica rebuilt");
  }
  if (
    replica.raft.restoring !== undefined &&
    before.raft.restoring === undefined &&
    before.region.peers.length > 0
  ) {
    reached(world, "caught up by snapshot");
  }
  if (before.incoming !== undefined && before.incoming !== replica.incoming) {
    const { incoming } = before;
    const goesOn = replica.incoming?.attempt === incoming.attempt || incoming.complete;
    // One step may both receive the snapshot's last piece and install the snapshot.
    const isTaken = replica.raft.restoring !== undefined || replica.applied >= incoming.index;
    if (!goesOn && !isTaken) reached(world, "snapshot abandoned");
  }
  if (before.region === replica.region) return;
  const { regionEpoch: old } = before.region;
  const { regionEpoch } = replica.region;
  if ((regionEpoch?.version ?? 0) > (old?.version ?? 0) && before.region.peers.length > 0) {
    if (replica.region.startKey > before.region.startKey) reached(world, "region split");
  }
}

/** A job that a store begins. */
export function coverJob(world: World, job: Job): void {
  if (job.type === "flush") reached(world, "memtable flushed");
  else if (job.type === "extract") {
    reached(world, "tables extracted");
    if (job.families.some(({ older = [] }) => older.flat().some((one) => liesWithin(one, job))))
      reached(world, "table reused by a snapshot");
  } else if (job.type === "build") reached(world, "tables built from an upload");
  else if (job.toLevel === 1) reached(world, "compaction into level 1");
  else if (job.toLevel === 2) reached(world, "compaction into level 2");
  else if (job.toLevel > 2) reached(world, "compaction into a deep level");
}

/** What a start does first. */
export function coverStart(world: World, effects: readonly { readonly type: string }[]): void {
  for (const effect of effects as readonly StoreEffect[]) {
    if (effect.type !== "write") continue;
    if (effect.operations.some(({ type }) => type === "truncate")) reached(world, "torn tail cut");
  }
}

/** What nodes say of themselves in constant sentences. */
const SENTENCES: ReadonlyMap<string, CoveragePoint> = new Map([
  ["region is too large: it will be split", "region too large"],
  ["replica created by a message", "replica created"],
  [SPLIT_TO_SPREAD, "region split by load"],
  ["a replica with a damaged table is repaired", "replica repaired"],
  ["replica destroyed", "replica destroyed"],
  [
    "corruption detected: the replica is quarantined until its data can be read again or another replica replaces it",
    "replica quarantined",
  ],
  [
    "corruption detected: the replica may be incomplete, and is quarantined. Only another replica or an operator can repair it",
    "replica quarantined",
  ],
]);

export function coverLine(world: World, { message, fields }: LogEffect): void {
  if (message === "operator finished" && fields["status"] === "success") {
    const operator = String(fields["operator"]);
    if (operator.startsWith("balance-")) reached(world, "balance operator finished");
    else if (operator.startsWith("replace-rule-")) reached(world, "voter replaced");
  }
  const name = SENTENCES.get(message);
  if (name !== undefined) reached(world, name);
}
