/** The placement rules that workloads set, and whether a region satisfies them. */
import { Key } from "../../engine/base/bytes.ts";
import { encodeMemcomparable } from "../../engine/base/memcomparable.ts";
import { isLearner } from "../../engine/placement/catalog/peer.ts";
import type { Region } from "../../engine/protocol/gen/metapb.ts";
import { RACKS } from "../cluster/configs.ts";
import type { World } from "../kernel/world.ts";
import { placedReplicas } from "../cluster/replicas.ts";
import type { Catalog } from "../../engine/placement/catalog/catalog.ts";
import { DEFAULT_RULE, type Rule } from "../../engine/placement/policy/rules.ts";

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
export function geoProblem(
  world: World,
  { id, peers, startKey, endKey }: Region,
): string | undefined {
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
  const wanted = `${startKey >= LEARNER_START ? "learner in 3, " : ""}voter in 1, voter in 2, voter in 3`;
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
