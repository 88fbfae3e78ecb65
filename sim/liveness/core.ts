/**
 * Chooses the servers that must recover when the faults end. In half of the seeds that is all of
 * them. In the others it is a *core*: an undamaged majority of PD and of every region. The servers
 * that are left out keep their faults or get permanent ones, and the core must recover without
 * them.
 */
import type { Arrangement } from "../../engine/placement/schedule/operators/operator.ts";
import { isInitialized } from "../../engine/region/descriptor.ts";
import { isUnconfirmed } from "../../engine/store/pd/registration.ts";
import { drawsOf, isDrawn } from "../base/decisions/decisions.ts";
import { isSick } from "./damage-budget.ts";
import type { Machine, World } from "../kernel/world.ts";
import { below, chance, pickWeighted, shuffled } from "../base/random.ts";
import { configurationsOf, latestOf } from "./configurations.ts";
import { wholeMembers } from "./members.ts";
import { pendingChangesOf } from "./pending-changes.ts";
import { type PermanentFault, type LeftOut, EVERYBODY } from "../cluster/left-out.ts";
import { placedReplicas, type Placed } from "../cluster/replicas.ts";

/** The share of seeds that heal only a core, in millionths. */
const CORE_ONLY = 500_000;

const PERMANENT_FAULTS: readonly (readonly [weight: number, permanentFault: PermanentFault])[] = [
  [3, "as it is"],
  [4, "down"],
  [1, "still"],
  [2, "cut off"],
  [1, "mute"],
  [1, "deaf"],
  [1, "slow disk"],
];

/** The servers left out, and their faults: decisions `liveness/core` and `liveness/MACHINE`. */
export function drawLeftOut(world: World): LeftOut {
  const { decisions, servers } = world;
  const random = drawsOf(decisions, "liveness/core");
  if (!isDrawn(decisions, "liveness/core") || !chance(random, CORE_ONLY)) return EVERYBODY;
  const leftOut = new Map<Machine, PermanentFault>();
  const most = 1 + below(random, servers.length);
  for (const machine of shuffled(random, servers)) {
    if (leftOut.size === most) break;
    const permanentFault = pickWeighted(
      drawsOf(decisions, `liveness/${machine.name}`),
      PERMANENT_FAULTS,
    );
    if (keepsQuorums(world, new Set(leftOut.keys()).add(machine)))
      leftOut.set(machine, permanentFault);
  }
  return leftOut;
}

/** Whether every group has a majority of undamaged members outside `without`. */
export function keepsQuorums(world: World, without: ReadonlySet<Machine>): boolean {
  const members = wholeMembers(world).filter((member) => !without.has(member));
  if (2 * members.length <= world.members.length) return false;
  const regions = placedReplicas(world);
  // Until the first region is confirmed, any store may become its host.
  const isBegun = [...regions.values()].flat().some(({ replica }) => !isUnconfirmed(replica));
  if (!isBegun) return world.stores.every((store) => !without.has(store));
  const wanted = wantedReplicas(world);
  const pendingChanges = pendingChangesOf(world);
  const staying = world.stores.filter((store) => !without.has(store) && !isSick(store));
  const stays = (id: number): boolean => staying.some((store) => store.id === id);
  for (const [region, placed] of regions) {
    const isPendingChangeSafe = (pendingChange: Arrangement): boolean =>
      isSafe(onTheWayTo(pendingChange, placed), wanted, stays);
    if (pendingChanges.get(region)?.every(isPendingChangeSafe) === false) return false;
    const isKept = (peer: number): boolean =>
      placed.some(({ machine, replica }) => {
        if (replica.peer.id !== peer || !staying.includes(machine)) return false;
        return isInitialized(replica.region) && replica.damaged === undefined;
      });
    for (const configuration of configurationsOf(placed)) {
      const { voters, outgoing, learners, learnersNext } = configuration;
      const next = { voters, learners: [...learners, ...learnersNext] };
      if (!isSafe(next, wanted, isKept)) return false;
      if (!isSafe({ voters: outgoing, learners: [] }, wanted, isKept)) return false;
    }
  }
  return true;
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
