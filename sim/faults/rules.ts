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
import { absences, deploymentOf, namesAt, serversOf, targetsOf } from "../cluster/deployment.ts";
import { machineCalled } from "../cluster/targets.ts";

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
  /**
   * Node names or `ROLES`; each entry selects a different node. In a deployment, an entry may also
   * name a host or a zone, or be `host` or `zone` for a random one.
   */
  readonly targets: readonly string[];
  /** Before the first occurrence, and between two if the rule repeats. */
  readonly delay: Span;
  readonly repeats: boolean;
  readonly lasts: Span;
  /** In a deployment, servers that go down never return, and any other fault outlasts the run. */
  readonly isForever?: boolean;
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
    const { places, targets } = expandPlaces(world, rule.targets, random);
    const nodes = selectNodes(world, targets, random);
    if (nodes !== undefined) {
      for (const event of eventsOf(world, rule, nodes, places)) {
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

/** Replaces the hosts and zones among `targets` by their servers. */
function expandPlaces(
  world: World,
  targets: readonly string[],
  random: Random,
): { readonly places: readonly string[]; readonly targets: readonly string[] } {
  const { deployment } = deploymentOf(world);
  if (deployment === undefined) return { places: [], targets };
  const isPlace = (target: string): boolean => /^(host|zone)\b/.test(target);
  const running = serversOf(deployment).filter(
    ({ name }) => machineCalled(world, name)?.status === "up",
  );
  const places = new Set(targets.filter((one) => isPlace(one) && one.includes(" ")));
  for (const kind of targets.filter((one) => one === "host" || one === "zone")) {
    const free = [...new Set(running.flatMap(targetsOf))].filter(
      (one) => one.startsWith(kind) && !places.has(one),
    );
    if (free.length > 0) places.add(pick(random, free));
  }
  const servers = [...places].flatMap((place) => namesAt(deployment, place));
  return { places: [...places], targets: [...targets.filter((one) => !isPlace(one)), ...servers] };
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
  { type, amount = 0, isForever = false }: FaultRule,
  nodes: readonly string[],
  places: readonly string[],
): readonly FaultEvent[] {
  if (nodes.length === 0) return [];
  if (type === "partition") return [isolationOf(nodes, [...world.servers, ...world.clients])];
  const takesDown =
    deploymentOf(world).deployment !== undefined && (type === "crash" || type === "power-loss");
  const machines = nodes.filter((name) => takesDown && !isClient(name));
  const others = nodes.filter((name) => !machines.includes(name));
  const events = others.map((machine): FaultEvent => {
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
  if (machines.length === 0) return events;
  const [place, power] = [places.join(" with "), type === "power-loss"];
  const present = machines.filter((name) => !absences(world).has(machineCalled(world, name)!));
  return [{ type: "take_down", place, machines: present, power, forever: isForever }, ...events];
}
