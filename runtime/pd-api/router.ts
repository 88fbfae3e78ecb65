/** PD's HTTP API, on the client port. Each resource has its own file and is listed here. */
import type { Answer, Routes } from "../http/server.ts";
import { clusterRoutes, healthPage } from "./cluster.ts";
import { configRoutes } from "./config.ts";
import type { ApiContext, Resource } from "./context.ts";
import { onLeader } from "./forward.ts";
import { gcRoutes } from "./gc.ts";
import { memberChangeRoutes } from "./member-changes.ts";
import { memberRoutes } from "./members.ts";
import { regionStatsRoutes } from "./region-stats.ts";
import { regionRoutes } from "./regions.ts";
import { storeRoutes } from "./stores.ts";

type Resources = readonly ((api: ApiContext) => Resource)[];

/** Answered by the member that is asked, so that they work without a quorum. */
const LOCAL: Resources = [clusterRoutes, memberRoutes];
/** Followers forward these to the leader. */
const ON_LEADER: Resources = [
  configRoutes,
  gcRoutes,
  memberChangeRoutes,
  regionRoutes,
  regionStatsRoutes,
  storeRoutes,
];

export function pdApiRoutes(api: ApiContext): Routes {
  const routes = new Map<string, Answer>([["/health", () => healthPage(api.driver.state)]]);
  for (const resource of [...LOCAL, ...ON_LEADER]) {
    for (const [route, answer] of Object.entries(resource(api))) {
      const key = route.replace(" /", " /pd/api/v1/").replace(/^GET /, "");
      routes.set(key, LOCAL.includes(resource) ? answer : onLeader(api, answer));
    }
  }
  return routes;
}
