/**
 * Where the replicas of a region must be in the end: as many voters as are wanted, on stores that
 * stay, in as many racks as there are. Told from the cluster itself, not by the placement driver's
 * own rules.
 */
import { isLearner } from "../../engine/placement/catalog/peer.ts";
import type { PlacementState } from "../../engine/placement/index.ts";
import { type Region, StoreState } from "../../engine/protocol/gen/metapb.ts";
import { hostOf, RACK } from "../cluster/configs.ts";
import type { StoreMachine, World } from "../kernel/world.ts";
import { leftOutOf } from "../cluster/left-out.ts";
import { GEO_GROUP, geoProblem, hasLearnerRule } from "./placement-rules.ts";

/**
 * What is wrong, in words. Nothing is demanded while servers are left out: the placement driver may
 * hear from one of them, and count on it.
 */
export function misplaced(
  world: World,
  region: Region,
  { catalog, config }: PlacementState,
): string | undefined {
  if (leftOutOf(world).size > 0) return undefined;
  if (catalog.policy.rules.groups.has(GEO_GROUP)) return geoProblem(world, region);
  const { peers } = region;
  const wanted = catalog.maxPeerCount > 0 ? catalog.maxPeerCount : config.maxReplicas;
  const staying = world.stores.filter((machine) =>
    catalog.stores.some(({ id, state }) => id === machine.id && state === StoreState.Up),
  );
  const voters = peers.filter((peer) => !isLearner(peer));
  const learners = hasLearnerRule(catalog) ? 1 : 0;
  if (voters.length + learners > peers.length) return "it lacks the learner of its rule";
  if (voters.length + learners < peers.length)
    return "it has a learner that does not become a voter";
  if (voters.length > wanted) return `it has ${voters.length} voters, and should have ${wanted}`;
  const hosts = staying.filter(({ id }) => voters.some(({ storeId }) => storeId === id));
  const most = Math.min(wanted, new Set(staying.map(({ node }) => hostOf(world.knobs, node))).size);
  if (hosts.length < most) return `${hosts.length} of its voters will stay, and ${most} could`;
  if (!world.knobs.spreadsReplicas) return undefined;
  const racks = racksOf(hosts);
  const possible = Math.min(wanted, racksOf(staying));
  return racks < possible ? `it is in ${racks} racks, and could be in ${possible}` : undefined;
}

const racksOf = (machines: readonly StoreMachine[]): number =>
  new Set(machines.map(({ config }) => config.labels.find(({ key }) => key === RACK)?.value)).size;
