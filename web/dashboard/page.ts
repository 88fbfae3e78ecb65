/** The dashboard: polls the member that served it, and marks its data as stale when that fails. */
import type {
  HeatMap,
  MemberRow,
  Members,
  Overview,
} from "../../engine/placement/admin/dashboard-types.ts";
import { survivalLines } from "../../engine/placement/admin/redundancy/survival.ts";
import { element } from "../picture/element.ts";
import { age, clock, plural } from "./format.ts";
import { HeatSection } from "./heat-section.ts";
import { badge, box, section, update } from "./widgets.ts";
import type { Tone } from "./widgets.ts";
import * as sections from "./sections.ts";

const REFRESH_MS = 3000;
/** Longer than a follower waits for an election. */
const TIMEOUT_MS = 5000;
/** Relative to the page, which a proxy may serve under another path. */
const API = `${location.origin}${location.pathname.replace(/\/$/, "")}/api`;
const STATUSES = {
  healthy: ["good", "Healthy"],
  degraded: ["warn", "Degraded"],
  unavailable: ["bad", "Unavailable"],
} as const;

const identity = box("identity soft");
const members = element("div", { id: "members", class: "badges" });
const updated = element("div", { id: "updated", class: "soft" });
const status = element("div", { id: "status", role: "status" });
const warnings = element("ul", { id: "warnings", class: "warn", "aria-label": "Warnings" });
const survival = element("ul", { id: "survival", "aria-label": "Redundancy" });
const totals = box("totals");
const heat = new HeatSection(() => void refresh());
const tables = [
  [section("stores", "Stores"), sections.storesSection],
  [section("balance", "Balance"), sections.balanceSection],
  [section("regions", "Regions in trouble"), sections.regionsSection],
  [section("operators", "Operators"), sections.operatorsSection],
] as const;
const main = element(
  "main",
  { hidden: "" },
  survival,
  warnings,
  totals,
  heat.root,
  ...tables.map(([s]) => s.root),
);

let updatedMs: number | undefined;
let timer: number | undefined;
/** Only the newest refresh may change the page. */
let refreshes = 0;

class HttpFailure extends Error {
  readonly status: number;

  constructor(response: Response, body: string) {
    super(body.slice(0, 200).trim().replace(/^"|"$/g, ""));
    this.status = response.status;
  }
}

async function get<T>(path: string): Promise<T> {
  const response = await fetch(`${API}/${path}`, { signal: AbortSignal.timeout(TIMEOUT_MS) });
  if (!response.ok) throw new HttpFailure(response, await response.text());
  return (await response.json()) as T;
}

async function refresh(): Promise<void> {
  clearTimeout(timer);
  const id = ++refreshes;
  try {
    const [overview, map] = await Promise.all([
      get<Overview>("overview"),
      get<HeatMap>(`heat?${heat.query.toString()}`),
    ]);
    if (id === refreshes) show(overview, map);
  } catch (error) {
    // The member's last poll may be from before the loss of the leader.
    const known = await get<Members>("members?poll").catch(() => undefined);
    if (id === refreshes) showFailure(error, known);
  }
  if (id === refreshes) timer = setTimeout(() => void refresh(), REFRESH_MS);
}

function show(overview: Overview, map: HeatMap): void {
  updatedMs = Date.now();
  main.hidden = false;
  main.classList.remove("stale");
  const [tone, title] = STATUSES[overview.health.status];
  const { problems } = overview.health;
  const { count } = overview.unhealthyRegions;
  const calm =
    count === 0 ? "no problems found" : `replicas lag or move in ${plural(count, "region")}`;
  showStatus(tone, title, problems.length > 0 ? problems : [calm], overview.service);
  const verdict = overview.regions.count === 0 ? [] : survivalLines(overview.survival);
  survival.className = overview.survival?.levels.every((one) => one.survives) ? "good" : "warn";
  update(survival, ...verdict.map((line) => element("li", {}, line)));
  update(warnings, ...(overview.warnings ?? []).map((line) => element("li", {}, line)));
  update(identity, `${overview.version} · cluster ${overview.clusterId}`);
  update(updated, `updated ${clock(updatedMs)}`);
  update(members, ...overview.members.map(memberBadge));
  update(totals, ...sections.totals(overview));
  for (const [target, content] of tables) target.show(content(overview));
  heat.show(map);
}

function showFailure(error: unknown, local: Members | undefined): void {
  main.classList.add("stale");
  heat.showFailure();
  update(members, ...(local?.members.map(memberBadge) ?? []));
  const after = ["retrying"];
  if (updatedMs !== undefined) {
    after.unshift(`the data below is from ${clock(updatedMs)}`);
    update(updated, badge("bad", `stale for ${age(Date.now() - updatedMs)}`));
  }
  const [tone, title, cause] = diagnosis(error instanceof HttpFailure ? error : undefined, local);
  showStatus(tone, title, [cause, ...after]);
}

/** `failure` is undefined if no reply came, and `local` if the member has not described itself. */
function diagnosis(
  failure: HttpFailure | undefined,
  local: Members | undefined,
): readonly [tone: Tone, title: string, cause: string] {
  if (failure?.status === 503 && local !== undefined) {
    const reached = local.members.filter(({ reachable }) => reachable).length;
    const reach = `${local.self} reaches ${reached} of ${local.members.length} members`;
    return 2 * reached > local.members.length
      ? [
          "warn",
          "Waiting for the placement leader",
          `${failure.message}; ${reach}, which is a majority`,
        ]
      : ["bad", "No placement leader", `${reach}; a leader needs a majority`];
  }
  if (failure !== undefined) {
    const title =
      failure.status === 401 || failure.status === 403 ? "Access denied" : "Not updating";
    return [
      "bad",
      title,
      `${location.host} answers with status ${failure.status}: ${failure.message}`,
    ];
  }
  return local === undefined
    ? ["bad", "Connection lost", `${location.host} does not answer`]
    : ["warn", "Not updating", "the placement leader does not answer"];
}

function showStatus(
  tone: Tone,
  title: string,
  details: readonly string[],
  service: readonly string[] = [],
): void {
  document.title = `${title} · Rutile`;
  status.className = tone;
  const items = details.map((detail) => element("li", {}, detail));
  update(
    status,
    element("strong", {}, title),
    element("p", {}, service.join(" ")),
    element("ul", {}, ...items),
  );
}

function memberBadge({ name, url, leader, reachable, problem }: MemberRow): HTMLElement {
  const made =
    problem === undefined
      ? badge(leader ? "good" : "plain", `${name} ${leader ? "leader" : "follower"}`)
      : badge("bad", `${name} ${reachable ? "unhealthy" : "unreachable"}`);
  made.title = url;
  return made;
}

const header = element("header", {}, element("h1", {}, "Rutile"), identity, members, updated);
document.body.append(header, status, main);
showStatus("plain", "Loading", []);
// Browsers slow the timers of a hidden tab.
document.addEventListener("visibilitychange", () => {
  if (!document.hidden) void refresh();
});
void refresh();
