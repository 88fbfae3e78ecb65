/** Refuses requests with so many or such large items that they would stall or fill a member. */
import type { Region } from "../../protocol/gen/metapb.ts";
import { INVALID_ARGUMENT } from "../../protocol/status.ts";
import { MAX_REGION_KEY_BYTES, MAX_REGION_PEERS } from "../limits.ts";
import { byKey, type Registry } from "../catalog/registry.ts";
import type { PlacementCall } from "../types.ts";
import { type Answer, type CallContext, refuse } from "../answer.ts";

/** PD's client sends up to 10,000 lookups at once, and client-go about 2,000 ranges. */
const MAX_LOOKUPS = 65_536;
/** client-go splits a region at up to 2,048 keys at once. */
export const MAX_SPLITS = 4096;
const MAX_GROUP_LENGTH = 4096;

/** Undefined if the call may proceed. */
export function checkRequestLimits(context: CallContext, call: PlacementCall): Answer | undefined {
  const problem = problemOf(context.leadership.registry, call);
  return problem === undefined ? undefined : refuse(INVALID_ARGUMENT, problem);
}

function problemOf(registry: Registry, { method, request }: PlacementCall): string | undefined {
  switch (method) {
    case "QueryRegion":
      return tooMany(
        request.keys.length + request.prevKeys.length + request.ids.length,
        MAX_LOOKUPS,
        "lookups",
      );
    case "BatchScanRegions":
      return tooMany(request.ranges.length, MAX_LOOKUPS, "ranges");
    case "RegionHeartbeat":
      return (
        regionProblem(registry, request.region) ??
        tooMany(request.pendingPeers.length, MAX_REGION_PEERS, "pending peers") ??
        tooMany(request.downPeers.length, MAX_REGION_PEERS, "down peers")
      );
    case "ReportSplit":
      return regionProblem(registry, request.left) ?? regionProblem(registry, request.right);
    case "ReportBatchSplit":
      return (
        tooMany(request.regions.length, MAX_SPLITS + 1, "regions") ??
        request.regions.map((region) => regionProblem(registry, region)).find(Boolean)
      );
    case "ScatterRegion":
    case "SplitAndScatterRegions":
      return tooMany(request.group.length, MAX_GROUP_LENGTH, "characters in the group");
    default:
      return undefined;
  }
}

function regionProblem(registry: Registry, region: Region | undefined): string | undefined {
  if (region === undefined) return undefined;
  for (const key of [region.startKey, region.endKey]) {
    // A boundary that is stored already stays valid.
    if (key.length > MAX_REGION_KEY_BYTES && byKey(registry, key)?.region.startKey !== key)
      return `a boundary of region ${region.id} has more than ${MAX_REGION_KEY_BYTES} bytes`;
  }
  return tooMany(region.peers.length, MAX_REGION_PEERS, "peers of a region");
}

const tooMany = (count: number, limit: number, what: string): string | undefined =>
  count > limit ? `a request may have at most ${limit} ${what}, not ${count}` : undefined;
