/**
 * Schedules the faults of a run. Each seed has a random subset of its scenario's faults, some of
 * them much more frequent than the scenario says.
 */
import type { World } from "../kernel/world.ts";
import { below, between, chance, pickWeighted, type Random, type Span } from "../base/random.ts";
import { drawsOf, isDrawn } from "../base/decisions/decisions.ts";
import { isTimed } from "../kernel/timing.ts";
import { startFaultRules, type FaultRule } from "./rules.ts";
import { isRequestFault } from "./requests.ts";
import { later } from "../cluster/later.ts";
import { injectFault, type Fault, definitionOf, type AnyTimedFault } from "./fault-event.ts";
import { liveSites } from "../kernel/buggify.ts";
import { faultLimits, withheld } from "../cluster/fault-limits.ts";

/** How much more often than its scenario says a fault of this seed occurs, in quarters. */
const FREQUENCIES: readonly (readonly [weight: number, quarters: number])[] = [
  [2, 2],
  [4, 4],
  [2, 8],
  [1, 24],
];

/**
 * Schedules the faults of this seed, and those of its schedule. They occur until the world
 * leaves the safety phase.
 */
export function startFaults(
  world: World,
  scenario: { readonly faults: readonly Fault[]; readonly faultRules?: readonly FaultRule[] },
): readonly string[] {
  const { strikes: faultEvents } = world.decisions.schedule;
  const chosen: string[] = [...new Set(faultEvents.map(({ strike }) => strike.type))];
  const seen = new Map<string, number>();
  for (const { name, atUs, lastsUs, strike: faultEvent } of faultEvents) {
    if (isRequestFault(faultEvent)) continue;
    // A program's setup may have taken longer than when the fault event was noted.
    const waitUs = Math.max(0, atUs - world.timeUs);
    later(world, waitUs, faultEvent.type, () => injectFault(world, name, faultEvent, lastsUs));
  }
  for (const fault of scenario.faults) {
    const definition = definitionOf(fault);
    if (definition.needsTiming === true && !isTimed(world)) continue;
    const nth = (seen.get(fault.type) ?? 0) + 1;
    seen.set(fault.type, nth);
    const name = `fault/${fault.type} ${nth}`;
    const random = drawsOf(world.decisions, name);
    if (!isDrawn(world.decisions, name) || !chance(random, fault.chance)) continue;
    chosen.push(fault.type);
    if ("start" in definition) {
      definition.start(world, fault, {
        name,
        isSuspended: () => isSuspended(world, fault),
        inject: (decision, event, lastsUs) => injectFault(world, decision, event, lastsUs),
      });
    } else {
      const quarters = fault.steady === true ? 4 : pickWeighted(random, FREQUENCIES);
      plan(world, definition, fault, name, quarters, 1);
    }
  }
  chosen.push(...startFaultRules(world, scenario.faultRules ?? []));
  return [...chosen, ...liveSites(world).keys()];
}

/** Schedules the `nth` event of one fault, which schedules the one after it. */
function plan(
  world: World,
  definition: AnyTimedFault,
  fault: Fault,
  name: string,
  quarters: number,
  nth: number,
): void {
  const decision = `${name}/${nth}`;
  const random = drawsOf(world.decisions, decision);
  const usualUs = drawUs(fault.every, random);
  const isFirst = nth === 1 && fault.steady === true;
  const waitUs = isFirst ? usualUs >> below(random, 12) : Math.floor((usualUs * 4) / quarters);
  later(world, Math.max(1000, waitUs), fault.type, () => {
    const lastsUs = drawUs(fault.lasts, random);
    const faultEvent = isSuspended(world, fault)
      ? undefined
      : definition.draw(world, random, fault, lastsUs);
    if (faultEvent !== undefined) injectFault(world, decision, faultEvent, lastsUs);
    plan(world, definition, fault, name, quarters, nth + 1);
  });
}

const drawUs = (span: Span, random: Random): number => between(random, span[0], span[1]) * 1000;

/** While a run waits for its clients to make progress (`safety-phase.ts`). */
function isSuspended(world: World, fault: Fault): boolean {
  const { allowedFaults, quietUntilUs } = faultLimits(world);
  const isMild = definitionOf(fault).isMild?.(fault) === true;
  if (world.timeUs < quietUntilUs) withheld(world, "any", "a long pause is in progress");
  else if (allowedFaults === "none" || (allowedFaults === "mild" && !isMild))
    withheld(world, "any", "the run waits for operations to succeed");
  else return false;
  return true;
}
