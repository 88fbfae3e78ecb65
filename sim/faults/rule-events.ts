/** Finds the nodes that one occurrence of a rule strikes, and the fault events that strike them. */
import { unreachable } from "../../engine/base/assert.ts";
import { pick, type Random } from "../base/random.ts";
import {
  absences,
  deploymentOf,
  namesAt,
  serversOf,
  targetsOf,
  zoneOf,
} from "../cluster/deployment.ts";
import { isClient, nodesWithRole } from "../cluster/roles.ts";
import { machineCalled } from "../cluster/targets.ts";
import type { World } from "../kernel/world.ts";
import type { FaultEvent } from "./fault-event.ts";
import { isolationOf } from "./partitions.ts";

export const RULE_TYPES = [
  "crash",
  "power-loss",
  "pause",
  "partition",
  "slow-disk",
  "full-disk",
  "clock-jump",
  "cut-link",
  "slow-link",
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

export interface RuleEffect {
  readonly type: (typeof RULE_TYPES)[number];
  /**
   * Node names or `ROLES`; each entry selects a different node. In a deployment, an entry may also
   * name a host or a zone, or be `host` or `zone` for a random one.
   */
  readonly targets: readonly string[];
  /** In a deployment, servers that go down never return, and any other fault outlasts the run. */
  readonly isForever?: boolean;
  /** The fault strikes all its targets for its whole time, or else the run fails. */
  readonly isHeld?: boolean;
  /** The factor of `slow-disk`, or the milliseconds of `clock-jump` and `slow-link`. */
  readonly amount?: number;
  /** The packets that `slow-link` loses, in millionths. */
  readonly loss?: number;
}

interface Targets {
  /** The zones and hosts, whose servers are among `nodes`. */
  readonly places: readonly string[];
  readonly nodes: readonly string[];
}

/** Undefined while no node has a role that the rule names. A text says why none ever will. */
export function selectTargets(
  world: World,
  { type, targets, isHeld = false }: RuleEffect,
  random: Random,
): Targets | string | undefined {
  const { deployment } = deploymentOf(world);
  const serversAt = (target: string): readonly string[] =>
    deployment === undefined ? [] : namesAt(deployment, target);
  const isRemoved = (name: string): boolean =>
    absences(world).get(machineCalled(world, name)!) === "removed";
  const vacated = targets.find(
    (one) => serversAt(one).length > 0 && serversAt(one).every(isRemoved),
  );
  if (vacated !== undefined && !type.endsWith("-link")) return `${vacated} has been removed`;
  const running = (deployment === undefined ? [] : serversOf(deployment))
    .filter(({ name }) => machineCalled(world, name)?.status === "up")
    .flatMap(targetsOf);
  /** Adds one candidate for each entry of `kinds`. False if too few exist. */
  const choose = (
    selected: Set<string>,
    kinds: readonly string[],
    candidatesOf: (kind: string) => readonly string[],
  ): boolean =>
    kinds.every((kind) => {
      const all = candidatesOf(kind);
      const free = all.filter((name) => !selected.has(name));
      if (free.length > 0) selected.add(pick(random, free));
      return all.length >= (isHeld ? kinds.filter((one) => one === kind).length : 1);
    });
  const places = new Set(targets.filter((one) => /^(host|zone) /.test(one)));
  const placeKinds = targets.filter((one) => one === "host" || one === "zone");
  const placesOf = (kind: string): string[] =>
    [...new Set(running)].filter((one) => one.startsWith(kind));
  if (!choose(places, placeKinds, placesOf)) return undefined;
  const named = targets.filter((one) => !/^(host|zone)\b/.test(one) && !ROLES.includes(one));
  const nodes = new Set([
    ...named,
    ...[...places].flatMap(serversAt).filter((one) => !isRemoved(one)),
  ]);
  const roles = targets.filter((one) => ROLES.includes(one));
  if (!choose(nodes, roles, (role) => nodesWithRole(world, role).map(({ name }) => name)))
    return undefined;
  return { places: [...places], nodes: [...nodes] };
}

export function eventsOf(
  world: World,
  { type, amount = 0, loss = 0, isForever = false, isHeld = false }: RuleEffect,
  { places, nodes }: Targets,
): readonly FaultEvent[] {
  const { deployment } = deploymentOf(world);
  if (type === "cut-link" || type === "slow-link") {
    const [from = "", to] = places.map((place) => place.slice("zone ".length));
    const zones = { from, ...(to !== undefined && { to }) };
    return type === "cut-link"
      ? [{ type: "cut_zones", ...zones }]
      : [{ type: "slow_zones", ...zones, delayUs: amount * 1000, loss }];
  }
  if (type === "partition") {
    const clients = world.clients
      .map(({ name }) => name)
      .filter((name) => deployment && places.includes(`zone ${zoneOf(deployment, name)}`));
    return [
      isolationOf([...new Set([...nodes, ...clients])], [...world.servers, ...world.clients]),
    ];
  }
  const takesDown = deployment !== undefined && (type === "crash" || type === "power-loss");
  const machines = nodes.filter((name) => takesDown && !isClient(name));
  const others = nodes.filter((name) => !machines.includes(name));
  const held = isHeld && { held: true };
  const events = others.map((machine): FaultEvent => {
    switch (type) {
      case "crash":
      case "power-loss":
        return isClient(machine)
          ? { type: "crash_client", client: machine, restarts: true, ...held }
          : { type: "crash", machine, power: type === "power-loss", ...held };
      case "pause":
        return isClient(machine)
          ? { type: "pause_client", client: machine, ...held }
          : { type, machine, ...held };
      case "slow-disk":
        return { type: "slow_disk", machine, times: amount, ...held };
      case "full-disk":
        return { type: "full_disk", machine, roomBytes: 0, ...held };
      case "clock-jump":
        return { type: "clock_step", machine, us: amount * 1000 };
      default:
        return unreachable(type);
    }
  });
  if (machines.length === 0) return events;
  const [place, power] = [places.join(" with "), type === "power-loss"];
  return [{ type: "take_down", place, machines, power, forever: isForever }, ...events];
}
