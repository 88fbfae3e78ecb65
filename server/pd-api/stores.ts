/** Lists stores and their labels, and changes a store's state. */
import { storeStatuses } from "../../engine/placement/admin/queries.ts";
import type { StoreStatus } from "../../engine/placement/admin/queries.ts";
import { removalWarning } from "../../engine/placement/admin/stores.ts";
import type { PlacementState } from "../../engine/placement/index.ts";
import type { Store, StoreLabel } from "../../engine/protocol/gen/metapb.ts";
import { json } from "../../runtime/http/server.ts";
import type { Page } from "../../runtime/http/server.ts";
import { leaderContext, submit } from "./context.ts";
import type { ApiContext, Resource } from "./context.ts";
import { badRequest, notFound, oneOf } from "./input.ts";
import { matching } from "./pattern.ts";
import { storeJson } from "./store-json.ts";

const STATE_NAMES = ["up", "disconnected", "down", "offline", "tombstone"] as const;

export function storeRoutes(api: ApiContext): Resource {
  const { driver } = api;
  const statuses = (): readonly StoreStatus[] => storeStatuses(leaderContext(api));
  const listing = (keeps: (status: StoreStatus) => boolean): Page => {
    const stores = statuses().filter(keeps).map(storeJson);
    return json({ count: stores.length, stores });
  };
  return {
    "GET /stores": (_, query) => {
      const asked = query.has("state") ? query.getAll("state") : ["0", "1"];
      const states = new Set(asked.map((state) => Number(oneOf(state, "state", ["0", "1", "2"]))));
      return listing(({ store }) => states.has(store.state));
    },
    "GET /stores/check": (_, query) => {
      const asked = query.getAll("state").filter((name) => name !== "");
      const names = new Set<string>(asked.map((n) => oneOf(n.toLowerCase(), "state", STATE_NAMES)));
      return listing((s) => names.size === 0 || names.has(s.stateName.toLowerCase()));
    },
    "GET /store/*": (id) =>
      json(storeJson(statuses().find(({ store }) => String(store.id) === id) ?? notFound(id))),
    // As in PD, the parameter counts whatever its value is.
    "DELETE /store/*": (id, query) =>
      remove(api, id, query.has("force"), "The store is set as Offline."),
    "POST /store/*/state": (id, query) => {
      const state = query.get("state")?.toLowerCase();
      if (state !== "up" && state !== "offline") badRequest("invalid state, must be Up or Offline");
      const done = "The store's state is updated.";
      if (state === "offline") return remove(api, id, false, done);
      return submit(
        api,
        { type: "set_store_state", store: findStore(driver.state, id).id, state },
        done,
      );
    },
    "GET /labels": () => {
      const labels = labelsOf(driver.state);
      return json([...new Map(labels.map((label) => [JSON.stringify(label), label])).values()]);
    },
    "GET /labels/stores": (_, query) => {
      const named = matching(labelsOf(driver.state), query.get("name") ?? "", "i", (l) => l.key);
      const found = new Set(matching(named, query.get("value") ?? "", "i", (l) => l.value));
      return listing(({ store }) => store.labels.some((label) => found.has(label)));
    },
  };
}

async function remove(
  api: ApiContext,
  id: string,
  destroyed: boolean,
  done: string,
): Promise<Page> {
  const store = findStore(api.driver.state, id).id;
  const warning = removalWarning(api.driver.state, store);
  const page = await submit(
    api,
    { type: "set_store_state", store, state: "offline", destroyed },
    done,
  );
  if (warning === undefined || page.status !== 200) return page;
  return { ...page, headers: { warning: `299 - "${warning}"` } };
}

export const findStore = ({ catalog }: PlacementState, id: string): Store =>
  catalog.stores.find((store) => String(store.id) === id) ?? notFound(id);

const labelsOf = ({ catalog }: PlacementState): readonly StoreLabel[] =>
  catalog.stores.flatMap(({ labels }) => labels);
