/** Looks regions up by id, key, store and rank. */
import { EMPTY_KEY } from "../../engine/base/bytes.ts";
import * as registry from "../../engine/placement/catalog/registry.ts";
import type { PlacementState, RegionInfo } from "../../engine/placement/index.ts";
import { json } from "../../runtime/http/server.ts";
import type { Answer } from "../../runtime/http/server.ts";
import { registryOf } from "./context.ts";
import type { ApiContext, Resource } from "./context.ts";
import { escapedKey, hexKey, integer, queryKey, unsigned } from "./input.ts";
import {
  findRegion,
  NO_REGION_JSON,
  regionById,
  matchingRegions,
  regionFlow,
  regionJson,
  regionsPage,
  scanRegions,
} from "./region-json.ts";

type Rank = (info: RegionInfo) => number;

const DEFAULT_LIMIT = 16;
const MAX_LIMIT = 10_240;

export function regionRoutes({ driver }: ApiContext): Resource {
  const top =
    (rank: Rank): Answer =>
    async (_, query) =>
      regionsPage(driver.state, await topRegions(driver.state, rank, Math.max(0, limitOf(query))));
  return {
    "GET /region/id/*": (id) => {
      const info = /^\d+$/.test(id) ? regionById(driver.state, id) : findRegion(driver.state, id);
      return json(info === undefined ? NO_REGION_JSON : regionJson(driver.state, info));
    },
    "GET /region/key/*": (name, query, { target }) => {
      const escaped = /\/region\/key\/([^?]*)/.exec(target)?.[1] ?? "";
      const key = query.get("format") === "hex" ? hexKey(name, "key") : escapedKey(escaped);
      const info = registry.byKey(registryOf(driver.state), key);
      return json(info && regionJson(driver.state, info));
    },
    "GET /regions": () => matchingRegions(driver.state, () => true),
    "GET /regions/count": () => json({ count: registry.size(registryOf(driver.state)) }),
    "GET /regions/key": async (_, query, request) => {
      const [start, end] = [queryKey(request, "key"), queryKey(request, "end_key")];
      const limit = limitOf(query);
      const found: RegionInfo[] = [];
      for await (const info of scanRegions(driver.state, start, end)) {
        if (found.push(info) === limit) break;
      }
      return regionsPage(driver.state, found);
    },
    "GET /regions/store/*": (id) => {
      const store = unsigned(id, "the store id");
      return matchingRegions(driver.state, ({ region }) =>
        region.peers.some(({ storeId }) => storeId === store),
      );
    },
    "GET /regions/sibling/*": (id) => {
      const { startKey, endKey } = findRegion(driver.state, id).region;
      const regions = registryOf(driver.state);
      const left = registry.beforeKey(regions, startKey);
      const right = endKey === EMPTY_KEY ? undefined : registry.byKey(regions, endKey);
      return regionsPage(
        driver.state,
        [left, right].filter((info) => info !== undefined),
      );
    },
    "GET /regions/readflow": top((info) => regionFlow(driver.state, info)?.read.bytes ?? 0),
    "GET /regions/readquery": top((info) => regionFlow(driver.state, info)?.read.queries ?? 0),
    "GET /regions/writeflow": top((info) => regionFlow(driver.state, info)?.write.bytes ?? 0),
    "GET /regions/writequery": top((info) => regionFlow(driver.state, info)?.write.queries ?? 0),
    "GET /regions/confver": top(({ region }) => registry.confVerOf(region)),
    "GET /regions/version": top(({ region }) => registry.versionOf(region)),
    "GET /regions/size": top((info) => info.approximateSize),
    "GET /regions/keys": top((info) => info.approximateKeys),
  };
}

/** In a scan, 0 or less means all regions. */
const limitOf = (query: URLSearchParams): number =>
  Math.min(MAX_LIMIT, integer(query.get("limit") ?? DEFAULT_LIMIT, "limit"));

async function topRegions(state: PlacementState, rank: Rank, limit: number): Promise<RegionInfo[]> {
  let best: RegionInfo[] = [];
  const trimmed = (): RegionInfo[] => best.sort((a, b) => rank(b) - rank(a)).slice(0, limit);
  for await (const info of scanRegions(state)) if (best.push(info) > 2 * limit) best = trimmed();
  return trimmed();
}
