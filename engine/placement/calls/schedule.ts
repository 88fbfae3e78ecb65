/**
 * Calls by which regions report and are told what to do: heartbeats and splits.
 */
import { idKey } from "../../base/big-endian.ts";
import * as tree from "../../base/tree.ts";
import { RegionHeartbeatResponse } from "../../protocol/gen/pdpb.ts";
import type {
  AskBatchSplitRequest,
  AskSplitRequest,
  RegionHeartbeatRequest,
  ReportBatchSplitRequest,
  ReportSplitRequest,
  SplitID,
} from "../../protocol/gen/pdpb.ts";
import type { Region } from "../../protocol/gen/metapb.ts";
import { INVALID_ARGUMENT } from "../../protocol/status.ts";
import { removalMessage } from "../catalog/removed-stores.ts";
import { isReplaced, mustStop } from "../recovery/rounds.ts";
import { isRecovering } from "../catalog/recovery-state.ts";
import { failure, header, LATER, refuse, reply } from "../answer.ts";
import type { Answer, CallContext } from "../answer.ts";
import { isUnrecorded, takeId, takeIds } from "../leadership.ts";
import { dispatch } from "../schedule/dispatch.ts";
import { orderFields } from "../schedule/operators/order.ts";
import { noteSlowSnapshot } from "../schedule/operators/progress.ts";
import { noteVersion } from "../schedule/checkers/merge-checker.ts";
import { byId, byKey, isNewerEpoch, put, size, versionOf } from "../catalog/registry.ts";
import type { RegionInfo } from "../catalog/registry.ts";
import { reportsAfter } from "../resolved.ts";
import { MAX_REGION_PEERS, MAX_REGIONS } from "../limits.ts";
import { MAX_SPLITS } from "./request-limits.ts";

/** A region's leader reports, and is answered with the next order, if there is one. */
export function regionHeartbeat(context: CallContext, request: RegionHeartbeatRequest): Answer {
  const { region, leader } = request;
  if (region === undefined || region.id === 0 || leader === undefined) {
    return refuse(INVALID_ARGUMENT, "a region heartbeat names a region and its leader");
  }
  if (mustStop(context.catalog, leader.storeId))
    return failure(
      context.catalog,
      "RegionHeartbeat",
      "store_tombstone",
      removalMessage(leader.storeId),
    );
  // A new leader reports no size until it has measured the region. An empty region has one byte.
  const known =
    request.approximateSize === 0 ? byId(context.leadership.registry, region.id) : undefined;
  const kept =
    known !== undefined && versionOf(known.region) === versionOf(region) ? known : undefined;
  const info: RegionInfo = {
    region,
    leader,
    term: request.term,
    pendingPeers: request.pendingPeers,
    downPeers: request.downPeers,
    approximateSize: kept?.approximateSize ?? mebibytes(request.approximateSize),
    approximateKeys: kept?.approximateKeys ?? request.approximateKeys,
    approximateBytes: kept?.approximateBytes ?? request.approximateSize,
  };
  if (!learn(context, info)) {
    const message = `region is stale: region ${region.id} at version ${versionOf(region)}`;
    const reason = isReplaced(context.leadership.registry, region) ? "region_not_found" : "unknown";
    return failure(context.catalog, "RegionHeartbeat", reason, message);
  }
  if (request.slowSnapshotMs > 0) noteSlowSnapshot(context, region.id, request.slowSnapshotMs);
  const ordered = isRecovering(context.catalog)
    ? undefined
    : dispatch(context, info, () => takeId(context));
  if (ordered === "later") return LATER;
  const fields = ordered === undefined ? {} : orderFields(ordered, info);
  return reply(
    "RegionHeartbeat",
    RegionHeartbeatResponse.make({
      header: header(context.catalog),
      regionId: region.id,
      regionEpoch: region.regionEpoch,
      targetPeer: leader,
      ...fields,
    }),
  );
}

/** As whole ones; what holds anything has one at least. */
const mebibytes = (bytes: number): number =>
  Math.max(Math.sign(bytes), Math.floor(bytes / 2 ** 20));

