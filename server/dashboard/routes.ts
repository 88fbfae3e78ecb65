/**
 * The read-only routes under `/dashboard`. Every member serves the page; the leader has the data.
 */
import { type Key, keyFromBytes } from "../../engine/base/bytes.ts";
import type { Findings, Members } from "../../engine/placement/admin/dashboard-types.ts";
import { findPeer } from "../../engine/placement/catalog/peers.ts";
import { byId, size } from "../../engine/placement/catalog/registry.ts";
import { leaderOf, membersOf } from "../../engine/placement/index.ts";
import { leaderPriority } from "../../engine/placement/policy/policy.ts";
import { json, JSON_TYPE } from "../../runtime/http/server.ts";
import type { Answer, Page, Routes } from "../../runtime/http/server.ts";
import { leaderContext } from "../pd-api/context.ts";
import type { ApiContext } from "../pd-api/context.ts";
import { onLeader } from "../pd-api/forward.ts";
import { expected, oneOf, unsigned } from "../pd-api/input.ts";
import { WINDOWS } from "./heat-history.ts";
import type { HeatRecorder } from "./heat-recorder.ts";
import { METRICS } from "./heat-sample.ts";
import { overviewOf } from "./overview.ts";
import { dashboardPage } from "./page.ts";
import { listRegions, regionRow } from "./regions.ts";
import { repairsOf } from "./repairs.ts";
import { borderKind, storeRows } from "./stores.ts";
import { shortText } from "./text.ts";

export interface DashboardContext extends ApiContext {
  /** Returns undefined until the member's collector has started. */
  readonly gcFindings: () => Findings | undefined;
}

type Query = (query: URLSearchParams) => object | Promise<object>;

const MAX_RUNNING = 32;
/** An overview is reused for 1 ms per so many regions, however many pages are open. */
const REGIONS_PER_MS = 20;
const HEADERS = { "cache-control": "no-store", "x-content-type-options": "nosniff" };

export function dashboardRoutes(api: DashboardContext, heat: HeatRecorder): Routes {
  let page: Page | undefined;
  let running = 0;
  const fromLeader = (run: Query): Answer => {
    const answer: Answer = async (_, query) => {
      if (running >= MAX_RUNNING) return json("too many dashboard requests", 429);
      running += 1;
      try {
        return { status: 200, type: JSON_TYPE, body: JSON.stringify(await run(query)) };
      } finally {
        running -= 1;
      }
    };
    return onLeader(api, answer, false);
  };
  const routes: Readonly<Record<string, Answer>> = {
    "/dashboard": () => (page ??= dashboardPage()),
    "/dashboard/": () => (page ??= dashboardPage()),
    "/dashboard/api/members": async (_, query) => {
      if (!query.has("poll")) return json(localMembers(api));
      await api.members.poll();
      return json({ ...localMembers(api), hasPolled: true });
    },
    "/dashboard/api/repairs": fromLeader((query) =>
      repairsOf(leaderContext(api), optional(query, "store")),
    ),
    "/dashboard/api/overview": fromLeader(cachedOverview(api)),
    "/dashboard/api/stores": fromLeader(() => storeRows(leaderContext(api))),
    "/dashboard/api/regions": fromLeader((query) => regions(api, query)),
    "/dashboard/api/heat": fromLeader((query) =>
      heat.history.heatMap(
        {
          metric: oneOf(query.get("metric"), "metric", METRICS),
          window: oneOf(query.get("window") ?? "10m", "window", WINDOWS),
          from: keyIn(query, "from"),
          to: keyIn(query, "to"),
        },
        borderKind(leaderContext(api)),
        api.driver.state.catalog,
      ),
    ),
  };
  return new Map(Object.entries(routes).map(([path, answer]) => [path, withHeaders(answer)]));
}

function withHeaders(answer: Answer): Answer {
  return async (...request) => {
    const page = await answer(...request);
    return { ...page, headers: { ...HEADERS, ...page.headers } };
  };
}

const optional = (query: URLSearchParams, name: string): number | undefined =>
  query.has(name) ? unsigned(query.get(name), name) : undefined;

/** In hex, a key of 8 KiB would exceed the limit on a request's headers. */
function keyIn(query: URLSearchParams, name: string): Key {
  const text = query.get(name) ?? "";
  if (/[^\w-]/.test(text)) expected(name, "in base64url", text);
  return keyFromBytes(Buffer.from(text, "base64url"));
}

export function localMembers({ driver: { state }, members }: ApiContext): Members {
  const all = membersOf(state).toSorted((a, b) => (a.name < b.name ? -1 : 1));
  const leader = leaderOf(state);
  return {
    self: shortText(all.find(({ id }) => id === state.config.id)?.name ?? "this member"),
    members: all.map(({ id, name }) => ({
      name: shortText(name),
      url: shortText(members.clientUrls(name)[0] ?? ""),
      leader: name === leader?.name,
      priority: leaderPriority(state.catalog.policy, id) || undefined,
      isLearner: findPeer(state.catalog.peers, id)?.role === "learner" || undefined,
      labels: members.labels(name),
      reachable: members.answers(name),
      problem: members.problem(name),
    })),
  };
}

function cachedOverview(api: DashboardContext): Query {
  let overview: Promise<object> | undefined;
  let expiresMs = 0;
  return () => {
    if (overview !== undefined && performance.now() < expiresMs) return overview;
    const context = leaderContext(api);
    expiresMs = Number.POSITIVE_INFINITY;
    overview = overviewOf(context, localMembers(api).members, api.gcFindings()).finally(() => {
      expiresMs = performance.now() + size(context.leadership.registry) / REGIONS_PER_MS;
    });
    return overview;
  };
}

function regions(api: ApiContext, query: URLSearchParams): ReturnType<Query> {
  const context = leaderContext(api);
  const id = optional(query, "id");
  if (id !== undefined) {
    const info = byId(context.leadership.registry, id);
    return {
      borders: borderKind(context),
      regions: info === undefined ? [] : [regionRow(context, info)],
    };
  }
  return listRegions(context, {
    start: keyIn(query, "start"),
    store: optional(query, "store"),
    unhealthy: query.has("unhealthy"),
    limit: optional(query, "limit") ?? 100,
  });
}
