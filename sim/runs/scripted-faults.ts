/**
 * Accounts for the faults of a scenario file. One with `at` must strike for its whole time, because
 * a run without it says nothing about it. One with `every` may miss, which is counted.
 */
import { checkName, passed, violated } from "../checkers/verdict.ts";
import { type FaultRule, type RuleCourse, ruleCourses, ruleText } from "../faults/rules.ts";
import type { World } from "../kernel/world.ts";

/** The occurrences of one entry of `faults`. */
export interface FaultCount {
  /** As in `faults[0], crash of store 1`. */
  readonly text: string;
  readonly struck: number;
  /** Those that had no target or no effect, and the reason for the last one. */
  readonly missed: number;
  readonly why: string;
  /** Those that `probability` has left out. */
  readonly declined: number;
  /** Those among `struck` that the end of the run has ended early. */
  readonly shortened: number;
}

const CHECK = checkName("planned faults");

/** The latest time at which a fault with `at` begins or ends, unless it is postponed. */
export const plannedEndMs = ({ type, delay, lasts, isForever }: FaultRule): number =>
  delay[1] + (isForever === true || type === "clock-jump" ? 0 : lasts[1]);

/** Whether a fault with `at` would not fit into a run of this length. */
export const outlasts = (rule: FaultRule, durationMs: number): boolean =>
  rule.isHeld === true && (rule.delay[1] >= durationMs || plannedEndMs(rule) > durationMs);

/** When the last temporary fault with `at` ends, of those that have begun. */
export const heldUntilUs = (world: World): number =>
  Math.max(
    0,
    ...ruleCourses(world).flatMap(({ rule, endsUs }) =>
      rule.isHeld === true && rule.isForever !== true ? endsUs : [],
    ),
  );

/** Call it when the faults end, unless a schedule has ended them early. */
export function judgeFaults(world: World): void {
  for (const { rule, endsUs, declined, why } of ruleCourses(world)) {
    if (rule.isHeld !== true) continue;
    if (endsUs.length + declined > 0) passed(world, CHECK);
    else {
      const text = `${nameOf(rule)}, has not happened: ${why}; change its target or its time`;
      violated(world, CHECK, text, {});
    }
  }
}

/** `endUs` is when the faults have ended. */
export const faultCounts = (world: World, endUs: number): readonly FaultCount[] =>
  ruleCourses(world)
    .filter(({ rule }) => rule.field !== undefined)
    .map(({ rule, endsUs, missed, why, declined }: RuleCourse) => ({
      text: nameOf(rule),
      struck: endsUs.length,
      missed,
      why,
      declined,
      shortened: rule.isForever === true ? 0 : endsUs.filter((us) => us > endUs).length,
    }));

const nameOf = (rule: FaultRule): string => `${rule.field}, ${ruleText(rule)}`;
