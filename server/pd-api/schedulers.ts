/** Lists, adds, removes and pauses schedulers. */
import { schedulerStatuses } from "../../engine/placement/admin/queries.ts";
import type { SchedulerStatus } from "../../engine/placement/admin/queries.ts";
import { DEFAULT_SCHEDULERS, SCHEDULER_NAMES } from "../../engine/placement/policy/policy.ts";
import type { PolicyChange } from "../../engine/placement/policy/policy.ts";
import { json } from "../../runtime/http/server.ts";
import type { Page } from "../../runtime/http/server.ts";
import { changePolicy, leaderContext } from "./context.ts";
import type { ApiContext, Resource } from "./context.ts";
import { time } from "./format.ts";
import { badRequest, bodyOf, fieldsOf, notFound, oneOf, record, unsigned } from "./input.ts";

const EVICT_LEADER = "evict-leader-scheduler";
const ALL_KEYS = [{ "start-key": "", "end-key": "" }];

export function schedulerRoutes(api: ApiContext): Resource {
  const statuses = (): readonly SchedulerStatus[] => schedulerStatuses(leaderContext(api));
  const running = (): readonly SchedulerStatus[] => statuses().filter(({ enabled }) => enabled);
  const find = (name: string): SchedulerStatus =>
    running().find((one) => one.name === name) ?? notFound(`scheduler ${name}`);
  const evict = (body: unknown): Promise<Page> => {
    const store = unsigned(record(body, EVICT_LEADER, ["name", "store_id"]).store_id, "store_id");
    return changePolicy(
      api,
      [{ type: "evict_leader", store, evict: true }],
      "The scheduler is created.",
    );
  };
  const release = (id: string): Promise<Page> => {
    const store =
      find(EVICT_LEADER).stores.find((one) => `${one}` === id) ??
      notFound(`scheduler ${EVICT_LEADER}-${id}`);
    return changePolicy(
      api,
      [{ type: "evict_leader", store, evict: false }],
      "The scheduler is removed.",
    );
  };
  return {
    "GET /schedulers": (_, query) => json(listing(statuses(), query)),
    "POST /schedulers": (_, __, request) => {
      const body = fieldsOf(request);
      const name = oneOf(body["name"], "name", SCHEDULER_NAMES);
      if (name === EVICT_LEADER) return evict(body);
      return changePolicy(
        api,
        [{ type: "set_scheduler", name, enabled: true }],
        "The scheduler is created.",
      );
    },
    "DELETE /schedulers/*": (name) => {
      if (name.startsWith(`${EVICT_LEADER}-`)) return release(name.slice(EVICT_LEADER.length + 1));
      return changePolicy(
        api,
        [{ type: "set_scheduler", name: find(name).name, enabled: false }],
        "The scheduler is removed.",
      );
    },
    "POST /schedulers/*": (which, _, request) => {
      const seconds = unsigned(fieldsOf(request)["delay"], "delay");
      const untilMs = seconds === 0 ? 0 : Date.now() + 1000 * seconds;
      const chosen = which === "all" ? running() : [find(which)];
      const changes = chosen.map(({ name }): PolicyChange => ({
        type: "pause_scheduler",
        name,
        untilMs,
      }));
      return changePolicy(api, changes, "Pause or resume the scheduler successfully.");
    },
    "GET /scheduler-config/*/list": (name) => json(configJson(find(name))),
    "POST /scheduler-config/*/config": (name, _, request) =>
      name === EVICT_LEADER
        ? evict(bodyOf(request))
        : badRequest(`${find(name).name} has no settings of its own; see /config/schedule`),
    "DELETE /scheduler-config/evict-leader-scheduler/delete/*": release,
  };
}

function listing(all: readonly SchedulerStatus[], query: URLSearchParams): readonly unknown[] {
  const status = query.get("status") ?? "";
  if (status === "") return all.filter(({ enabled }) => enabled).map(({ name }) => name);
  if (oneOf(status, "status", ["paused", "disabled"]) === "disabled") {
    return DEFAULT_SCHEDULERS.filter((name) =>
      all.some((one) => one.name === name && !one.enabled),
    );
  }
  return all
    .filter(({ enabled, pausedUntilMs }) => enabled && pausedUntilMs > 0)
    .map(({ name, pausedUntilMs }) =>
      query.has("timestamp") ? { name, resume_at: time(pausedUntilMs) } : name,
    );
}

function configJson({ name, stores }: SchedulerStatus): object {
  if (name === EVICT_LEADER)
    return { "store-id-ranges": Object.fromEntries(stores.map((id) => [id, ALL_KEYS])) };
  return name === "evict-slow-store-scheduler" ? { "evict-stores": stores } : { ranges: ALL_KEYS };
}
