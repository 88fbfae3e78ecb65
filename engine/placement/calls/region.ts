/**
 * Calls that look regions up. They read the leader's registry, which may lag behind the regions
 * themselves.
 */
import type { Key } from "../../base/bytes.ts";
import { EMPTY_KEY } from "../../base/bytes.ts";
import { GetRegionResponse, Region, RegionResponse } from "../../protocol/gen/pdpb.ts";
import type {
  BatchScanRegionsRequest,
  GetRegionByIDRequest,
  GetRegionRequest,
  QueryRegionRequest,
  ScanRegionsRequest,
} from "../../protocol/gen/pdpb.ts";
import { Peer } from "../../protocol/gen/metapb.ts";
import { INVALID_ARGUMENT } from "../../protocol/status.ts";
import { failure, header, refuse, reply } from "../answer.ts";
import type { Answer, CallContext } from "../answer.ts";
import { beforeKey, byId, byKey, scan } from "../catalog/registry.ts";
import type { RegionInfo } from "../catalog/registry.ts";
import { likelyLeader } from "./routes.ts";

/**
 * `rutile ctl` of every release scans in pages of this size, and learns from `leaders` which
 * regions have not reported. TiKV's clients read `regions`.
 */
export const SURVEY_PAGE_REGIONS = 1024;

/** The region that holds the key. Not found: an answer without a region, as clients expect. */
export const getRegion = (context: CallContext, request: GetRegionRequest): Answer =>
  found(context, "GetRegion", byKey(context.leadership.registry, request.regionKey));

/** The region before the one that holds the key. */
export const getPrevRegion = (context: CallContext, request: GetRegionRequest): Answer =>
  found(context, "GetPrevRegion", beforeKey(context.leadership.registry, request.regionKey));

export const getRegionById = (context: CallContext, request: GetRegionByIDRequest): Answer =>
  found(context, "GetRegionByID", byId(context.leadership.registry, request.regionId));

function found(
  context: CallContext,
  method: "GetRegion" | "GetPrevRegion" | "GetRegionByID",
  info: RegionInfo | undefined,
): Answer {
  const fields = info === undefined ? {} : fieldsOf(context, info);
  return reply(method, GetRegionResponse.make({ header: header(context.catalog), ...fields }));
}

/** What every answer says of a region. */
const fieldsOf = ({ leadership }: CallContext, info: RegionInfo): Partial<RegionResponse> => ({
  region: info.region,
  leader: likelyLeader(leadership, info),
  downPeers: info.downPeers,
  pendingPeers: info.pendingPeers,
});

export function scanRegions(context: CallContext, request: ScanRegionsRequest): Answer {
  const { startKey, endKey, limit } = request;
  if (isReversed(startKey, endKey))
    return refuse(INVALID_ARGUMENT, "the range starts after its end");
  const infos = scan(context.leadership.registry, startKey, endKey, Math.max(limit, 0));
  const regions = infos.map((info) => Region.make(fieldsOf(context, info)));
  const isSurvey = limit === SURVEY_PAGE_REGIONS && endKey === EMPTY_KEY;
  return reply("ScanRegions", {
    header: header(context.catalog),
    regionMetas: infos.map((info) => info.region),
    // A peer of zeros stands for an unknown leader.
    leaders: (isSurvey ? infos : regions).map(({ leader }) => leader ?? Peer.make()),
    regions,
  });
}

export function batchScanRegions(context: CallContext, request: BatchScanRegionsRequest): Answer {
  const { ranges, limit, containAllKeyRange } = request;
  const problem = checkRanges(ranges);
  if (problem !== undefined) return refuse(INVALID_ARGUMENT, problem);
  const infos: RegionInfo[] = [];
  for (const range of ranges) {
    if (limit > 0 && infos.length === limit) break;
    // A region that the previous range ended in does not count against the limit again.
    const isShared =
      infos.length > 0 && byKey(context.leadership.registry, range.startKey) === infos.at(-1);
    const room = limit > 0 ? limit - infos.length + Number(isShared) : 0;
    const inRange = scan(context.leadership.registry, range.startKey, range.endKey, room);
    const full = room > 0 && inRange.length === room;
    if (containAllKeyRange && !covers(inRange, range.startKey, range.endKey, full)) {
      const message = "the regions do not contain all of the key ranges";
      const reason = "regions_not_contain_all_key_range";
      return failure(context.catalog, "BatchScanRegions", reason, message);
    }
    // Neighbouring ranges may meet in one region, which is answered once.
    for (const info of inRange) if (infos.at(-1) !== info) infos.push(info);
  }
  const regions = infos.map((info) => Region.make(fieldsOf(context, info)));
  return reply("BatchScanRegions", { header: header(context.catalog), regions });
}

function checkRanges(ranges: readonly { startKey: Key; endKey: Key }[]): string | undefined {
  for (const [i, { startKey, endKey }] of ranges.entries()) {
    if (isReversed(startKey, endKey)) return `range ${i} starts after its end`;
    const next = ranges[i + 1];
    if (next !== undefined && (endKey === EMPTY_KEY || next.startKey < endKey)) {
      return `range ${i} overlaps the next one`;
    }
  }
  return undefined;
}

/**
 * Whether `infos`, in order, leave no hole in [start, end). Where the limit cut them off, up to the
 * last one.
 */
function covers(infos: readonly RegionInfo[], start: Key, end: Key, full: boolean): boolean {
  let at: Key | undefined = start;
  for (const { region } of infos) {
    if (at === undefined || region.startKey > at) return false;
    at = region.endKey === EMPTY_KEY ? undefined : region.endKey;
  }
  if (at === undefined) return true;
  if (full) return true;
  return end !== EMPTY_KEY && at >= end;
}

const isReversed = (start: Key, end: Key): boolean => end !== EMPTY_KEY && start > end;

/**
 * Several lookups at once: ids by position in the request, 0 for what is not found, and each region
 * once.
 */
export function queryRegion(context: CallContext, request: QueryRegionRequest): Answer {
  const { registry } = context.leadership;
  const regionsById = new Map<number, RegionResponse>();
  const note = (info: RegionInfo | undefined): number => {
    if (info === undefined) return 0;
    const { id } = info.region;
    regionsById.getOrInsertComputed(id, () => RegionResponse.make(fieldsOf(context, info)));
    return id;
  };
  const keyIdMap = request.keys.map((key) => note(byKey(registry, key)));
  const prevKeyIdMap = request.prevKeys.map((key) => note(beforeKey(registry, key)));
  for (const id of request.ids) note(byId(registry, id));
  return reply("QueryRegion", {
    header: header(context.catalog),
    keyIdMap,
    prevKeyIdMap,
    regionsById,
  });
}
