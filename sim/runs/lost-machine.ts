/**
 * Most runs lose a whole machine or zone shortly before their faults end. Every range must then
 * serve without an operator. The cluster's state can delay the loss, but not prevent it: if a
 * region has too few voters or copies, the machine goes once the cluster has had to repair that.
 */
import { drawsOf, seededDraws, settle } from "../base/decisions/decisions.ts";
import { below, chance, pick, type Random, sample, shuffled } from "../base/random.ts";
import { narrateNow } from "../base/trace/trace.ts";
import { hostOf, RACKS } from "../cluster/configs.ts";
import { faultLimits } from "../cluster/fault-limits.ts";
import { later } from "../cluster/later.ts";
import { EVERYBODY, goneServers, hasLostMachine, leftOutOf } from "../cluster/left-out.ts";
import { injectFault } from "../faults/fault-event.ts";
import { type MachineLoss, TRIGGERS, watchTriggers } from "../faults/lost-servers.ts";
import { isOver, runUntil } from "../kernel/loop.ts";
import type { Machine, World } from "../kernel/world.ts";
import { keepsQuorums } from "../liveness/loss-budget.ts";
import { heal } from "../liveness/phase.ts";

/** In millionths: the seeds that lose a machine, and those of them that later get a new one. */
const LOSES = 750_000;
const REPLACES = 500_000;
/** The loss comes at most so long before the end. Any further fault can stop the survivors. */
const WINDOW_US = 1_500_000;
const DECISION = "fault/lose_machine";
/** The setting in which a schedule records that the loss had to wait for a repair. */
const DELAYED = "losesMachineAfterRepair";

/**
 * Plans the loss for a transition in the last part of the next `safetyUs`. Returns what to call
 * when the safety phase ends, which takes the machine if no transition has.
 */
export function planMachineLoss(world: World, safetyUs: number): (() => Promise<void>) | undefined {
  const random = seededDraws(world.decisions, DECISION);
  const drawn = chance(random, LOSES);
  if (!settle(world.decisions, "losesMachine", drawn, drawn)) return undefined;
  if (faultLimits(world).losesGroups || machinesOf(world).length === 0) return undefined;
  const fromUs = world.timeUs + safetyUs - below(random, Math.min(WINDOW_US, safetyUs));
  let awaited = sample(random, TRIGGERS, 4);
  watchTriggers(world, (_, trigger) => {
    if (world.timeUs < Math.max(fromUs, faultLimits(world).quietUntilUs)) return;
    if (!awaited.includes(trigger)) return;
    awaited = [];
    later(world, 20_000 >> below(random, 12), "lose_machine", () => loseMachine(world, random));
  });
  return async () => {
    awaited = [];
    later(world, 0, "lose_machine", () => loseMachine(world, random));
    await runUntil(world, world.timeUs);
  };
}

/** Lets the cluster repair itself and then takes the machine, if a planned loss was withheld. */
export async function loseMachineAfterRepair(
  world: World,
  wasPlanned: boolean,
  withinMs: number,
): Promise<void> {
  const { decisions } = world;
  const isDue = settle<boolean>(decisions, DELAYED, false, false) || wasPlanned;
  if (!isDue || goneServers(world).size > 0) return;
  if (decisions.decisionLog !== undefined) decisions.decisionLog.settings[DELAYED] = true;
  await heal(world, withinMs, EVERYBODY);
  if (isOver(world)) return;
  // The setting stands for this event: a schedule lists only those of the safety phase.
  if (loseMachine(world, seededDraws(decisions, DELAYED))) decisions.decisionLog?.strikes.pop();
}

/** The checks of placement, balance and recovery time need all servers. */
export async function replaceMachine(world: World, withinMs: number): Promise<void> {
  // The level of an upgrade would wait for the operator to remove the lost stores.
  if (!hasLostMachine(world) || world.knobs.upgrades) return;
  if (leftOutOf(world).size > goneServers(world).size) return;
  if (!chance(drawsOf(world.decisions, "liveness/replacement"), REPLACES)) return;
  narrateNow(world, "cluster", "the operator replaces the lost servers by empty ones");
  await heal(world, withinMs, EVERYBODY);
}

function loseMachine(world: World, random: Random): boolean {
  const machines = machinesOf(world);
  if (hasLostMachine(world) || machines.length === 0) return false;
  // After another fault, only the machine that it has struck may be spare.
  const servers =
    shuffled(random, machines).find((some) => keepsQuorums(world, new Set(some))) ??
    pick(random, machines);
  const event: MachineLoss = { type: "lose_machine", machines: servers.map(({ name }) => name) };
  return injectFault(world, DECISION, event, 0);
}

/**
 * The servers of each host, and of each rack if PD knows the racks. The n-th host runs the n-th
 * member. Stores or members that are not replicated run on other machines, which stay.
 */
function machinesOf({ knobs, stores, members }: World): readonly (readonly Machine[])[] {
  const groups = (count: number): Machine[][] =>
    Array.from({ length: count }, (_, at) => [
      ...stores.filter((_store, i) => knobs.replicas >= 3 && hostOf(knobs, i) % count === at),
      ...members.filter((_member, i) => members.length >= 3 && i % count === at),
    ]);
  const hosts = groups(knobs.hosts || Math.max(stores.length, members.length));
  const racks = knobs.spreadsReplicas && hosts.length > RACKS ? groups(RACKS) : [];
  return [...hosts, ...racks].filter((servers) => servers.length > 0);
}
