/** An administrator's operator requests, and what a region must look like when one succeeds. */
import { Key } from "../../../engine/base/bytes.ts";
import { encodeMemcomparable } from "../../../engine/base/memcomparable.ts";
import type { OperatorRequest } from "../../../engine/placement/admin-types.ts";
import type { RegionInfo } from "../../../engine/placement/index.ts";
import { PeerRole } from "../../../engine/protocol/gen/metapb.ts";
import type { World } from "../../kernel/world.ts";
import { below, pick, type Random, sample } from "../../base/random.ts";

export const drawBorder = (random: Random): Key =>
  encodeMemcomparable(Key(`bank/00${below(random, 6)}`));

export function drawRequest(world: World, random: Random, { region }: RegionInfo): OperatorRequest {
  const stores = sample(random, world.stores, 4).map(({ id }) => id);
  const [store, holder] = [stores[0]!, pick(random, region.peers).storeId];
  return pick<OperatorRequest>(random, [
    { type: "transfer-leader", store: holder },
    { type: "add-peer", store },
    { type: "add-learner", store },
    { type: "remove-peer", store: holder },
    { type: "transfer-peer", from: holder, to: store },
    {
      type: "transfer-region",
      voters: stores.slice(0, 3),
      learners: stores.slice(3),
      leader: pick(random, [store, undefined]),
    },
    { type: "split-region", keys: [drawBorder(random)] },
  ]);
}

export function isCarriedOut(request: OperatorRequest, { region, leader }: RegionInfo): boolean {
  const roleOn = (store: number): PeerRole | undefined =>
    region.peers.find(({ storeId }) => storeId === store)?.role;
  if (request.type === "transfer-leader") return leader?.storeId === request.store;
  if (request.type === "add-peer") return roleOn(request.store) === PeerRole.Voter;
  if (request.type === "add-learner") return roleOn(request.store) === PeerRole.Learner;
  if (request.type === "remove-peer") return roleOn(request.store) === undefined;
  if (request.type === "transfer-peer")
    return roleOn(request.from) === undefined && roleOn(request.to) !== undefined;
  // As in PD, any change of the range completes a split, and a leader may move on before the end.
  if (request.type !== "transfer-region") return true;
  return (
    region.peers.length === request.voters.length + request.learners.length &&
    request.voters.every((store) => roleOn(store) === PeerRole.Voter) &&
    request.learners.every((store) => roleOn(store) === PeerRole.Learner)
  );
}
