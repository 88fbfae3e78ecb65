/**
 * Verification finds all damage that a table had when it began, and reports none that no fault
 * explains. A replica leaves service for a repair only while it follows a live leader.
 */
import * as idMap from "../../engine/base/id-map.ts";
import { isDetached } from "../../engine/region/detached.ts";
import { rangesMeet, tableNumbered } from "../../engine/storage/lsm/version.ts";
import { tableFile } from "../../engine/storage/table/file.ts";
import type { TableDamage } from "../../engine/storage/table/types.ts";
import { verifyTable } from "../../engine/storage/table/verify.ts";
import { latentDamage } from "../../engine/store/disk/latent-damage.ts";
import { seededLater } from "../base/decisions/decisions.ts";
import { readClock } from "../clock/clock.ts";
import { STORE_STEPPED, type StoreTransition } from "../kernel/events.ts";
import { on } from "../kernel/run-state.ts";
import type { StoreMachine, World } from "../kernel/world.ts";
import { expectedFailures } from "./failures.ts";
import { verify } from "./published-step.ts";
import { passProblem } from "./variants/damage.ts";
import { atEnd, type CheckName, checkName, passed, violated } from "./verdict.ts";

export const TABLE_VERIFICATION: CheckName = checkName("table verification");

export function watchVerification(world: World): void {
  /** For the table that each store is reading: the damage that it has yet to report. */
  const unreported = new Map<StoreMachine, readonly TableDamage[]>();
  on(world, STORE_STEPPED, (_, step) => {
    const { machine, before, after } = step;
    if (after.storage.tree.verifying.end === 0 && latentDamage(after.storage).length === 0) return;
    const problem =
      falseReport(world, step) ?? harmfulRepair(world, step) ?? missedDamage(step, unreported);
    if (problem !== undefined)
      violated(world, TABLE_VERIFICATION, `${machine.name} ${problem}`, { nodes: [machine.name] });
    else if (before.storage.tree.verifying !== after.storage.tree.verifying)
      passed(world, TABLE_VERIFICATION);
  });
  const random = seededLater(world.decisions, "verification");
  atEnd(world, () => {
    for (const machine of world.stores.filter(({ disk }) => disk.harmed.size === 0))
      if (machine.state?.disk.opened && !machine.state.disk.failure)
        verify({ world, machine }, TABLE_VERIFICATION, passProblem(machine, random));
  });
}

function falseReport(world: World, { machine, after }: StoreTransition): string | undefined {
  // A directory that was put back may contain earlier damage.
  if (expectedFailures(world).hasOldCopy) return undefined;
  const damage = latentDamage(after.storage).find(({ file }) => !machine.disk.harmed.has(file));
  return damage && `reports ${damage.file}, which no fault has damaged: ${damage.detail}`;
}

function harmfulRepair(world: World, { machine, after }: StoreTransition): string | undefined {
  if (after.disk.failure !== undefined) return undefined;
  const { monotonicMs } = readClock(machine.clock, world.timeUs);
  const { byId, worklists } = after.replicas;
  for (const id of idMap.values(worklists.unsettled)) {
    const replica = idMap.get(byId, id)!;
    if (replica.damaged?.isVoluntary !== true || isDetached(replica)) continue;
    const { role, heardMs, config, term } = replica.raft;
    const { repairs } = after.verifier;
    if (repairs?.stage !== "receiving" || repairs.region !== id || repairs.term !== term)
      return `keeps region ${id} out of service after the end of its repair, or of its term`;
    if (role !== "follower" || monotonicMs - heardMs > config.electionMs)
      return `keeps region ${id} out of service for a repair, although it follows no live leader`;
  }
  return undefined;
}

function missedDamage(
  { machine, before, after }: StoreTransition,
  unreported: Map<StoreMachine, readonly TableDamage[]>,
): string | undefined {
  const previous = before.verifier.position?.meta;
  const current = after.verifier.position?.meta;
  const isReported = (damage: TableDamage): boolean =>
    latentDamage(after.storage).some(
      (one) => one.table === damage.table && rangesMeet(one, damage),
    );
  let left = (previous && unreported.get(machine)) ?? [];
  if (current !== previous) {
    const { disk } = machine;
    // A later fault that writes to a bad sector makes it readable.
    const isStillThere = (damage: TableDamage): boolean =>
      tableNumbered(after.storage.tree.version, damage.table) !== undefined &&
      verifyTable(disk.observer(), previous!).some((one) => rangesMeet(one, damage));
    const missed = left.find((one) => !isReported(one) && isStillThere(one));
    if (missed !== undefined)
      return `verifies ${missed.file}, and misses the damage at ${missed.offset}`;
    left =
      current && disk.harmed.has(tableFile(current.number))
        ? verifyTable(disk.observer(), current)
        : [];
  }
  unreported.set(
    machine,
    left.filter((one) => !isReported(one)),
  );
  return undefined;
}
