/** The read and write rates of hot regions and of stores, per second. */
import { storeStatuses } from "../../engine/placement/admin/queries.ts";
import type { StoreStatus } from "../../engine/placement/admin/queries.ts";
import { hotRegions } from "../../engine/placement/admin/region-queries.ts";
import type { HotRegion } from "../../engine/placement/admin/region-queries.ts";
import { isLearner } from "../../engine/placement/catalog/peer.ts";
import type { Rates } from "../../engine/placement/schedule/hot-cache.ts";
import { json } from "../../runtime/http/server.ts";
import type { Answer } from "../../runtime/http/server.ts";
import { leaderContext } from "./context.ts";
import type { ApiContext, Resource } from "./context.ts";
import { findStore } from "./stores.ts";

type Kind = "read" | "write";

export function hotspotRoutes(api: ApiContext): Resource {
  const present = (): StoreStatus[] =>
    storeStatuses(leaderContext(api)).filter(({ stateName }) => stateName !== "Tombstone");
  const regions =
    (kind: Kind): Answer =>
    (_, query) => {
      const asked = new Set(
        query.getAll("store_id").map((id) => findStore(api.driver.state, id).id),
      );
      const stores = present().filter(({ store }) => asked.size === 0 || asked.has(store.id));
      const hot = hotRegions(leaderContext(api), kind);
      const table = (counts: (region: HotRegion, store: number) => boolean): object =>
        byStore(stores, ({ store: { id }, flow }) =>
          peersJson(
            id,
            flow?.[kind],
            hot.filter((region) => counts(region, id)),
          ),
        );
      return json({
        as_peer: table(kind === "read" ? isLedBy : hasPeerOn),
        as_leader: table(isLedBy),
      });
    };
  return {
    "GET /hotspot/regions/read": regions("read"),
    "GET /hotspot/regions/write": regions("write"),
    "GET /hotspot/stores": () => {
      const stores = present();
      const rate = (kind: Kind, of: keyof Rates): object =>
        byStore(stores, ({ flow }) => flow?.[kind][of] ?? 0);
      return json({
        "bytes-write-rate": rate("write", "bytes"),
        "bytes-read-rate": rate("read", "bytes"),
        "keys-write-rate": rate("write", "keys"),
        "keys-read-rate": rate("read", "keys"),
        "query-write-rate": rate("write", "queries"),
        "query-read-rate": rate("read", "queries"),
      });
    },
  };
}

const isLedBy = ({ info }: HotRegion, store: number): boolean => info.leader?.storeId === store;
const hasPeerOn = ({ info }: HotRegion, store: number): boolean =>
  info.region.peers.some(({ storeId }) => storeId === store);

const byStore = (
  stores: readonly StoreStatus[],
  valueOf: (status: StoreStatus) => unknown,
): object => Object.fromEntries(stores.map((status) => [status.store.id, valueOf(status)]));

function peersJson(
  store: number,
  storeRates: Rates | undefined,
  hot: readonly HotRegion[],
): object {
  const total = (of: keyof Rates): number => hot.reduce((sum, { rates }) => sum + rates[of], 0);
  return {
    store_bytes: storeRates?.bytes ?? 0,
    store_keys: storeRates?.keys ?? 0,
    store_query: storeRates?.queries ?? 0,
    total_flow_bytes: total("bytes"),
    total_flow_keys: total("keys"),
    total_flow_query: total("queries"),
    regions_count: hot.length,
    statistics: hot.map(({ info: { region, leader }, rates, degree }) => ({
      store_id: store,
      stores: region.peers.map(({ storeId }) => storeId),
      is_leader: leader?.storeId === store,
      is_learner: region.peers.some((peer) => peer.storeId === store && isLearner(peer)),
      region_id: region.id,
      hot_degree: degree,
      flow_bytes: rates.bytes,
      flow_keys: rates.keys,
      flow_query: rates.queries,
    })),
  };
}
