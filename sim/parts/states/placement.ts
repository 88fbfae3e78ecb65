/**
 * What the short runs add to the stand-in for PD: leaders, splits at several keys, and operators.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import { PeerRole } from "../../../engine/protocol/gen/metapb.ts";
import * as pdpb from "../../../engine/protocol/gen/pdpb.ts";
import type { PdCall, PdReply } from "../../../engine/protocol/services.ts";
import { containsKey } from "../../../engine/region/descriptor.ts";
import { below, between, pick, type Random, sample } from "../../base/random.ts";
import {
  answer,
  header,
  mergeAt,
  moveTo,
  type Operator,
  regionAt,
  transferTo,
} from "../raft/placement.ts";
import { Register } from "../raft/registers.ts";
import { replicasOf, type Stores } from "../raft/stores.ts";

/** All keys with one first letter form a range, which no split divides. */
export type Range = Pick<Register, "key" | "stored" | "replicaOn" | "leaderIn">;

export const RANGES: readonly Range[] = Array.from("abc", (key) => new Register(key as Key));

export function replyOf({ pd, timeUs, nodes }: Stores, call: PdCall): PdReply {
  const { method, request } = call;
  if (method === "AskBatchSplit") {
    const ids = Array.from({ length: request.splitCount }, () => ({
      newPeerIds: request.region!.peers.map(() => ++pd.lastId),
      newRegionId: ++pd.lastId,
    }));
    return { method, response: pdpb.AskBatchSplitResponse.make({ header, ids }) };
  }
  if (method !== "GetRegion") return answer(pd, timeUs, call);
  const region = regionAt(pd, request.regionKey);
  const leader = nodes
    .flatMap(replicasOf)
    .find((one) => one.region.id === region?.id && one.raft.role === "leader")?.peer;
  return { method, response: pdpb.GetRegionResponse.make({ header, region, leader }) };
}

/** Whether the reply gives the store nothing to do. */
export function isRoutine({ method, response }: PdReply): boolean {
  if (method === "StoreHeartbeat") return response.reportRegions.length === 0;
  if (method !== "RegionHeartbeat") return method === "ReportMinResolvedTS";
  const { transferLeader, changePeer, changePeerV2, merge, splitRegion } = response;
  return (transferLeader ?? changePeer ?? changePeerV2 ?? merge ?? splitRegion) === undefined;
}

export const OPERATORS = ["transfer", "move", "split", "merge"] as const;
export type OperatorName = (typeof OPERATORS)[number];

/** Draws an operator that changes the region of `range`. Returns undefined if there is none. */
export function drawOperator(
  stores: Stores,
  random: Random,
  name: OperatorName,
  range: Range,
  minVoters: number,
): Operator | undefined {
  const region = regionAt(stores.pd, range.stored);
  if (region === undefined) return undefined;
  const voters = region.peers
    .filter(({ role }) => role === PeerRole.Voter)
    .map(({ storeId }) => storeId);
  if (name === "transfer") {
    const others = voters.filter((id) => id !== range.leaderIn(stores)?.machine.id);
    return others.length === 0 ? undefined : transferTo(pick(random, others));
  }
  if (name === "merge") {
    const borders = [region.startKey, region.endKey].filter((key) => key !== "");
    return borders.length === 0 ? undefined : mergeAt(pick(random, borders));
  }
  if (name === "split") {
    const inner = RANGES.slice(1)
      .map(({ stored }) => stored)
      .filter((key) => key > region.startKey && containsKey(region, key));
    if (inner.length === 0) return undefined;
    const keys = sample(random, inner, between(random, 1, inner.length));
    const splitRegion = pdpb.SplitRegion.make({ keys });
    return (_, now) =>
      keys.every((key) => key > now.startKey && containsKey(now, key))
        ? { splitRegion }
        : undefined;
  }
  const all = stores.nodes.map(({ machine }) => machine.id);
  const count =
    voters.length < 3 && below(random, 3) > 0 ? 3 : between(random, minVoters, all.length);
  const wanted = sample(random, all, count);
  const learners = all.filter((id) => !wanted.includes(id) && below(random, 3) === 0);
  return moveTo([...wanted, ...learners], learners, below(random, 3) > 0);
}

/** The operator lasts until it has finished, or until the run ends. */
export function operate({ pd }: Stores, range: Range, next: Operator): void {
  pd.operators = [...pd.operators, { key: range.stored, untilUs: Infinity, next }];
}
