/** Decides which requests have a fault: by a seed or a schedule (docs/design/046-chaos.md). */
import { baseOf, decisionsOf, seededDraws } from "../../sim/base/decisions/decisions.ts";
import { CERTAIN, chance, pick, pickWeighted, quickRandom } from "../../sim/base/random.ts";
import { FREQUENT, retryDivisor } from "../../sim/frontends/simulation/calls/rates.ts";
import { type Choice, CHOICES, choicesFor, type Fault, type Target, weightOf } from "./choices.ts";
import type { FaultTime } from "./fault-time.ts";
import type { Kind, Mix } from "./kinds.ts";

export interface Place extends Pick<Fault, "site" | "number"> {
  readonly target: Target;
  readonly time: FaultTime;
  /** The faults so far. */
  readonly count: number;
  /** The number of faults that this request may be a retry after, if it gets one of this kind. */
  readonly earlier: (kind: Kind) => number;
  /** False while another fault excludes this kind. */
  readonly allows: (kind: Kind) => boolean;
}

export type Draw = (place: Place) => Fault | undefined;

/** Faults may take this time, and a share of the run's. Each counts as a little time at least. */
const FIRST_MS = 8000;
const SHARE = 1 / 3;
const LEAST_MS = 50;
/** After so long without a fault, a site's requests have the chance of its first ones again. */
const QUIET_MS = 2000;

export function drawing(seed: number, { kinds, round }: Mix): Draw {
  const decisions = decisionsOf(`chaos/${seed}`);
  // The first seeds have faults at every site.
  const [share, rate] = round === 0 ? FREQUENT[0]! : pick(seededDraws(decisions, "rate"), FREQUENT);
  const choices = CHOICES.filter(([kind]) => kinds.includes(kind));
  const random = quickRandom();
  return ({ site, number, target, time, count, earlier, allows }) => {
    if (time.spentMs + count * LEAST_MS > FIRST_MS + SHARE * time.elapsedMs) return undefined;
    const base = baseOf(decisions, `fault/${site}`);
    if (!chance(random.reseed(base, 0), CERTAIN * share)) return undefined;
    // A loop must leave time for the requests that follow it.
    const decay = 5 / (2 + (count === 0 || time.quietMs > QUIET_MS ? 1 : number));
    const weighted = choices.flatMap((one) => {
      const [kind] = one;
      const weight = allows(kind) ? weightOf(one, target) / retryDivisor(earlier(kind)) : 0;
      // A hold that another transaction ends takes little time.
      const factor = kind === "hold" ? Math.max(decay, Math.sqrt(decay)) : decay;
      return weight > 0 ? [[Math.ceil(CERTAIN * rate * weight * factor), one] as const] : [];
    });
    random.reseed(base, number);
    if (!chance(random, Math.max(0, ...weighted.map(([weight]) => weight)))) return undefined;
    // A kind with many variants is no more likely than another.
    const variants = ([kind]: Choice): number =>
      weighted.filter(([, [one]]) => one === kind).length;
    const even = weighted.map(([weight, one]) => [Math.ceil(weight / variants(one)), one] as const);
    const [kind, moment, variant, , , times = [0]] = pickWeighted(random, even);
    const seconds = pick(random, typeof times === "function" ? times(target) : times);
    return { kind, site, number, moment, variant, seconds };
  };
}

/** Timing may change the order of requests, so a fault waits for the next one that can have it. */
export function replaying(faults: readonly Fault[]): Draw {
  const left = [...faults];
  return ({ site, number, target, allows }) => {
    const index = left.findIndex(
      (one) =>
        one.site === site &&
        one.number <= number &&
        allows(one.kind) &&
        choicesFor(one).some((choice) => weightOf(choice, target) > 0),
    );
    return index < 0 ? undefined : { ...left.splice(index, 1)[0]!, number };
  };
}
