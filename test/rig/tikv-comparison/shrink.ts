/** Removes the steps of a generated case that a difference does not need. */
import { needed } from "../../../sim/frontends/shrink/ddmin.ts";
import { type Difference, signatureOf } from "./differences.ts";
import { play, replay, type Target } from "./player.ts";
import type { Setting, Step } from "./steps.ts";
import { judge } from "./verdict.ts";

export interface Pair {
  readonly reference: Target;
  readonly rutile: Target;
  /** Gives a number that no case has had on these targets. */
  readonly nextNumber: () => number;
}

/** The same difference after fewer steps. Each trial runs on both systems, with new keys. */
export async function shrunk(
  pair: Pair,
  setting: Setting,
  difference: Difference,
): Promise<Difference> {
  const signature = signatureOf(difference);
  const steps = difference.earlier.map(({ step }) => step);
  let shortest = difference;
  const shows = async (kept: readonly Step[]): Promise<boolean> => {
    const script = [
      ...steps.filter((step) => isFixed(step) || kept.includes(step)),
      difference.step,
    ].values();
    const tikv = await play(pair.reference, { ...setting, script }, pair.nextNumber());
    const found = judge(tikv, await replay(pair.rutile, tikv))
      .flatMap(({ unexplained }) => unexplained)
      .find((one) => signatureOf(one) === signature);
    if (found !== undefined && found.earlier.length < shortest.earlier.length) shortest = found;
    return found !== undefined;
  };
  await needed(
    steps.filter((step) => !isFixed(step)),
    async (candidates) => {
      for (const [i, candidate] of candidates.entries()) if (await shows(candidate)) return i;
      return -1;
    },
  );
  return shortest;
}

/** A feed's steps, and the labelled writes that they wait for, would hang without each other. */
const isFixed = (step: Step): boolean => step.kind !== "store" || step.label !== undefined;
