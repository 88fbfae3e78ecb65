/** Lists stores and their labels, and changes a store's state. */
import { runInNewContext } from "node:vm";
import type { PlacementState } from "../../engine/placement/index.ts";
import type { Store, StoreLabel } from "../../engine/protocol/gen/metapb.ts";
import { json } from "../http/server.ts";
import type { Page } from "../http/server.ts";
import { submit } from "./context.ts";
import type { ApiContext, Resource } from "./context.ts";
import { badRequest, notFound, oneOf } from "./input.ts";
import { stateName, storeJson } from "./store-json.ts";

const STATE_NAMES = ["up", "disconnected", "down", "offline", "tombstone"] as const;
const MATCH_TIMEOUT_MS = 200;

export function storeRoutes(api: ApiContext): Resource {
  const { driver } = api;
  const listing = (keeps: (store: Store) => boolean): Page => {
    const stores = driver.state.catalog.stores.filter(keeps);
    return json({ count: stores.length, stores: stores.map((s) => storeJson(driver.state, s)) });
  };
  return {
    "GET /stores": (_, query) => {
      const asked = query.has("state") ? query.getAll("state") : ["0", "1"];
      const states = new Set(asked.map((state) => Number(oneOf(state, "state", ["0", "1", "2"]))));
      return listing(({ state }) => states.has(state));
    },
    "GET /stores/check": (_, query) => {
      const asked = query.getAll("state").filter((name) => name !== "");
      const names = new Set<string>(asked.map((n) => oneOf(n.toLowerCase(), "state", STATE_NAMES)));
      return listing(
        (s) => names.size === 0 || names.has(stateName(driver.state, s).toLowerCase()),
      );
    },
    "GET /store/*": (id) => json(storeJson(driver.state, findStore(driver.state, id))),
    "DELETE /store/*": (id, query) => {
      const store = findStore(driver.state, id).id;
      // As in PD, the parameter counts whatever its value is.
      const change = { store, state: "offline", destroyed: query.has("force") } as const;
      return submit(api, { type: "set_store_state", ...change }, "The store is set as Offline.");
    },
    "POST /store/*/state": (id, query) => {
      const state = query.get("state")?.toLowerCase();
      if (state !== "up" && state !== "offline") badRequest("invalid state, must be Up or Offline");
      const store = findStore(driver.state, id).id;
      return submit(
        api,
        { type: "set_store_state", store, state },
        "The store's state is updated.",
      );
    },
    "GET /labels": () => {
      const labels = labelsOf(driver.state);
      return json([...new Map(labels.map((label) => [JSON.stringify(label), label])).values()]);
    },
    "GET /labels/stores": (_, query) => {
      const matching = matchingLabels(labelsOf(driver.state), query);
      return listing(({ labels }) => labels.some((label) => matching.has(label)));
    },
  };
}

export const findStore = ({ catalog }: PlacementState, id: string): Store =>
  catalog.stores.find((store) => String(store.id) === id) ?? notFound(id);

const labelsOf = ({ catalog }: PlacementState): readonly StoreLabel[] =>
  catalog.stores.flatMap(({ labels }) => labels);

/** `name` and `value` are regular expressions, which can backtrack: hence the time limit. */
function matchingLabels(labels: readonly StoreLabel[], query: URLSearchParams): Set<StoreLabel> {
  try {
    const name = new RegExp(query.get("name") ?? "", "i");
    const value = new RegExp(query.get("value") ?? "", "i");
    const match = (): StoreLabel[] => labels.filter((l) => name.test(l.key) && value.test(l.value));
    const found: unknown = runInNewContext("match()", { match }, { timeout: MATCH_TIMEOUT_MS });
    return new Set(found as StoreLabel[]);
  } catch (error) {
    return badRequest(`invalid label pattern: ${(error as Error).message}`);
  }
}
