/**
 * Faults with a chosen target, once at a given time or repeatedly. A rule produces ordinary fault
 * events, so they are recorded, replayed and shrunk like those of the nemesis.
 */
import { drawsOf, isDrawn } from "../base/decisions/decisions.ts";
import { between, chance, type Span } from "../base/random.ts";
import { narrateNow } from "../base/trace/trace.ts";
import { faultLimits } from "../cluster/fault-limits.ts";
import { later } from "../cluster/later.ts";
import { type PerRun, perRun } from "../kernel/run-state.ts";
import type { World } from "../kernel/world.ts";
import { injectFault } from "./fault-event.ts";
import { eventsOf, type RuleEffect, selectTargets } from "./rule-events.ts";

export interface FaultRule extends RuleEffect {
  /** Before the first occurrence, and between two if the rule repeats. */
  readonly delay: Span;
  readonly repeats: boolean;
  readonly lasts: Span;
  /** The chance that an occurrence injects the fault, in millionths. */
  readonly chance: number;
  /** Set for the rule of a scenario file, as in `faults[2]`. The report accounts for such rules. */
  readonly field?: string;
}

/** Mutable: what has become of the occurrences of a rule. */
export interface RuleCourse {
  readonly rule: FaultRule;
  /** The end of each occurrence that has struck all its targets. */
  readonly endsUs: number[];
  /** The occurrences that lacked a target or an effect, and the reason for the last one. */
  missed: number;
  why: string;
  /** The occurrences that `chance` has left out. */
  declined: number;
}

/** Only the rules that the schedule leaves to the seed. */
export const ruleCourses: PerRun<RuleCourse[]> = perRun(() => []);

/** How often a scripted fault looks again for a target that does not exist yet. */
const RETRY_US = 50_000;

/** Schedules the rules that the schedule leaves to the seed, and returns their types. */
export function startFaultRules(world: World, rules: readonly FaultRule[]): readonly string[] {
  return rules.flatMap((rule, i) => {
    const name = `fault/rule ${i + 1}`;
    if (!isDrawn(world.decisions, name)) return [];
    const course = { rule, endsUs: [], missed: 0, why: "the run ended first", declined: 0 };
    ruleCourses(world).push(course);
    scheduleOccurrence(world, course, name, 1);
    return [rule.type];
  });
}

/** As in `crash of store 1, store 2`. */
export const ruleText = ({ type, targets }: FaultRule): string =>
  `${type} of ${targets.join(", ")}`;

function scheduleOccurrence(world: World, course: RuleCourse, name: string, nth: number): void {
  const { rule } = course;
  const decision = `${name}/${nth}`;
  const random = drawsOf(world.decisions, decision);
  const lastsUs = between(random, ...rule.lasts) * 1000;
  const log = (text: string): void => narrateNow(world, "fault", `${ruleText(rule)} ${text}`);
  const miss = (verb: string, why: string): void => {
    course.missed += 1;
    course.why = why;
    log(`${verb}: ${why}`);
  };
  const inject = (isRetry: boolean): void => {
    const targets = selectTargets(world, rule, random);
    if (targets === undefined) {
      course.why = "no such node is running";
      if (rule.repeats) return miss("is skipped", course.why);
      if (!isRetry) log(`is postponed: ${course.why}`);
      return later(world, RETRY_US, rule.type, () => inject(true));
    }
    if (typeof targets === "string") return miss("is skipped", targets);
    const events = eventsOf(world, rule, targets);
    const struck = events.filter((event) => injectFault(world, decision, event, lastsUs));
    if (struck.length < events.length || events.length === 0)
      miss("has no effect", "it changes nothing in the current state of its target");
    else course.endsUs.push(world.timeUs + (rule.type === "clock-jump" ? 0 : lastsUs));
  };
  later(world, between(random, ...rule.delay) * 1000, rule.type, () => {
    if (rule.repeats && faultLimits(world).allowedFaults === "none") return;
    if (chance(random, rule.chance)) inject(false);
    else course.declined += 1;
    if (rule.repeats) scheduleOccurrence(world, course, name, nth + 1);
  });
}
