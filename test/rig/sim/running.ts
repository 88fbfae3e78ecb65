/** A small world in good health, to which tests do harm. */
import { setImmediate as drain } from "node:timers/promises";
import * as assert from "uvu/assert";
import { calm } from "../../../scenarios/calm.ts";
import { build, DEFAULT_OPTIONS, type Options } from "../../../sim/build.ts";
import { WHOLE } from "../../../sim/base/decisions/schedule.ts";
import { wipe } from "../../../sim/faults/wipes.ts";
import { startLater } from "../../../sim/kernel/machines/process.ts";
import type { Machine, World } from "../../../sim/kernel/world.ts";
import type { Scenario } from "../../../sim/runs/scenario.ts";
import { runUntil } from "../../../sim/kernel/loop.ts";
import type { LeftOut, PermanentFault } from "../../../sim/cluster/left-out.ts";

export const THREE: Scenario = {
  ...calm,
  cluster: { stores: [3], members: [3], replicas: [3] },
  workload: { ...calm.workload, thinkMs: 60 },
  settings: "usual",
  knobs: { productionTimers: false },
};

/** Messages by reference: what is tested here does not depend on their codec. */
export const QUICK: Options = { ...DEFAULT_OPTIONS, schedule: { ...WHOLE, byReference: true } };

/** A calm world that has been running for a while. */
export async function running(
  scenario: Scenario = THREE,
  clients = true,
  options: Options = QUICK,
): Promise<World> {
  const { world } = build(scenario, "1", drain, options);
  for (const machine of world.servers) startLater(world, machine, 1000);
  if (clients) for (const client of world.clients) client.start();
  await runUntil(world, 3_000_000);
  assert.is(world.checks.violation, undefined);
  return world;
}

export const called = (world: World, name: string): Machine => {
  const machine = world.servers.find((one) => one.name === name);
  if (machine === undefined) throw new Error(`there is no ${name}`);
  return machine;
};

export const without = (
  world: World,
  permanentFaults: Readonly<Record<string, PermanentFault>>,
): LeftOut =>
  new Map(
    Object.entries(permanentFaults).map(([name, permanentFault]) => [
      called(world, name),
      permanentFault,
    ]),
  );

export const violation = (world: World): string => world.checks.violation?.text ?? "none";

/** Loses the disk of a store, which comes back a tenth of a second later. */
export function lose(world: World, name: string): void {
  assert.ok(wipe(world, { type: "wipe", machine: name, regardless: true }, 100_000), name);
}
