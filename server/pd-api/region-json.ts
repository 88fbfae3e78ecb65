/** Regions in the shape of PD's `RegionInfo`, and scans that yield to the event loop. */
import { setImmediate as nextTurn } from "node:timers/promises";
import { EMPTY_KEY, hex, inRange } from "../../engine/base/bytes.ts";
import type { Key } from "../../engine/base/bytes.ts";
import { idKey } from "../../engine/base/big-endian.ts";
import * as tree from "../../engine/base/tree.ts";
import type { Flow } from "../../engine/placement/schedule/hot-cache.ts";
import * as registry from "../../engine/placement/catalog/registry.ts";
import type { PlacementState, RegionInfo } from "../../engine/placement/index.ts";
import { PeerRole } from "../../engine/protocol/gen/metapb.ts";
import type { Peer } from "../../engine/protocol/gen/metapb.ts";
import { JSON_TYPE } from "../../runtime/http/server.ts";
import type { Page } from "../../runtime/http/server.ts";
import { registryOf } from "./context.ts";
import { notFound } from "./input.ts";

/** Regions per turn of the event loop: the same thread hands out timestamps. */
const BATCH = 256;
const ROLE_NAMES = new Map<number, string>(
  Object.entries(PeerRole).map(([name, role]) => [role, name]),
);

export const upperHex = (key: Key): string => hex(key).toUpperCase();

export const regionById = (state: PlacementState, id: string): RegionInfo | undefined =>
  /^\d{1,15}$/.test(id) ? registry.byId(registryOf(state), Number(id)) : undefined;

export const findRegion = (state: PlacementState, id: string): RegionInfo =>
  regionById(state, id) ?? notFound(id);

/** What PD answers, with status 200, for a region that it does not know. TiDB relies on that. */
export const NO_REGION_JSON: object = { id: 0, start_key: "", end_key: "", leader: {} };

export const peerJson = ({ id, storeId, role }: Peer): object => ({
  id,
  store_id: storeId,
  role,
  role_name: ROLE_NAMES.get(role),
  is_learner: role === PeerRole.Learner || undefined,
});

/** Rates per second. The leader keeps them only for the busiest regions. */
export const regionFlow = (
  { leadership }: PlacementState,
  { region }: RegionInfo,
): Flow | undefined => leadership && tree.get(leadership.scheduling.hot.regions, idKey(region.id));

export function regionJson(state: PlacementState, info: RegionInfo): object {
  const flow = regionFlow(state, info);
  const { region, leader } = info;
  return {
    id: region.id,
    start_key: upperHex(region.startKey),
    end_key: upperHex(region.endKey),
    epoch: { conf_ver: registry.confVerOf(region), version: registry.versionOf(region) },
    peers: region.peers.map(peerJson),
    leader: leader === undefined ? null : peerJson(leader),
    down_peers: info.downPeers.map(({ peer, downSeconds }) => ({
      peer: peer && peerJson(peer),
      down_seconds: downSeconds,
    })),
    pending_peers: info.pendingPeers.map(peerJson),
    written_bytes: Math.round(flow?.write.bytes ?? 0),
    read_bytes: Math.round(flow?.read.bytes ?? 0),
    written_keys: Math.round(flow?.write.keys ?? 0),
    read_keys: Math.round(flow?.read.keys ?? 0),
    approximate_size: info.approximateSize,
    approximate_keys: info.approximateKeys,
  };
}

export function regionsPage(state: PlacementState, regions: readonly RegionInfo[]): Page {
  async function* chunks(): AsyncGenerator<string> {
    yield `{"count":${regions.length},"regions":[`;
    for (let at = 0; at < regions.length; at += BATCH) {
      const items = regions
        .slice(at, at + BATCH)
        .map((info) => JSON.stringify(regionJson(state, info)));
      yield (at === 0 ? "" : ",") + items.join(",");
      await nextTurn();
    }
    yield "]}\n";
  }
  return { status: 200, type: JSON_TYPE, body: "", chunks: chunks() };
}

/** The regions that overlap [start, end), in key order, as of `state`. */
export async function* scanRegions(
  state: PlacementState,
  start: Key = EMPTY_KEY,
  end: Key = EMPTY_KEY,
): AsyncGenerator<RegionInfo> {
  let from = start;
  while (inRange(from, start, end)) {
    const batch = registry.scan(registryOf(state), from, end, BATCH);
    yield* batch;
    from = batch.at(-1)?.region.endKey ?? EMPTY_KEY;
    if (from === EMPTY_KEY) return;
    await nextTurn();
  }
}

export async function matchingRegions(
  state: PlacementState,
  keeps: (info: RegionInfo) => boolean,
): Promise<Page> {
  const found: RegionInfo[] = [];
  for await (const info of scanRegions(state)) if (keeps(info)) found.push(info);
  return regionsPage(state, found);
}
