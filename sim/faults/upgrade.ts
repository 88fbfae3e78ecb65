/**
 * An operator restarts one node with the new build, or rolls it back. The old build is the same
 * code limited to the level of a release. One node, drawn by the seed, goes last; there is no
 * rollback after it.
 */
import { levelOfTag } from "../../engine/base/features.ts";
import type { Catalog } from "../../engine/placement/catalog/catalog.ts";
import { isSurvivor } from "../../engine/placement/catalog/recovery-state.ts";
import { isOldBuild, isUpgrading } from "../checkers/feature-level.ts";
import { seededDraws } from "../base/decisions/decisions.ts";
import { isAlive } from "../kernel/inbox.ts";
import { crash, restart, startLater } from "../kernel/machines/process.ts";
import type { Machine, World } from "../kernel/world.ts";
import { chance, pick } from "../base/random.ts";
import { narrateNow, seconds } from "../base/trace/trace.ts";
import type { TimedFault } from "./definition.ts";
import { leaderOf } from "../cluster/admin.ts";
import { leftOutOf } from "../cluster/left-out.ts";
import { on } from "../kernel/run-state.ts";
import { PLACEMENT_STEPPED } from "../kernel/events.ts";

export interface Upgrade {
  readonly type: "upgrade";
  readonly machine: string;
  readonly rollback: boolean;
}

/** In a scenario with this fault, all nodes start with the old build. */
export const UPGRADE: TimedFault<{ readonly type: "upgrade" }, Upgrade> = {
  types: ["upgrade"],
  events: { upgrade: { machine: "text", rollback: "flag" } },
  draw(world, random) {
    const rollback = chance(random, 200_000);
    const machines = candidates(world, rollback);
    return machines.length === 0
      ? undefined
      : { type: "upgrade", machine: pick(random, machines).name, rollback };
  },
  inject(world, { machine: name, rollback }, downUs) {
    const machine = candidates(world, rollback).find((one) => one.name === name);
    if (machine === undefined) return undefined;
    crash(world, machine, "process");
    const { firstLevel, featureLevel } = world.knobs;
    machine.config = { ...machine.config, maxLevel: rollback ? firstLevel : featureLevel };
    startLater(world, machine, downUs);
    return { end: undefined };
  },
  describe: (event, lastsUs) =>
    `${event.machine} is ${event.rollback ? "rolled back" : "upgraded"} and starts in ${seconds(lastsUs)}`,
  isMild: () => true,
  install: (world) =>
    on(world, PLACEMENT_STEPPED, (_, { after }) => finishUpgradeAfterRemoval(world, after.catalog)),
};

const RESTART_US = 200_000;

/**
 * A removed store does not hold the level back, so removing the last old one ends the upgrade. The
 * operator then installs the new build on the stores that still have the old one: the cluster would
 * refuse them, and their replacements. Call it before the effects of a step that led to `catalog`.
 */
function finishUpgradeAfterRemoval(world: World, catalog: Catalog): void {
  if (!isUpgrading(world) || world.members.some((member) => isOldBuild(world, member))) return;
  const { featureLevel } = world.knobs;
  const old = catalog.stores.filter(({ gitHash }) => levelOfTag(gitHash) < featureLevel);
  if (old.length === 0 || old.some(isSurvivor)) return;
  for (const machine of world.stores.filter((store) => isOldBuild(world, store))) {
    const text = `the last old store is removed, and ${machine.name} gets the new build`;
    narrateNow(world, "cluster", text);
    machine.config = { ...machine.config, maxLevel: featureLevel };
    if (isAlive(machine) && !leftOutOf(world).has(machine))
      restart(world, machine, "process", RESTART_US);
  }
}

function candidates(world: World, rollback: boolean): readonly Machine[] {
  // An old store that has not registered yet could not hold the level back.
  const registered = leaderOf(world)?.state?.catalog.stores ?? [];
  if (
    !isUpgrading(world) ||
    !world.stores.every((store) => registered.some(({ id }) => id === store.id))
  )
    return [];
  const last = pick(seededDraws(world.decisions, "upgraded last"), world.servers);
  const others = world.servers.filter((one) => one !== last && isOldBuild(world, one) !== rollback);
  return (others.length === 0 && !rollback ? [last] : others).filter(isAlive);
}
