/** PD's HTTP API, on the client port. Each resource has its own file and is listed here. */
import { stringify, text } from "../../runtime/http/server.ts";
import type { Answer, Routes } from "../../runtime/http/server.ts";
import { clusterRoutes, healthPage, readyPage } from "./cluster.ts";
import { configRoutes } from "./config.ts";
import type { ApiContext, Resource } from "./context.ts";
import { CALLER, onLeader } from "./forward.ts";
import { gcRoutes } from "./gc.ts";
import { memberChangeRoutes } from "./member-changes.ts";
import { memberRoutes } from "./members.ts";
import { recoveryRoutes } from "./recovery.ts";
import { regionStatsRoutes } from "./region-stats.ts";
import { regionRoutes } from "./regions.ts";
import { afterReports } from "./reports.ts";
import { hotspotRoutes } from "./hotspot.ts";
import { operatorRoutes } from "./operators.ts";
import { regionLabelRoutes } from "./region-labels.ts";
import { regionSchedulingRoutes } from "./region-scheduling.ts";
import { ruleGroupRoutes, ruleRoutes } from "./rules.ts";
import { checkerRoutes } from "./checkers.ts";
import { schedulerRoutes } from "./schedulers.ts";
import { storePolicyRoutes } from "./store-policy.ts";
import { storeRoutes } from "./stores.ts";
import { timestampRoutes } from "./timestamps.ts";
import { affinityRoutes } from "./affinity.ts";
import { keyspaceRoutes } from "./keyspaces.ts";
import { permissionRoutes } from "./permissions.ts";

type Resources = readonly ((api: ApiContext) => Resource)[];

/** Answered by the member that is asked, so that they work without a quorum. */
const LOCAL: Resources = [clusterRoutes, memberRoutes];
/** Followers forward these to the leader. */
const ON_LEADER: Resources = [
  affinityRoutes,
  configRoutes,
  gcRoutes,
  keyspaceRoutes,
  memberChangeRoutes,
  recoveryRoutes,
  regionRoutes,
  regionStatsRoutes,
  storeRoutes,
  hotspotRoutes,
  operatorRoutes,
  permissionRoutes,
  regionLabelRoutes,
  regionSchedulingRoutes,
  ruleGroupRoutes,
  ruleRoutes,
  schedulerRoutes,
  checkerRoutes,
  storePolicyRoutes,
  timestampRoutes,
];
/** A follower reads these resources from its own state if the request allows it. */
const FOLLOWER_READS: Resources = [configRoutes, regionRoutes];

/**
 * Routes that count, select or rank regions by their reports, so a new leader delays them. A plain
 * list of regions is not delayed, because it shows which ones have no known leader.
 */
const NEED_REPORTS: ReadonlySet<string> = new Set([
  "GET /stores",
  "GET /stores/check",
  "GET /store/*",
  "GET /labels/stores",
  "GET /stats/region",
  "GET /regions/size",
  "GET /regions/keys",
  "GET /regions/replicated",
  "GET /regions/check/*",
  "GET /regions/check/hist-size",
  "GET /regions/check/hist-keys",
]);

export function pdApiRoutes(api: ApiContext): Routes {
  const routes = new Map<string, Answer>([
    ["/health", () => healthPage(api.driver.state)],
    ["/pd/ping", () => text("")],
    ["/pd/api/v2/ready", (_, query) => readyPage(api.driver.state, query.has("verbose"))],
    ["/pd/api/v2/readyz", () => readyPage(api.driver.state, false)],
  ]);
  for (const resource of [...LOCAL, ...ON_LEADER]) {
    for (const [route, atOnce] of Object.entries(resource(api))) {
      const answer = NEED_REPORTS.has(route) ? afterReports(api, atOnce) : atOnce;
      const version = resource === affinityRoutes || resource === keyspaceRoutes ? "v2" : "v1";
      const key = route.replace(" /", ` /pd/api/${version}/`).replace(/^GET /, "");
      const isFollowerRead = route.startsWith("GET") && FOLLOWER_READS.includes(resource);
      routes.set(
        key,
        indented(LOCAL.includes(resource) ? answer : onLeader(api, answer, isFollowerRead)),
      );
    }
  }
  return routes;
}

/** pd-ctl shows most replies as they are, and counts on PD to indent them. */
function indented(answer: Answer): Answer {
  return async (name, query, request) => {
    const page = await answer(name, query, request);
    if (request.headers[CALLER] !== "pd-ctl" || page.value === undefined) return page;
    return { ...page, body: `${stringify(page.value, 2)}\n` };
  };
}