/** Takes a report in, and notes what the catalog lacks of it. False where it is stale. */
function learn(context: CallContext, info: RegionInfo): boolean {
  const { leadership } = context;
  const registry = put(leadership.registry, info);
  if (registry === undefined) return false;
  if (registry === leadership.registry) return true;
  const { id } = info.region;
  let { unrecorded } = leadership;
  if (isUnrecorded(byId(context.catalog.regions, id), info)) {
    unrecorded = tree.set(unrecorded, idKey(id), id);
  }
  const resolved = reportsAfter(leadership, info);
  context.leadership = { ...leadership, registry, unrecorded, resolved };
  noteVersion(context, byId(leadership.registry, id), info);
  return true;
}

export function askSplit(context: CallContext, request: AskSplitRequest): Answer {
  const { region } = request;
  if (region === undefined) return refuse(INVALID_ARGUMENT, "a split is of a region");
  const problem = splitProblem(context, region);
  if (problem !== undefined) return failure(context.catalog, "AskSplit", "unknown", problem);
  const ids = splitIds(context, region, 1);
  if (ids === undefined) return LATER;
  return reply("AskSplit", { header: header(context.catalog), ...ids[0]! });
}

export function askBatchSplit(context: CallContext, request: AskBatchSplitRequest): Answer {
  const { region, splitCount } = request;
  if (region === undefined || splitCount === 0 || splitCount > MAX_SPLITS) {
    return refuse(INVALID_ARGUMENT, `a split is of a region into 1 to ${MAX_SPLITS} more`);
  }
  const problem = splitProblem(context, region);
  if (problem !== undefined) return failure(context.catalog, "AskBatchSplit", "unknown", problem);
  const ids = splitIds(context, region, splitCount);
  return ids === undefined
    ? LATER
    : reply("AskBatchSplit", { header: header(context.catalog), ids });
}

/** Why `region` may not be split: it is no region, or has already become another one. */
function splitProblem(context: CallContext, region: Region): string | undefined {
  if (region.peers.length > MAX_REGION_PEERS) return `invalid region: ${region.peers.length} peers`;
  if (size(context.leadership.registry) >= MAX_REGIONS)
    return `the cluster has reached its limit of ${MAX_REGIONS} regions`;
  const known = byId(context.leadership.registry, region.id);
  if (known === undefined || !isNewerEpoch(known.region, region)) return undefined;
  return `invalid region, current epoch is newer: region ${region.id}`;
}

function splitIds(
  context: CallContext,
  region: Region,
  count: number,
): readonly SplitID[] | undefined {
  const perRegion = 1 + region.peers.length;
  const taken = takeIds(context.leadership, count * perRegion);
  context.leadership = taken.leadership;
  const { first } = taken;
  if (first === undefined) return undefined;
  return Array.from({ length: count }, (_, i) => {
    const newRegionId = first + i * perRegion;
    return { newRegionId, newPeerIds: region.peers.map((_peer, j) => newRegionId + 1 + j) };
  });
}

export function reportSplit(context: CallContext, request: ReportSplitRequest): Answer {
  const { left, right } = request;
  if (left === undefined || right === undefined) {
    return refuse(INVALID_ARGUMENT, "a split has a left and a right side");
  }
  learnSplit(context, [left, right]);
  return reply("ReportSplit", { header: header(context.catalog) });
}

export function reportBatchSplit(context: CallContext, request: ReportBatchSplitRequest): Answer {
  learnSplit(context, request.regions);
  return reply("ReportBatchSplit", { header: header(context.catalog) });
}

/**
 * Takes all sides in at once, so that no lookup falls into a hole until each has a heartbeat of its
 * own.
 */
function learnSplit(context: CallContext, regions: readonly Region[]): void {
  const parent = regions
    .map(
      (region) =>
        byId(context.leadership.registry, region.id) ??
        byKey(context.leadership.registry, region.startKey),
    )
    .find((info) => info !== undefined);
  for (const region of regions) {
    // The sides begin with the leader on the store where the parent had it.
    const leader = region.peers.find(({ storeId }) => storeId === parent?.leader?.storeId);
    learn(context, {
      region,
      leader,
      term: 0,
      pendingPeers: [],
      downPeers: [],
      approximateSize: 0,
      approximateKeys: 0,
      approximateBytes: 0,
    });
  }
}
