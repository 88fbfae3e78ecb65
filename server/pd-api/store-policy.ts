/** The labels, weights and limits of stores, and the removal of tombstones. */
import { storeStatuses } from "../../engine/placement/admin/queries.ts";
import type { LimitType, PolicyChange } from "../../engine/placement/policy/policy.ts";
import { labelValue } from "../../engine/placement/policy/rules.ts";
import type { StoreLabel } from "../../engine/protocol/gen/metapb.ts";
import { json } from "../../runtime/http/server.ts";
import type { Page } from "../../runtime/http/server.ts";
import { changePolicy, leaderContext } from "./context.ts";
import type { ApiContext, Resource } from "./context.ts";
import { badRequest, bodyOf, number, object, oneOf, record, refuseTtl, string } from "./input.ts";
import type { Fields } from "./input.ts";
import { findStore } from "./stores.ts";

const LIMIT_TYPES: readonly LimitType[] = ["add-peer", "remove-peer"];
const ALL_STORES = 0;

export function storePolicyRoutes(api: ApiContext): Resource {
  const { driver } = api;
  const idOf = (id: string): number => findStore(driver.state, id).id;
  const setLabels = (id: string, labels: StoreLabel[], replace: boolean): Promise<Page> =>
    changePolicy(
      api,
      [{ type: "set_store_labels", store: idOf(id), labels, replace }],
      "The store's label is updated.",
    );
  return {
    "POST /store/*/label": (id, query, request) =>
      setLabels(id, parseLabels(bodyOf(request)), query.has("force")),
    "DELETE /store/*/label": (id, _, request) => {
      const key = string(bodyOf(request), "the label key");
      if (labelValue(findStore(driver.state, id).labels, key) === "")
        badRequest(`store ${id} has no label ${key}`);
      return setLabels(id, [{ key, value: "" }], false);
    },
    "POST /store/*/weight": (id, _, request) => {
      const body = record(bodyOf(request), "weight", ["leader", "region"]);
      const weights = {
        leader: number(body.leader, "leader"),
        region: number(body.region, "region"),
      };
      return changePolicy(
        api,
        [{ type: "set_store_weight", store: idOf(id), ...weights }],
        "The store's weight is updated.",
      );
    },
    "POST /store/*/limit": (id, query, request) =>
      setLimits(api, [idOf(id)], record(bodyOf(request), "limit", ["rate", "type"]), query),
    "POST /stores/limit": (_, query, request) => {
      const body = record(bodyOf(request), "limit", ["rate", "type", "labels"]);
      if (body.labels === undefined) return setLimits(api, [ALL_STORES], body, query);
      const wanted = parseLabels(body.labels);
      const stores = driver.state.catalog.stores.filter(({ labels }) =>
        wanted.every(({ key, value }) => labelValue(labels, key) === value),
      );
      if (stores.length === 0) badRequest("no store has these labels");
      return setLimits(
        api,
        stores.map(({ id }) => id),
        body,
        query,
      );
    },
    "GET /stores/limit": (_, query) => {
      const limits = storeStatuses(leaderContext(api))
        .filter(
          ({ stateName }) => stateName !== "Tombstone" || query.get("include_tombstone") === "true",
        )
        .map((s) => [s.store.id, { "add-peer": s.addPeerLimit, "remove-peer": s.removePeerLimit }]);
      return json(Object.fromEntries(limits));
    },
    "DELETE /stores/remove-tombstone": () =>
      changePolicy(api, [{ type: "remove_tombstones" }], "Remove tombstone successfully."),
  };
}

const parseLabels = (labels: unknown): StoreLabel[] =>
  Object.entries(object(labels, "labels")).map(([key, value]) => ({
    key,
    value: string(value, `label ${key}`),
  }));

function setLimits(
  api: ApiContext,
  stores: readonly number[],
  body: Fields,
  query: URLSearchParams,
): Promise<Page> {
  refuseTtl(query);
  const rate = number(body["rate"], "rate");
  const limits =
    body["type"] === undefined ? LIMIT_TYPES : [oneOf(body["type"], "type", LIMIT_TYPES)];
  const changes = stores.flatMap((store) =>
    limits.map((limit): PolicyChange => ({ type: "set_store_limit", store, limit, rate })),
  );
  return changePolicy(api, changes, "Set store limit successfully.");
}
