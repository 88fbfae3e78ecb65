/** Checks regions against their rules, and splits and scatters many at once. */
import type { Key } from "../../engine/base/bytes.ts";
import {
  isReplicated,
  matchesCheck,
  REGION_CHECKS,
} from "../../engine/placement/admin/region-queries.ts";
import { byKey } from "../../engine/placement/catalog/registry.ts";
import { runningOperator } from "../../engine/placement/schedule/operators/controller.ts";
import { splitBoundaries } from "../../engine/placement/schedule/jobs/split-jobs.ts";
import { json } from "../../runtime/http/server.ts";
import type { Page } from "../../runtime/http/server.ts";
import { leaderContext, outcomePage, submit } from "./context.ts";
import type { ApiContext, Resource } from "./context.ts";
import { badRequest, fieldsOf, hexKey, list, oneOf, string, unsigned } from "./input.ts";
import type { Fields } from "./input.ts";
import { matchingRegions, scanRegions } from "./region-json.ts";

export function regionSchedulingRoutes(api: ApiContext): Resource {
  return {
    "GET /regions/check/*": (name) => {
      const [context, check] = [leaderContext(api), oneOf(name, "the check", REGION_CHECKS)];
      return matchingRegions(api.driver.state, (info) => matchesCheck(context, info, check));
    },
    "GET /regions/replicated": async (_, query) =>
      json(
        await replicationOf(
          api,
          hexKey(query.get("startKey"), "startKey"),
          hexKey(query.get("endKey"), "endKey"),
        ),
      ),
    "POST /regions/split": (_, __, request) => split(api, fieldsOf(request)),
    "POST /regions/scatter": (_, __, request) => scatter(api, fieldsOf(request)),
  };
}

/** `PENDING`: regions break their rules, and none of them has an operator. */
async function replicationOf(api: ApiContext, start: Key, end: Key): Promise<string> {
  const context = leaderContext(api);
  let state = "REPLICATED";
  for await (const info of scanRegions(api.driver.state, start, end)) {
    if (isReplicated(context, info)) continue;
    if (runningOperator(context, info.region.id) !== undefined) return "INPROGRESS";
    state = "PENDING";
  }
  return state;
}

async function split(api: ApiContext, body: Fields): Promise<Page> {
  const keys = list(body["split_keys"], "split_keys", hexKey);
  if (keys.length === 0) badRequest("split_keys must not be empty");
  const outcome = await submit(api, { type: "split_regions", keys }, "");
  if (outcome.status !== 200) return outcome;
  const context = leaderContext(api);
  const ids = splitBoundaries(context, keys).flatMap(
    (key) => byKey(context.leadership.registry, key)?.region.id ?? [],
  );
  return json({ "processed-percentage": 100, "regions-id": ids });
}

async function scatter(api: ApiContext, body: Fields): Promise<Page> {
  const group = string(body["group"] ?? "", "group");
  const regions =
    body["regions_id"] === undefined
      ? { start: hexKey(body["start_key"], "start_key"), end: hexKey(body["end_key"], "end_key") }
      : list(body["regions_id"], "regions_id", unsigned);
  const outcome = await api.scatter({ type: "scatter_regions", regions, group });
  if (typeof outcome === "string") return outcomePage(outcome, "");
  return json({ "processed-percentage": outcome.percentage, error: outcome.problem });
}
