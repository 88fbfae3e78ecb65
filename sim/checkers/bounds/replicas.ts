/**
 * Compares the bounds on a replica's history with the version archive, when they or the data below
 * them change: the store's safe point, the region's collected timestamp, and its list of gaps. A
 * wrong one harms a client only if an old read, an incremental backup or a watch happens to follow.
 */
import { EMPTY_KEY, escaped } from "../../../engine/base/bytes.ts";
import * as idMap from "../../../engine/base/id-map.ts";
import { safePointOf } from "../../../engine/base/keyspace.ts";
import { isEmptyRange, within } from "../../../engine/base/range.ts";
import { Timestamp } from "../../../engine/base/timestamp.ts";
import { versionKey } from "../../../engine/mvcc/keys.ts";
import { decodeWrite } from "../../../engine/mvcc/record/write.ts";
import { isInitialized } from "../../../engine/region/descriptor.ts";
import type { Replica } from "../../../engine/region/replica.ts";
import { view as viewOf } from "../../../engine/store/query.ts";
import type { StoreState } from "../../../engine/store/state.ts";
import { STORE_STEPPED, type StoreTransition } from "../../kernel/events.ts";
import { on, perRun } from "../../kernel/run-state.ts";
import type { StoreMachine, World } from "../../kernel/world.ts";
import { expectedFailures } from "../failures.ts";
import { type Problem, verify } from "../published-step.ts";
import { allowedGc } from "../safe-points.ts";
import { skipped } from "../verdict.ts";
import { archiveOf, missingChange, NEVER, type StoredChange } from "../version-archive.ts";

const CHECK = "replica bounds";
/** The versions that a run may compare: at its start, and in addition for each of its events. */
const [BUDGET, BUDGET_PER_EVENT] = [5000, 0.25];
/** Methods that remove versions at a client's request, without a Raft entry. */
const REMOVALS: readonly string[] = ["UnsafeDestroyRange", "KvGC"];

const stateOf = perRun(() => ({ compared: 0, hasRemovals: false }));

export function watchReplicaBounds(world: World): void {
  const state = stateOf(world);
  on(world, STORE_STEPPED, (_, step) => {
    for (const input of step.inputs)
      if (input.type === "request" && REMOVALS.includes(input.call.method))
        state.hasRemovals = true;
    for (const replica of changedIn(step))
      checkReplicaBounds(world, step.machine, step.after, replica);
  });
}

/** A safe point that rises allows more, so it needs no comparison. */
function changedIn({ before, after, changes }: StoreTransition): readonly Replica[] {
  const isLower = (after.safePoint ?? NEVER) < (before.safePoint ?? NEVER);
  if (isLower || before.gc.removed !== after.gc.removed) return idMap.values(after.replicas.byId);
  return changes.filter(([old, { region }]) => old?.region !== region).map(([, one]) => one);
}

export function checkReplicaBounds(
  world: World,
  machine: StoreMachine,
  state: StoreState,
  replica: Replica,
): void {
  const { region, applied, damaged, merge, raft } = replica;
  const { regions, commits, unknown } = archiveOf(world);
  if (!isInitialized(region) || (damaged ?? merge) !== undefined || raft.dataLost) return;
  const known = regions.get(region.id);
  const count = known?.applied === applied ? commits.length : known?.commitsBefore.get(applied + 1);
  if (count === undefined || unknown.length > 0 || expectedFailures(world).hasOldCopy)
    return skipped(world, CHECK, "the archive is incomplete");
  const gap = known?.applied === applied ? gapProblem(world, replica) : undefined;
  if (gap !== undefined) return verify({ world, machine }, CHECK, gap, region.id);
  if (state.safePoint === undefined || count === 0) return;
  const { compared, hasRemovals } = stateOf(world);
  if (hasRemovals) return skipped(world, CHECK, "a client has removed versions");
  if (compared > BUDGET + BUDGET_PER_EVENT * world.events)
    return skipped(world, CHECK, "the budget of versions is used up");
  machine.watched.takeDamage();
  const problem = versionProblem(world, machine, state, replica, count);
  if (machine.watched.takeDamage().length > 0) skipped(world, CHECK, "a table is damaged");
  else verify({ world, machine }, CHECK, problem, region.id);
}

/** The replica has applied those of the first `count` commits that lie in its range. */
function versionProblem(
  world: World,
  { watched }: StoreMachine,
  state: StoreState,
  { region }: Replica,
  count: number,
): Problem {
  const [archive, view] = [archiveOf(world), viewOf(state, watched)];
  // PD need not report a keyspace that is out of service.
  const keyspaces = new Map([...allowedGc(world).keyspaceSafePoints, ...state.keyspaceSafePoints]);
  const later = new Set(archive.commits.slice(count));
  const { startKey: start, endKey: end, collectedTs } = region;
  for (const { key, encoded, versions } of archive.within({ start, end })) {
    stateOf(world).compared += versions.length;
    // The archive has no order between commits and imports or range deletions.
    if (versions.some((one) => one.startTs === one.commitTs || one.removedAt !== NEVER)) continue;
    const changes = versions.filter((one) => one.type !== "lock" && !later.has(one));
    const storedAt = (ts: bigint): StoredChange | undefined => {
      const record = view.get("write", versionKey(encoded, Timestamp(ts)));
      if (record === undefined) return undefined;
      const decoded = decodeWrite(record);
      return decoded.ok ? decoded.write : { gcFence: undefined };
    };
    const safePoint = safePointOf(encoded, state.safePoint!, keyspaces);
    const missing = missingChange(changes, storedAt, safePoint);
    if (missing !== undefined)
      return `has safe point ${safePoint}, but lacks "${escaped(key)}" at ${missing.commitTs}`;
    const lastTs = changes.at(-1)?.commitTs ?? 0n;
    if (collectedTs !== 0n && lastTs > collectedTs && storedAt(lastTs) === undefined)
      return `has collected timestamp ${collectedTs}, but has removed "${escaped(key)}" at ${lastTs}`;
  }
  return undefined;
}

/** Each import and range deletion within the region is listed, with no earlier timestamp. */
function gapProblem(world: World, { region: { startKey, endKey, feedGaps } }: Replica): Problem {
  for (const gap of archiveOf(world).gaps) {
    if (!gap.isCertain || !gap.isRecorded || gap.start < startKey || isEmptyRange(gap)) continue;
    if (endKey !== EMPTY_KEY && (gap.end === EMPTY_KEY || gap.end > endKey)) continue;
    const isListed = feedGaps.some(
      ({ startKey: start, endKey: end, ts }) =>
        (ts === 0n || ts >= gap.addedAt) && !isEmptyRange(within(gap, { start, end })),
    );
    if (!isListed) return `lists no gap for "${escaped(gap.start)}" at or after ${gap.addedAt}`;
  }
  return undefined;
}
