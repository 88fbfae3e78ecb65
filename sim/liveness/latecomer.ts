/**
 * In some seeds, one server of the core stays cut off for several election timeouts after all other
 * faults have ended. The others continue without it or wait for it. It may have campaigned
 * meanwhile, so a healthy group meets a member with a higher term, and both must converge.
 */
import { drawsOf, isDrawn } from "../base/decisions/decisions.ts";
import { unloggedFaults } from "../checkers/client/ended-transactions.ts";
import type { Machine, World } from "../kernel/world.ts";
import { cut, mend } from "../network/network.ts";
import { between, chance, pick } from "../base/random.ts";
import { narrateNow, seconds } from "../base/trace/trace.ts";
import { runUntil } from "../kernel/loop.ts";
import { type LeftOut, leftOutOf } from "../cluster/left-out.ts";
import { bothWays } from "../network/topology.ts";

export interface Latecomer {
  readonly machine: Machine;
  readonly lateUs: number;
}

/** The share of seeds with a late server, in millionths. */
const LATE = 300_000;

/** The least and greatest delay, in election timeouts. */
const TIMEOUTS = [2, 8] as const;

/** The late server of this seed: decision `liveness/late`. */
export function drawLatecomer(world: World, leftOut: LeftOut): Latecomer | undefined {
  const { decisions, servers, knobs } = world;
  const random = drawsOf(decisions, "liveness/late");
  if (!isDrawn(decisions, "liveness/late") || !chance(random, LATE)) return undefined;
  const core = servers.filter((machine) => !leftOut.has(machine));
  if (core.length < 2) return undefined;
  const timeouts = between(random, TIMEOUTS[0], TIMEOUTS[1]);
  return { machine: pick(random, core), lateUs: timeouts * knobs.electionMs * 1000 };
}

/** Runs until the late server is reconnected. */
export async function wait(world: World, { machine, lateUs }: Latecomer): Promise<void> {
  const others = world.servers
    .filter((other) => other !== machine && !leftOutOf(world).has(other))
    .map(({ node }) => node);
  const links = bothWays([machine.node], others);
  const text = `${machine.name} stays cut off for another ${seconds(lateUs)}`;
  narrateNow(world, "phase", text);
  unloggedFaults(world).count += 1;
  cut(world.network, links);
  await runUntil(world, world.timeUs + lateUs);
  mend(world.network, links);
}
