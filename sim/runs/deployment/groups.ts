/**
 * Tells which voters of each Raft group work. It looks at the machines and the network, because
 * the placement driver learns of a failure late, and knows nothing while it has no quorum itself.
 */
import { EMPTY_KEY } from "../../../engine/base/bytes.ts";
import { hasMajorities } from "../../../engine/placement/admin/redundancy/quorum.ts";
import { votersOf } from "../../../engine/placement/admin/redundancy/rules.ts";
import { itemsAt } from "../../../engine/placement/policy/range-index.ts";
import type { RuleSet } from "../../../engine/placement/policy/rules.ts";
import { PeerRole, type Region } from "../../../engine/protocol/gen/metapb.ts";
import { isInitialized } from "../../../engine/region/descriptor.ts";
import { absences } from "../../cluster/deployment.ts";
import { placedReplicas } from "../../cluster/replicas.ts";
import type { Machine, World } from "../../kernel/world.ts";
import { areConnected } from "../../network/network.ts";

export interface GroupHealth {
  /** 0 is the placement driver. */
  readonly group: number;
  readonly wanted: number;
  readonly working: number;
  readonly hasQuorum: boolean;
  /** Whether no quorum would remain even if every fault that is not permanent ended. */
  readonly isLostForGood: boolean;
  /** The names of the voters that do not work, and what is wrong, as in `store 2 is down`. */
  readonly servers: readonly string[];
  readonly problems: readonly string[];
}

/** The newest descriptor of each key range, in key order. */
export function currentRegions(world: World): readonly Region[] {
  const newest = [...placedReplicas(world).values()]
    .flatMap((placed) => placed.map(({ replica }) => replica.region).filter(isInitialized))
    .sort(
      ({ regionEpoch: a }, { regionEpoch: b }) =>
        b!.version - a!.version || b!.confVer - a!.confVer,
    );
  const isBefore = (a: Region, b: Region): boolean =>
    a.endKey !== EMPTY_KEY && a.endKey <= b.startKey;
  const current = new Map<number, Region>();
  for (const region of newest) {
    if (current.has(region.id)) continue;
    if (current.values().every((other) => isBefore(region, other) || isBefore(other, region)))
      current.set(region.id, region);
  }
  return [...current.values()].sort((a, b) => (a.startKey < b.startKey ? -1 : 1));
}

/** The placement driver first, and then `regions`. `clients` are the nodes of the probers. */
export function healthOfGroups(
  world: World,
  regions: readonly Region[],
  rules: RuleSet,
  clients: readonly number[],
): readonly GroupHealth[] {
  // Clients that are cut off with their zone take no quorum away from the other zones.
  const problems = new Map(
    world.servers.map((machine) => {
      const others = world.servers.filter(
        ({ kind, status }) => kind !== machine.kind && status === "up",
      );
      return [machine, problemOf(world, machine, ...clients, ...others.map(({ node }) => node))];
    }),
  );
  const stores = new Map<number, Machine>(world.stores.map((store) => [store.id, store]));
  const votersWith = ({ peers }: Region, half: PeerRole): readonly (Machine | undefined)[] =>
    peers
      .filter(({ role }) => role === PeerRole.Voter || role === half)
      .map(({ storeId }) => stores.get(storeId));
  return [
    healthOf(world, 0, [world.members], world.members.length, problems),
    ...regions.map((region) => {
      const halves = [PeerRole.IncomingVoter, PeerRole.DemotingVoter];
      const voterSets = halves.map((half) => votersWith(region, half));
      const wanted = votersOf(itemsAt(rules.index, region.startKey));
      return healthOf(world, region.id, voterSets, wanted, problems);
    }),
  ];
}

/**
 * The text continues a sentence about the server. It is undefined if the server works, and reaches
 * one of `callers`.
 */
export function problemOf(
  world: World,
  machine: Machine,
  ...callers: readonly number[]
): string | undefined {
  const { status, node } = machine;
  if (status === "broken") return `is ${absences(world).get(machine) ?? "lost"}`;
  if (status !== "up") return `is ${status}`;
  if (!callers.some((caller) => areConnected(world.network, node, caller))) return "is cut off";
  return hasFullDisk(machine) ? "has a full disk" : undefined;
}

export const hasFullDisk = ({ disk }: Machine): boolean =>
  disk.model.capacityBytes < Number.MAX_SAFE_INTEGER;

/** A voter is undefined if its store has lost its disk, and with that its id. */
function healthOf(
  world: World,
  group: number,
  voterSets: readonly (readonly (Machine | undefined)[])[],
  wanted: number,
  troubles: ReadonlyMap<Machine, string | undefined>,
): GroupHealth {
  const voters = [...new Set(voterSets.flat())].filter((one) => one !== undefined);
  const running = voters.filter((one) => troubles.get(one) === undefined);
  // The voters around the one that reaches the most, which could lead them.
  const connected = running
    .map((hub) => running.filter(({ node }) => areConnected(world.network, hub.node, node)))
    .reduce((most, some) => (some.length > most.length ? some : most), []);
  const failing = voters.filter((one) => !connected.includes(one));
  const problems = failing.map((one) => `${one.name} ${troubles.get(one) ?? "is cut off"}`);
  return {
    group,
    wanted,
    working: connected.length,
    servers: failing.map(({ name }) => name),
    hasQuorum: hasMajorities(voterSets, (one) => one !== undefined && connected.includes(one)),
    isLostForGood: !hasMajorities(voterSets, (one) => one !== undefined && one.status !== "broken"),
    problems: voterSets.flat().includes(undefined) ? [...problems, "a disk is lost"] : problems,
  };
}
