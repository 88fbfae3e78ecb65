/**
 * Chooses the servers that must recover when the faults end. In half of the seeds that is all of
 * them. In the others it is a *core*: an undamaged majority of PD and of every region. The servers
 * that are left out keep their faults or get permanent ones, and the core must recover without
 * them.
 */
import { drawsOf, isDrawn } from "../base/decisions/decisions.ts";
import type { Machine, World } from "../kernel/world.ts";
import { below, chance, pickWeighted, shuffled } from "../base/random.ts";
import { mayLose } from "./loss-budget.ts";
import { type PermanentFault, type LeftOut, goneServers } from "../cluster/left-out.ts";

/** The share of seeds that heal only a core, in millionths. */
const CORE_ONLY = 500_000;

const PERMANENT_FAULTS: readonly (readonly [weight: number, permanentFault: PermanentFault])[] = [
  [3, "as it is"],
  [4, "down"],
  [1, "still"],
  [2, "cut off"],
  [1, "mute"],
  [1, "deaf"],
  [1, "slow disk"],
];

/** The servers left out, and their faults: decisions `liveness/core` and `liveness/MACHINE`. */
export function drawLeftOut(world: World): LeftOut {
  const { decisions, servers } = world;
  const random = drawsOf(decisions, "liveness/core");
  const leftOut = new Map<Machine, PermanentFault>();
  for (const machine of goneServers(world)) leftOut.set(machine, "down");
  if (!isDrawn(decisions, "liveness/core") || !chance(random, CORE_ONLY)) return leftOut;
  const most = 1 + below(random, servers.length);
  for (const machine of shuffled(random, servers)) {
    if (leftOut.size >= most) break;
    if (leftOut.has(machine)) continue;
    const permanentFault = pickWeighted(
      drawsOf(decisions, `liveness/${machine.name}`),
      PERMANENT_FAULTS,
    );
    if (mayLose(world, "final outage", machine, ...leftOut.keys()))
      leftOut.set(machine, permanentFault);
  }
  return leftOut;
}
