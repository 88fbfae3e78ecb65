/**
 * Who has to recover when the faults end. In every other seed that is everybody. In the others it
 * is a *core*: of each group, the placement driver's and every region's, a majority whose data is
 * whole. Whoever is left out stays as the faults have left it, or is left worse, permanently; the
 * core has to do without it, and it is no excuse for anything.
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

/** Of seeds that heal no more than a core, in millionths. */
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

/** Whom this seed leaves out, and with what: decisions `liveness/core` and `liveness/MACHINE`. */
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

/** Whether every group has a majority of whole members outside `without`. */
export function keepsQuorums(world: World, without: ReadonlySet<Machine>): boolean {
  const members = wholeMembers(world).filter((member) => !without.has(member));
  if (2 * members.length <= world.members.length) return false;
  const regions = placedReplicas(world);
  // Until the first region is confirmed, nobody can tell which store will have it.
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

/** How many a region is to have, as any member of the placement driver has heard. */
const wantedReplicas = ({ members, knobs }: World): number =>
  members.reduce((least, { state }) => {
    const count = state?.catalog.maxPeerCount ?? 0;
    return count > 0 ? Math.min(least, count) : least;
  }, knobs.replicas);

/** Who is to go is made a learner first, and may be made a voter again. */
function onTheWayTo({ voters, learners }: Arrangement, placed: readonly Placed[]): Arrangement {
  const present = latestOf(placed).flatMap(({ region }) => region.peers);
  const leaving = present.map(({ storeId }) => storeId).filter((id) => !voters.includes(id));
  return { voters, learners: [...new Set([...learners, ...leaving])] };
}

/**
 * Whether a majority is kept whatever happens before anybody hears what has become of the others:
 * each of their learners may be made a voter first, and where there are more voters than there
 * should be, those who are kept may be the ones that are removed. No voters are no say.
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
