/**
 * Decides which servers a fault may take away for good. The stores of one host and one of three PD
 * members may always be lost, whatever state their peers are in. A loss is withheld only for an
 * earlier fault, or for a group with fewer than three voters. Such a group is new or as the
 * operator ordered it: otherwise `checkers/durability/redundancy.ts` fails the run. Such a group
 * only delays the loss of a machine (`lost-machine.ts`).
 */
import type { Arrangement } from "../../engine/placement/schedule/operators/operator.ts";
import { isUnconfirmed } from "../../engine/store/pd/registration.ts";
import { lacksCopyByFault } from "../checkers/durability/quorums.ts";
import { withheld } from "../cluster/fault-limits.ts";
import { goneServers } from "../cluster/left-out.ts";
import { type Placed, placedReplicas } from "../cluster/replicas.ts";
import type { Machine, World } from "../kernel/world.ts";
import { arrangementsOf, latestOf } from "./configurations.ts";
import { sickStores } from "./damage-budget.ts";
import { wholeMembers } from "./members.ts";
import { pendingChangesOf } from "./pending-changes.ts";
import { hostOf } from "../cluster/configs.ts";

const FEW_VOTERS = "a group is new, or was ordered to have under three voters";
const EARLIER_FAULT = "another fault has taken a copy";

export const keepsQuorums = (world: World, without: ReadonlySet<Machine>): boolean =>
  reasonToKeep(world, without) === undefined;

/** The same, and counts a refusal as a withheld `fault`. */
export function mayLose(world: World, fault: string, ...machines: readonly Machine[]): boolean {
  const reason = reasonToKeep(world, new Set(machines));
  if (reason !== undefined) withheld(world, fault, reason);
  return reason === undefined;
}

/** Whether the servers that are lost already leave a quorum to the voters that an order names. */
export function mayRearrange(world: World, { voters }: Arrangement): boolean {
  const gone = goneServers(world);
  // A store that has lost its disk has lost its id too.
  const stays = (id: number): boolean =>
    world.stores.some((one) => one.id === id && !gone.has(one));
  return isSafe({ voters, learners: [] }, wantedReplicas(world), stays);
}

function reasonToKeep(world: World, without: ReadonlySet<Machine>): string | undefined {
  const members = wholeMembers(world).filter((member) => !without.has(member));
  if (world.members.some((one) => without.has(one)) && 2 * members.length <= world.members.length) {
    const struck = world.members.filter((one) => without.has(one) || one.losses.length > 0);
    return struck.length > 1 ? EARLIER_FAULT : FEW_VOTERS;
  }
  return world.stores.some((store) => without.has(store))
    ? reasonToKeepStores(world, without)
    : undefined;
}

function reasonToKeepStores(world: World, without: ReadonlySet<Machine>): string | undefined {
  const regions = placedReplicas(world);
  // Until the first region is confirmed, any store may become its host.
  if ([...regions.values()].flat().every(({ replica }) => isUnconfirmed(replica)))
    return FEW_VOTERS;
  const wanted = wantedReplicas(world);
  const pendingChanges = pendingChangesOf(world);
  const sick = sickStores(world);
  const staying = world.stores.filter((store) => !without.has(store) && !sick.has(store));
  const stays = (id: number): boolean => staying.some((store) => store.id === id);
  for (const [region, placed] of regions) {
    if (lacksCopyByFault(world, region)) return EARLIER_FAULT;
    const pending = (pendingChanges.get(region) ?? []).map((one) => onTheWayTo(one, placed));
    const unsafe = [...arrangementsOf(placed), ...pending].find(
      (one) => !isSafe(oncePerHost(world, one, without), wanted, stays),
    );
    if (unsafe !== undefined)
      return Math.min(unsafe.voters.length, wanted) < 3 ? FEW_VOTERS : EARLIER_FAULT;
  }
  return undefined;
}

/**
 * Counts the lost stores of one host as one peer. PD must never give a host two votes, so a region
 * in which it has done so does not protect that host.
 */
function oncePerHost(
  { stores, knobs }: World,
  { voters, learners }: Arrangement,
  lost: ReadonlySet<Machine>,
): Arrangement {
  const hosts = new Set<number>();
  const counts = (id: number): boolean => {
    const store = stores.find((one) => one.id === id && lost.has(one));
    if (store === undefined) return true;
    const { size } = hosts;
    return hosts.add(hostOf(knobs, store.node)).size > size;
  };
  return { voters: voters.filter(counts), learners: learners.filter(counts) };
}

/** The lowest number of replicas per region that any PD member has as its setting. */
const wantedReplicas = ({ members, knobs }: World): number =>
  members.reduce((least, { state }) => {
    const count = state?.catalog.maxPeerCount ?? 0;
    return count > 0 ? Math.min(least, count) : least;
  }, knobs.replicas);

/** Adds the leaving peers as learners: they are demoted first, and may be promoted again. */
function onTheWayTo({ voters, learners }: Arrangement, placed: readonly Placed[]): Arrangement {
  const present = latestOf(placed).flatMap(({ region }) => region.peers);
  const leaving = present.map(({ storeId }) => storeId).filter((id) => !voters.includes(id));
  return { voters, learners: [...new Set([...learners, ...leaving])] };
}

/**
 * Whether a majority is kept in the worst case, before PD notices the lost members: every lost
 * learner is promoted, and the surplus voters that are removed are kept ones. An empty set of
 * voters needs no majority.
 */
function isSafe(
  { voters, learners }: Arrangement,
  wanted: number,
  isKept: (member: number) => boolean,
): boolean {
  if (voters.length === 0) return true;
  const lost = [...voters, ...learners].filter((member) => !isKept(member));
  const most = voters.length + learners.filter((member) => !isKept(member)).length;
  return 2 * lost.length < Math.min(most, wanted);
}
