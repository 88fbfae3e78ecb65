/**
 * Where the replicas of a region must be in the end: as many voters as are wanted, on stores that
 * stay, in as many racks as there are, or as the placement rules of a workload say. Told from the
 * cluster itself, not by the placement driver's own rules.
 */
import { Key } from "../../engine/base/bytes.ts";
import { encodeMemcomparable } from "../../engine/base/memcomparable.ts";
import type { Catalog } from "../../engine/placement/catalog/catalog.ts";
import { isLearner } from "../../engine/placement/catalog/peer.ts";
import type { PlacementState } from "../../engine/placement/index.ts";
import { DEFAULT_RULE, type Rule } from "../../engine/placement/policy/rules.ts";
import { type Region, StoreState } from "../../engine/protocol/gen/metapb.ts";
import { hostOf, RACK, RACKS } from "../cluster/configs.ts";
import { placedReplicas } from "../cluster/replicas.ts";
import type { StoreMachine, World } from "../kernel/world.ts";
import { leftOutOf } from "../cluster/left-out.ts";
import { deploymentOf } from "../cluster/deployment.ts";

/**
 * What is wrong, in words. Nothing is demanded while a fault keeps a store out: PD may count on it,
 * or wait for its peer until a long timeout. `durability/redundancy.ts` still guards the voters.
 */
export function misplaced(
  world: World,
  region: Region,
  { catalog, config }: PlacementState,
): string | undefined {
  if (world.stores.some((store) => leftOutOf(world).has(store))) return undefined;
  // The rules of a deployment may be unsatisfiable after its steps. Its report says so.
  if (deploymentOf(world).deployment !== undefined) return undefined;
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

export const GEO_GROUP = "geo";

export const LEARNER_START: Key = encodeMemcomparable(Key("bank/002"));

/** Clients are spread over the centres too. */
export const centreOf = ({ stores }: World, node: number): number =>
  (node < stores.length ? node : node - stores.length) % RACKS;

export const isLedFrom = (world: World, region: number, centre: number): boolean =>
  (placedReplicas(world).get(region) ?? []).some(
    ({ machine, replica }) =>
      machine.state !== undefined &&
      replica.raft.role === "leader" &&
      centreOf(world, machine.node) === centre,
  );

/** How the region breaks the rules, judged without the placement driver's own fitting. */
function geoProblem(world: World, { id, peers, startKey, endKey }: Region): string | undefined {
  if (startKey < LEARNER_START && (endKey === "" || endKey > LEARNER_START))
    return "it spans the border of a rule";
  const places = peers
    .map((peer) => {
      const centre = centreOf(
        world,
        world.stores.findIndex((store) => store.id === peer.storeId),
      );
      return `${isLearner(peer) ? "learner" : "voter"} in ${centre + 1}`;
    })
    .sort((a, b) => (a < b ? -1 : 1))
    .join(", ");
  // The third data centre has a follower, so only a second store there can hold the learner.
  const hasLearner = startKey >= LEARNER_START && world.stores.length >= 2 * RACKS;
  const wanted = `${hasLearner ? "learner in 3, " : ""}voter in 1, voter in 2, voter in 3`;
  if (places !== wanted) return `it has ${places}; its rules ask for ${wanted}`;
  return isLedFrom(world, id, 0) ? undefined : "its leader is not in data centre 1";
}

export const LEARNER_RULE: Rule = {
  ...DEFAULT_RULE,
  id: "permanent-learner",
  role: "learner",
  count: 1,
};

export const hasLearnerRule = ({ policy }: Catalog): boolean =>
  policy.rules.rules.some(({ id }) => id === LEARNER_RULE.id);
