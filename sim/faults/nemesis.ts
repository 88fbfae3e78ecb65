/**
 * The fault injector: draws which faults a seed has and how often they strike (each seed has a
 * random part of its scenario's faults, some of them much harder than usual), strikes, and takes
 * everything back when the safety phase is over.
 */
import type { Fault, Scenario, TimedFault } from "../scenario.ts";
import type { World } from "../kernel/world.ts";
import type { Random, Span } from "../random.ts";
import { drawsOf, isDrawn } from "../decisions/decisions.ts";
import { below, between, chance, pickWeighted } from "../random.ts";
import { isTimed } from "../kernel/timing.ts";
import { lieInWait } from "./triggered.ts";
import { watchTransferees } from "./transfer-stall.ts";
import { startFaultRules } from "./rules.ts";
import { later } from "../cluster/later.ts";
import { injectFault, drawFaultEvent } from "./fault-event.ts";
import { isSuspended } from "./suspension.ts";

/** How much more often than its scenario says a fault of this seed strikes, in quarters. */
const HASTE: readonly (readonly [weight: number, quarters: number])[] = [
  [2, 2],
  [4, 4],
  [2, 8],
  [1, 24],
];

/** A schedule in which work takes no time was saved before these faults existed. */
const NEED_TIMING: ReadonlySet<Fault["type"]> = new Set([
  "lagging_leader",
  "overload",
  "slow_cpu",
  "retry",
]);

/**
 * Schedules the faults of this seed, and those that are laid down. They strike until the world
 * leaves the safety phase.
 */
export function startFaults(world: World, scenario: Scenario): readonly string[] {
  const { strikes: faultEvents } = world.decisions.schedule;
  const chosen: string[] = [
    ...new Set(faultEvents.map(({ strike: faultEvent }) => faultEvent.type)),
  ];
  const seen = new Map<string, number>();
  for (const { name, atUs, lastsUs, strike: faultEvent } of faultEvents) {
    // A program's setup may have taken longer than when the fault event was noted.
    const waitUs = Math.max(0, atUs - world.timeUs);
    later(world, waitUs, faultEvent.type, () => injectFault(world, name, faultEvent, lastsUs));
  }
  for (const fault of scenario.faults) {
    if (NEED_TIMING.has(fault.type) && !isTimed(world)) continue;
    const nth = (seen.get(fault.type) ?? 0) + 1;
    seen.set(fault.type, nth);
    const name = `fault/${fault.type} ${nth}`;
    const random = drawsOf(world.decisions, name);
    if (!isDrawn(world.decisions, name) || !chance(random, fault.chance)) continue;
    chosen.push(fault.type);
    if (fault.type === "ambush") lieInWait(world, fault, name);
    else if (fault.type === "detain") watchTransferees(world, fault, name);
    else plan(world, fault, name, fault.steady === true ? 4 : pickWeighted(random, HASTE), 1);
  }
  chosen.push(...startFaultRules(world, scenario.faultRules ?? []));
  return [...chosen, ...world.sites.keys()];
}

/** Schedules the `nth` strike of one fault, which schedules the one after it. */
function plan(world: World, fault: TimedFault, name: string, quarters: number, nth: number): void {
  const decision = `${name}/${nth}`;
  const random = drawsOf(world.decisions, decision);
  const usualUs = drawUs(fault.every, random);
  const isFirst = nth === 1 && fault.steady === true;
  const waitUs = isFirst ? usualUs >> below(random, 12) : Math.floor((usualUs * 4) / quarters);
  later(world, Math.max(1000, waitUs), fault.type, () => {
    const lastsUs = drawUs(fault.lasts, random);
    const faultEvent = isSuspended(world, fault)
      ? undefined
      : drawFaultEvent(world, fault, lastsUs, random);
    if (faultEvent !== undefined) injectFault(world, decision, faultEvent, lastsUs);
    plan(world, fault, name, quarters, nth + 1);
  });
}

const drawUs = (span: Span, random: Random): number => between(random, span[0], span[1]) * 1000;
