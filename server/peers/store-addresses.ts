/** The addresses of the cluster's stores: the only targets to which a store forwards calls. */
import { GetAllStoresRequest, RequestHeader } from "../../engine/protocol/gen/pdpb.ts";
import type { Members } from "../service/forwarder.ts";
import type { PlacementClient } from "./placement-client.ts";

const FRESH_MS = 1000;

/** Asks PD at most once a second, and keeps the last list while PD is unavailable. */
export function storeAddresses(placement: PlacementClient, cluster: () => bigint): Members {
  let addresses: readonly string[] = [];
  let loading = Promise.resolve();
  let freshUntil = 0;
  const load = async (): Promise<void> => {
    freshUntil = Number.POSITIVE_INFINITY;
    const header = RequestHeader.make({ clusterId: cluster() });
    const request = GetAllStoresRequest.make({ header, excludeTombstoneStores: true });
    const answer = await placement.ask({ method: "GetAllStores", request });
    freshUntil = performance.now() + FRESH_MS;
    if (!answer.ok || answer.reply.method !== "GetAllStores") return;
    addresses = answer.reply.response.stores.map(({ address }) => address);
  };
  return {
    addresses: () => addresses,
    refresh: () => (performance.now() < freshUntil ? loading : (loading = load())),
  };
}
