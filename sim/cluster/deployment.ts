/** An operator's own cluster: where its servers stand, their settings, and the planned steps. */
import type { PlacementConfig } from "../../engine/placement/config.ts";
import type { Bundle } from "../../engine/placement/policy/rules.ts";
import type { StoreSettings } from "../../engine/store/defaults.ts";
import type { StoreConfig } from "../../engine/store/types.ts";
import { PROBER } from "../kernel/names.ts";
import { type PerRun, perRun } from "../kernel/run-state.ts";
import type { Machine, World } from "../kernel/world.ts";
import { goneServers, type LeftOut } from "./left-out.ts";

export interface Server {
  /** As in `store 2` or `pd 1`. */
  readonly name: string;
  readonly host: string;
  /** Undefined in a cluster without zones. */
  readonly zone: string | undefined;
  readonly labels: StoreConfig["labels"];
  /** Set for a store that starts only when a step adds it. */
  readonly isSpare?: true;
  /** Set for a member whose zone has one. */
  readonly leaderPriority?: number;
}

export interface Topology {
  readonly stores: readonly Server[];
  readonly members: readonly Server[];
  /** The round trip between two different zones, by `zonePair`. */
  readonly roundTripsMs: ReadonlyMap<string, number>;
  /** The zones to which the clients are dealt in turn. It is empty in a cluster without zones. */
  readonly clientZones: readonly string[];
  /** The number of regions at the start. */
  readonly regions: number;
}

/** `Rules` is what the scenario says at first, and rule groups once its files are read. */
export type Step<Rules = readonly Bundle[]> = {
  /** What the step does, as in `remove store 4`. */
  readonly text: string;
  readonly atMs: number;
  /** As `--wait` and `--force` of `rutile ctl`. */
  readonly waitMs: number;
  readonly isForced: boolean;
} & (
  | { readonly type: "add-store"; readonly target: string }
  | { readonly type: "remove-store"; readonly target: string; readonly isLost: boolean }
  | { readonly type: "restart"; readonly target: string; readonly downMs: number }
  | { readonly type: "rolling-restart"; readonly downMs: number }
  | { readonly type: "set-rules"; readonly rules: Rules }
);

export const TIME_BOUNDS = ["writesUnavailable", "readsUnavailable", "redundancyReduced"] as const;
export type TimeBound = (typeof TIME_BOUNDS)[number];
export const COUNT_BOUNDS = ["lostQuorums", "failedSteps"] as const;
type CountBound = (typeof COUNT_BOUNDS)[number];

/** Times are in milliseconds. */
export interface Bounds extends Readonly<Partial<Record<TimeBound | CountBound, number>>> {
  /** `node`, or a label such as `zone`: the cluster must then survive the loss of any one. */
  readonly survives?: { readonly start?: string; readonly end?: string };
}

export interface Deployment extends Topology {
  readonly store: StoreSettings;
  readonly placement: Omit<PlacementConfig, "members" | "id" | "seed" | "clusterIdSeed">;
  readonly rules: readonly Bundle[];
  readonly steps: readonly Step[];
  readonly bounds: Bounds;
  /** The settings that are not simulated, and other warnings. */
  readonly warnings: readonly string[];
}

export const deploymentOf: PerRun<{ deployment?: Deployment }> = perRun(() => ({}));

export const zonePair = (a: string, b: string): string => [a, b].sort().join(" and ");

export const serversOf = ({ stores, members }: Topology): readonly Server[] => [
  ...stores,
  ...members,
];

/** The targets that include a server: the server itself, its host and its zone. */
export const targetsOf = ({ name, host, zone }: Server): readonly string[] => [
  name,
  `host ${host}`,
  ...(zone === undefined ? [] : [`zone ${zone}`]),
];

/** The names of the servers of a target such as `zone b`, `host b-1` or `store 2`. */
export const namesAt = (topology: Topology, target: string): readonly string[] =>
  serversOf(topology).flatMap((one) => (targetsOf(one).includes(target) ? one.name : []));

/** Each zone with clients has a prober. */
export const proberNames = ({ clientZones }: Topology): readonly string[] =>
  clientZones.length > 1 ? clientZones.map((zone) => `${PROBER}-${zone}`) : [PROBER];

/** The zone of a node. The checker and the auditor are with the first client. */
export function zoneOf(topology: Topology, name: string): string | undefined {
  const { clientZones } = topology;
  const server = serversOf(topology).find((one) => one.name === name);
  if (server !== undefined) return server.zone;
  const number = Number(/^client(\d+)$/.exec(name)?.[1] ?? 1);
  const prober = proberNames(topology).indexOf(name);
  return clientZones[prober >= 0 ? prober : (number - 1) % clientZones.length];
}

/** Why each server is out of the cluster: it is lost for good, removed, or not yet added. */
export const absences: PerRun<Map<Machine, "lost" | "removed" | "spare">> = perRun(() => new Map());

/** No restart starts the server from now on. Its process must have ended. */
export function retire(world: World, machine: Machine, why: "lost" | "removed" | "spare"): void {
  machine.status = "broken";
  absences(world).set(machine, why);
  goneServers(world).add(machine);
}

/** The servers without which the cluster must recover. */
export const absentServers = (world: World): LeftOut =>
  new Map([...absences(world).keys()].map((machine) => [machine, "down"]));
