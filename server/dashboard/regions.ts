/** Finds the problems of regions, and lists regions in bounded pages. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { EMPTY_KEY, hex } from "../../engine/base/bytes.ts";
import type { Key } from "../../engine/base/bytes.ts";
import type {
  PeerRow,
  RegionList,
  RegionProblem,
  RegionRow,
} from "../../engine/placement/admin/dashboard-types.ts";
import { matchesCheck } from "../../engine/placement/admin/region-queries.ts";
import type { CallContext } from "../../engine/placement/answer.ts";
import { isLearner } from "../../engine/placement/catalog/peer.ts";
import { confVerOf, scan, versionOf } from "../../engine/placement/catalog/registry.ts";
import type { RegionInfo, Registry } from "../../engine/placement/catalog/registry.ts";
import { runningOperator } from "../../engine/placement/schedule/operators/controller.ts";
import { PeerRole } from "../../engine/protocol/gen/metapb.ts";
import type { Peer } from "../../engine/protocol/gen/metapb.ts";
import { borderKind, isStoreLive } from "./stores.ts";
import { keyspaceAt } from "./text.ts";

export interface RegionFilter {
  readonly start: Key;
  readonly store: number | undefined;
  readonly unhealthy: boolean;
  readonly limit: number;
}

export const MAX_LISTED_REGIONS = 10_000;
const MAX_LISTED_KEY_BYTES = 2 << 20;
const BATCH = 256;

/** Yields to the event loop between batches: the same thread hands out timestamps. */
export async function* regionBatches(
  registry: Registry,
  start: Key = EMPTY_KEY,
): AsyncGenerator<readonly RegionInfo[]> {
  let from = start;
  do {
    const batch = scan(registry, from, EMPTY_KEY, BATCH);
    yield batch;
    from = batch.at(-1)?.region.endKey ?? EMPTY_KEY;
    await nextTurn();
  } while (from !== EMPTY_KEY);
}

/** The worst first. A region without a quorum sends no heartbeat, so its stores' states decide. */
export function problemsOf(context: CallContext, info: RegionInfo): RegionProblem[] {
  const { region, leader } = info;
  const down = region.peers.filter((peer) => isDown(context, info, peer));
  const problems: RegionProblem[] = [];
  if (down.length > 0 && !hasQuorum(region.peers, down)) problems.push("no-quorum");
  else if (leader === undefined || isDown(context, info, leader)) problems.push("no-leader");
  if (down.length > 0) problems.push("down-peer");
  if (matchesCheck(context, info, "miss-peer")) problems.push("miss-peer");
  // Every move has an extra peer for a while, which begins as a pending learner.
  const isMoving = runningOperator(context, region.id) !== undefined;
  const lags = (peer: Peer): boolean =>
    !isDown(context, info, peer) && !(isMoving && isLearner(peer));
  if (info.pendingPeers.some(lags)) problems.push("pending-peer");
  if (matchesCheck(context, info, "offline-peer")) problems.push("offline-peer");
  if (!isMoving && matchesCheck(context, info, "extra-peer")) problems.push("extra-peer");
  return problems;
}

export const isDown = (context: CallContext, info: RegionInfo, { id, storeId }: Peer): boolean =>
  !isStoreLive(context, storeId) || info.downPeers.some(({ peer }) => peer?.id === id);

/** A joint configuration needs a majority of the old voters and one of the new. */
export const hasQuorum = (peers: readonly Peer[], down: readonly Peer[]): boolean =>
  [PeerRole.DemotingVoter, PeerRole.IncomingVoter].every((joint) => {
    const votes = ({ role }: Peer): boolean => role === PeerRole.Voter || role === joint;
    return 2 * down.filter(votes).length < peers.filter(votes).length;
  });

export function regionRow(
  context: CallContext,
  info: RegionInfo,
  keyText: (key: Key) => string = hex,
): RegionRow {
  const { region } = info;
  return {
    id: region.id,
    start: keyText(region.startKey),
    end: keyText(region.endKey),
    startKeyspace: keyspaceAt(context.catalog, region.startKey),
    endKeyspace: keyspaceAt(context.catalog, region.endKey),
    version: versionOf(region),
    confVer: confVerOf(region),
    sizeBytes: info.approximateBytes,
    keys: info.approximateKeys,
    peers: region.peers.map((p) => peerRow(context, info, p)).sort((a, b) => a.store - b.store),
    problems: problemsOf(context, info),
  };
}

function peerRow(context: CallContext, info: RegionInfo, peer: Peer): PeerRow {
  const role = isLearner(peer) ? "learner" : "follower";
  const state = info.pendingPeers.some(({ id }) => id === peer.id) ? "pending" : "up";
  return {
    store: peer.storeId,
    role: peer.id === info.leader?.id ? "leader" : role,
    state: isDown(context, info, peer) ? "down" : state,
  };
}

export async function listRegions(
  context: CallContext,
  { start, store, unhealthy, limit }: RegionFilter,
): Promise<RegionList> {
  const regions: RegionRow[] = [];
  const borders = borderKind(context);
  let keyBytes = 0;
  for await (const batch of regionBatches(context.leadership.registry, start)) {
    for (const info of batch) {
      const { peers, startKey, endKey } = info.region;
      if (store !== undefined && !peers.some(({ storeId }) => storeId === store)) continue;
      if (unhealthy && problemsOf(context, info).length === 0) continue;
      if (
        regions.length >= Math.min(limit, MAX_LISTED_REGIONS) ||
        keyBytes > MAX_LISTED_KEY_BYTES
      ) {
        return { borders, regions, next: hex(startKey) };
      }
      keyBytes += startKey.length + endKey.length;
      regions.push(regionRow(context, info));
    }
  }
  return { borders, regions, next: undefined };
}
