/**
 * Faults with a chosen target, once at a given time or repeatedly. A rule produces ordinary fault
 * events, so they are recorded, replayed and shrunk like those of the nemesis.
 */
import { unreachable } from "../../engine/base/assert.ts";
import { drawsOf, isDrawn } from "../base/decisions/decisions.ts";
import type { World } from "../kernel/world.ts";
import { between, chance, pick, type Random, type Span } from "../base/random.ts";
import { narrateNow } from "../base/trace/trace.ts";
import { injectFault, type FaultEvent } from "./fault-event.ts";
import { later } from "../cluster/later.ts";
import { isClient, nodesWithRole } from "../cluster/roles.ts";
import { isolationOf } from "./partitions.ts";

export const RULE_TYPES = [
  "crash",
  "power-loss",
  "pause",
  "partition",
  "slow-disk",
  "full-disk",
  "clock-jump",
] as const;

export const ROLES: readonly string[] = [
  "leader",
  "follower",
  "pd leader",
  "store",
  "pd",
  "server",
  "client",
];

export interface FaultRule {
  readonly type: (typeof RULE_TYPES)[number];
  /** Node names or `ROLES`; each entry selects a different node. */
  readonly targets: readonly string[];
  /** Before the first occurrence, and between two if the rule repeats. */
  readonly delay: Span;
  readonly repeats: boolean;
  readonly lasts: Span;
  /** The chance that an occurrence injects the fault, in millionths. */
  readonly chance: number;
  /** The factor of `slow-disk`, or the milliseconds of `clock-jump`. */
  readonly amount?: number;
}

/** How often a scripted fault looks again for a target that does not exist yet. */
const RETRY_US = 50_000;

/** Schedules the rules that the schedule leaves to the seed, and returns their types. */
export function startFaultRules(world: World, rules: readonly FaultRule[]): readonly string[] {
  return rules.flatMap((rule, i) => {
    const name = `fault/rule ${i + 1}`;
    if (!isDrawn(world.decisions, name)) return [];
    scheduleOccurrence(world, rule, name, 1);
    return [rule.type];
  });
}

function scheduleOccurrence(world: World, rule: FaultRule, name: string, nth: number): void {
  const decision = `${name}/${nth}`;
  const random = drawsOf(world.decisions, decision);
  const lastsUs = between(random, ...rule.lasts) * 1000;
  const log = (text: string): void =>
    narrateNow(world, "fault", `${rule.type} of ${rule.targets.join(", ")} ${text}`);
  const inject = (isRetry: boolean): void => {
    const nodes = selectNodes(world, rule.targets, random);
    if (nodes !== undefined) {
      for (const event of eventsOf(world, rule, nodes)) {
        if (!injectFault(world, decision, event, lastsUs))
          log("has no effect in the node's current state");
      }
    } else if (rule.repeats) log("is skipped: no such node is running");
    else {
      if (!isRetry) log("is postponed: no such node is running");
      later(world, RETRY_US, rule.type, () => inject(true));
    }
  };
  later(world, between(random, ...rule.delay) * 1000, rule.type, () => {
    if (chance(random, rule.chance)) inject(false);
    if (rule.repeats) scheduleOccurrence(world, rule, name, nth + 1);
  });
}

function selectNodes(
  world: World,
  targets: readonly string[],
  random: Random,
): readonly string[] | undefined {
  const selected = new Set(targets.filter((target) => !ROLES.includes(target)));
  for (const role of targets.filter((target) => ROLES.includes(target))) {
    const all = nodesWithRole(world, role).map(({ name }) => name);
    if (all.length === 0) return undefined;
    const free = all.filter((name) => !selected.has(name));
    if (free.length > 0) selected.add(pick(random, free));
  }
  return [...selected];
}

function eventsOf(
  world: World,
  { type, amount = 0 }: FaultRule,
  nodes: readonly string[],
): readonly FaultEvent[] {
  if (type === "partition") return [isolationOf(nodes, [...world.servers, ...world.clients])];
  return nodes.map((machine): FaultEvent => {
    switch (type) {
      case "crash":
      case "power-loss":
        return isClient(machine)
          ? { type: "crash_client", client: machine, restarts: true }
          : { type: "crash", machine, power: type === "power-loss" };
      case "pause":
        return isClient(machine) ? { type: "pause_client", client: machine } : { type, machine };
      case "slow-disk":
        return { type: "slow_disk", machine, times: amount };
      case "full-disk":
        return { type: "full_disk", machine, roomBytes: 0 };
      case "clock-jump":
        return { type: "clock_step", machine, us: amount * 1000 };
      default:
        return unreachable(type);
    }
  });
}
