/** No step of a store reads much more than its budget, or waits for a slow disk. */
import * as idMap from "../../engine/base/id-map.ts";
import { overlaps } from "../../engine/region/descriptor.ts";
import { pendingSplit } from "../../engine/region/pending-split.ts";
import { regionId, type Replica } from "../../engine/region/replica.ts";
import { MAX_HELD_BYTES } from "../../engine/storage/table/read-memory.ts";
import { damagedReplicas } from "../cluster/injected-damage.ts";
import type { World } from "../kernel/world.ts";
import { passed, skipped, violated } from "./verdict.ts";
import { type PerRun, perRun, on } from "../kernel/run-state.ts";
import { STORE_STEPPED, type StoreTransition } from "../kernel/events.ts";

/** New and suspended reads and writes each have a budget, which their last slice may overrun. */
const BUDGETS = 4;
const SLICES_OVER = 3;
/** Work that is never divided: the keys of one write, or the live versions of one key. */
const INDIVISIBLE_WORK = 1 << 20;
const WORK_PER_KEY = 8 << 10;

/** The most keys in one write, set by the workloads that send hundreds. */
export const readWorkChecker: PerRun<{ bulkWriteKeys: number }> = perRun(() => ({
  bulkWriteKeys: 0,
}));

export function watchReadWork(world: World): void {
  on(world, STORE_STEPPED, checkReadWork);
  on(world, STORE_STEPPED, checkBlockingReads);
}

function checkReadWork(world: World, { machine, readWork: work }: StoreTransition): void {
  const { name, config } = machine;
  if (work === 0 || config.reads === undefined) return;
  const { stepWork, sliceWork } = config.reads;
  const indivisible = Math.max(
    INDIVISIBLE_WORK,
    WORK_PER_KEY * readWorkChecker(world).bulkWriteKeys,
  );
  const limit = BUDGETS * (stepWork + SLICES_OVER * sliceWork) + indivisible;
  if (work <= limit) return passed(world, "work per step");
  const text = `${name} does ${work} units of read work in one step; the limit is ${limit}`;
  violated(world, "work per step", text, { nodes: [name] });
}

function checkBlockingReads(world: World, step: StoreTransition): void {
  const { machine, before, effects } = step;
  const { name, state, timedReads } = machine;
  if (timedReads === undefined) return;
  const [file] = timedReads.needless.splice(0);
  if (file === undefined || (state?.waiters.bytes ?? 0) >= MAX_HELD_BYTES) {
    if (effects.some(({ type }) => type === "read")) passed(world, "blocking reads");
    return;
  }
  // Recovery blocks: an operator's plan, and the swaps that a start could not replay.
  if (before.recovery?.type === "executing" || before.deferredSwaps.length > 0)
    return skipped(world, "blocking reads", "the store is recovering");
  if (appliesPastDamage(world, step))
    return skipped(world, "blocking reads", "a replica that a fault has damaged applies a split");
  // A snapshot that found no room on the disk builds its tables while it sends them.
  const builds = state?.storage.tree.extractions.some(({ job }) => job?.unwritten !== undefined);
  if (
    builds === true &&
    effects.some((one) => one.type === "send" && one.message.type === "snapshot_chunk")
  )
    return;
  const text = `${name} waits for a read of ${file} in a step, although its disk is slow or failing`;
  violated(world, "blocking reads", text, { nodes: [name] });
}

/** Before a split, a quarantined replica applies its entries as a start does. */
function appliesPastDamage(world: World, { machine, before, after }: StoreTransition): boolean {
  const faults = damagedReplicas(world).filter(
    ({ store, repairedAt }) => store === machine.id && repairedAt >= world.events,
  );
  const applies = (replica: Replica): boolean =>
    replica.damaged !== undefined &&
    (idMap.get(after.replicas.byId, regionId(replica))?.applied ?? 0) > replica.applied &&
    pendingSplit(world, replica) !== undefined;
  return faults.some(({ region }) =>
    idMap.values(before.replicas.byId).some((one) => overlaps(one.region, region) && applies(one)),
  );
}
