/** Shows the cluster's settings, and changes them online. */
import { nearestName } from "../../engine/base/spelling.ts";
import type { PlacementState } from "../../engine/placement/index.ts";
import type { PolicyChange } from "../../engine/placement/policy/policy.ts";
import {
  DEFAULT_SETTINGS,
  isSettingName,
  SETTINGS,
} from "../../engine/placement/policy/settings.ts";
import type {
  SettingName,
  Settings,
  SettingSpec,
  SettingValue,
} from "../../engine/placement/policy/settings.ts";
import { settingsOf } from "../../engine/placement/schedule/cluster/view.ts";
import { PD_SCHEMA } from "../config/pd.ts";
import { json } from "../../runtime/http/server.ts";
import type { Answer } from "../../runtime/http/server.ts";
import { changePolicy } from "./context.ts";
import type { ApiContext, Resource } from "./context.ts";
import { duration } from "./format.ts";
import {
  badRequest,
  boolean,
  durationMs,
  fieldsOf,
  isObject,
  list,
  number,
  string,
  unsigned,
} from "./input.ts";
import type { Fields } from "./input.ts";
import { memberSettings } from "./member-settings.ts";

type Section = SettingSpec["section"];

const NAMES = Object.keys(SETTINGS) as readonly SettingName[];
const FILE_KEYS = Object.keys(PD_SCHEMA);
/** TiUP asks which member runs TiDB Dashboard. */
const NO_DASHBOARD = "none";
const SECTIONS: readonly Section[] = ["schedule", "replication", "pd-server"];

export function configRoutes(api: ApiContext): Resource {
  const { driver } = api;
  const show =
    (section: Section): Answer =>
    () =>
      json(sectionJson(settingsOf(driver.state), section));
  const set =
    (section?: Section): Answer =>
    (_, query, request) => {
      const fields = fieldsOf(request);
      const settings = parseSettings(
        section === undefined ? fields : { [section]: fields },
        fixedJson(driver.state),
      );
      const ttl = query.get("ttlSecond");
      const change: PolicyChange =
        ttl === null
          ? { type: "set_settings", settings }
          : {
              type: "set_temporary_settings",
              settings,
              untilMs: endOf(unsigned(ttl, "ttlSecond")),
            };
      return changePolicy(api, [change], "The config is updated.");
    };
  return {
    "GET /config": (_, query) => {
      const config = configJson(driver.state);
      // Only on request, because clients post this reply back, maybe to another member.
      if (!query.has("member")) return json(config);
      const own = memberSettings(api.settings);
      const server = { ...(own["pd-server"] as object), ...(config["pd-server"] as object) };
      return json({ ...own, ...config, "pd-server": server });
    },
    "GET /config/default": () => json(sectionsJson(DEFAULT_SETTINGS)),
    "GET /config/schedule": show("schedule"),
    "GET /config/replicate": show("replication"),
    "GET /config/pd-server": show("pd-server"),
    "GET /config/cluster-version": () => json(driver.state.catalog.clusterVersion),
    "POST /config": set(),
    "POST /config/schedule": set("schedule"),
    "POST /config/replicate": set("replication"),
  };
}

const endOf = (seconds: number): number => (seconds === 0 ? 0 : Date.now() + 1000 * seconds);

function configJson(state: PlacementState): Fields {
  return { ...fixedJson(state), ...sectionsJson(settingsOf(state)) };
}

/** What cannot be changed online. */
const fixedJson = ({ config, catalog }: PlacementState): Fields => ({
  "data-version": config.version,
  "cluster-version": catalog.clusterVersion,
  "tso-save-interval": `${config.windowMs}ms`,
  "election-interval": `${config.raft.electionMs}ms`,
  "tick-interval": `${config.raft.heartbeatMs}ms`,
});

const sectionsJson = (settings: Settings): Fields =>
  Object.fromEntries(SECTIONS.map((section) => [section, sectionJson(settings, section)]));

/** PD prints booleans and lists as strings. */
function sectionJson(settings: Settings, section: Section): Fields {
  const print = (name: SettingName): string | number => {
    const value = settings[name];
    if (typeof value !== "number") return String(value);
    return SETTINGS[name].kind === "duration" ? duration(value) : value;
  };
  const names = NAMES.filter((name) => SETTINGS[name].section === section);
  const fields = Object.fromEntries(names.map((name) => [name, print(name)]));
  return section === "pd-server" ? { ...fields, "dashboard-address": NO_DASHBOARD } : fields;
}

function refuseOnline(key: string): never {
  badRequest(
    `${key} cannot be changed online: set it in the configuration file of each placement member, and restart them one by one`,
  );
}

/** Takes `name`, `section.name`, and sections as objects. A fixed item may repeat its value. */
function parseSettings(fields: Fields, fixed: Fields): Partial<Settings> {
  const settings: Record<string, SettingValue> = {};
  const take = (path: string, value: unknown): void => {
    if (Object.hasOwn(fixed, path)) {
      if (fixed[path] !== value) refuseOnline(path);
      return;
    }
    const name = path.slice(path.indexOf(".") + 1);
    if (name === "dashboard-address") {
      if (value !== NO_DASHBOARD)
        badRequest(`${name} must be "none": TiDB Dashboard is not served`);
      return;
    }
    if (!isSettingName(name)) {
      const fileKey = FILE_KEYS.find((key) => `.${key}`.endsWith(`.${path}`));
      if (fileKey !== undefined) refuseOnline(fileKey);
      const nearest =
        nearestName(name.slice(0, 100), NAMES) ?? nearestName(path.slice(0, 100), FILE_KEYS);
      badRequest(
        `config item ${path} not found${nearest === undefined ? "" : `; did you mean ${nearest}?`}`,
      );
    }
    const { section } = SETTINGS[name];
    if (path !== name && path !== `${section}.${name}`)
      badRequest(`${name} belongs to the section ${section}`);
    settings[name] = parseValue(name, value);
  };
  for (const [key, value] of Object.entries(fields)) {
    if (!isObject(value) || !SECTIONS.includes(key as Section)) take(key, value);
    else for (const [name, item] of Object.entries(value)) take(`${key}.${name}`, item);
  }
  return settings;
}

export function parseValue(name: SettingName, value: unknown): SettingValue {
  const parsers = {
    count: number,
    number,
    duration: durationMs,
    flag: boolean,
    text: string,
    texts,
  };
  return parsers[SETTINGS[name].kind](value, name);
}

function texts(value: unknown, name: string): readonly string[] {
  if (Array.isArray(value)) return list(value, name, string);
  return value === ""
    ? []
    : string(value, name)
        .split(",")
        .map((item) => item.trim());
}
