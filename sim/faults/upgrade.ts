/**
 * An operator restarts one node with the new build, or rolls it back. The old build is the same
 * code limited to the level of a release. One node, drawn by the seed, goes last; there is no
 * rollback after it.
 */
import { isOldBuild, isUpgrading } from "../checkers/feature-level.ts";
import { seededDraws } from "../decisions/decisions.ts";
import { isAlive } from "../machines/inbox.ts";
import { crash, startLater } from "../machines/process.ts";
import type { Machine, World } from "../model.ts";
import { chance, pick, type Random } from "../random.ts";
import type { InjectedFault } from "./fault-event.ts";
import { leaderOf } from "./orders.ts";

export interface Upgrade {
  readonly type: "upgrade";
  readonly machine: string;
  readonly rollback: boolean;
}

export function drawUpgrade(world: World, random: Random): Upgrade | undefined {
  const rollback = chance(random, 200_000);
  const machines = candidates(world, rollback);
  return machines.length === 0
    ? undefined
    : { type: "upgrade", machine: pick(random, machines).name, rollback };
}

export function upgrade(
  world: World,
  { machine: name, rollback }: Upgrade,
  downUs: number,
): InjectedFault | undefined {
  const machine = candidates(world, rollback).find((one) => one.name === name);
  if (machine === undefined) return undefined;
  crash(world, machine, "process");
  const { firstLevel, featureLevel } = world.knobs;
  machine.config = { ...machine.config, maxLevel: rollback ? firstLevel : featureLevel };
  startLater(world, machine, downUs);
  return { end: undefined };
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
