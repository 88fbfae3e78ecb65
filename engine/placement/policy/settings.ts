/**
 * The scheduling settings, under PD's names. A value that was set online wins over the member's
 * configuration file. Durations are milliseconds; sizes are MiB.
 */

export interface Settings {
  readonly "max-replicas": number;
  readonly "location-labels": readonly string[];
  readonly "isolation-level": string;
  readonly "strictly-match-label": boolean;
  readonly "enable-placement-rules": boolean;
  readonly "key-type": string;
  readonly "max-store-down-time": number;
  readonly "max-snapshot-count": number;
  readonly "max-pending-peer-count": number;
  readonly "patrol-region-interval": number;
  readonly "leader-schedule-limit": number;
  readonly "leader-schedule-policy": string;
  readonly "region-schedule-limit": number;
  readonly "replica-schedule-limit": number;
  readonly "hot-region-schedule-limit": number;
  readonly "hot-region-cache-hits-threshold": number;
  readonly "merge-schedule-limit": number;
  readonly "max-merge-region-size": number;
  readonly "max-merge-region-keys": number;
  readonly "split-merge-interval": number;
  readonly "enable-one-way-merge": boolean;
  readonly "enable-cross-table-merge": boolean;
  readonly "tolerant-size-ratio": number;
  readonly "low-space-ratio": number;
  readonly "high-space-ratio": number;
  readonly "enable-make-up-replica": boolean;
  readonly "enable-remove-down-replica": boolean;
  readonly "enable-replace-offline-replica": boolean;
  readonly "enable-remove-extra-replica": boolean;
  readonly "enable-location-replacement": boolean;
  readonly "halt-scheduling": boolean;
  /** Regions a minute, for stores without a limit of their own. */
  readonly "default-add-peer-limit": number;
  readonly "default-remove-peer-limit": number;
}

export type SettingName = keyof Settings;
export type SettingValue = Settings[SettingName];

export interface SettingSpec<T = SettingValue> {
  readonly section: "schedule" | "replication" | "pd-server";
  readonly kind: "count" | "number" | "duration" | "flag" | "text" | "texts";
  readonly initial: T;
  readonly min?: number;
  readonly max?: number;
  readonly choices?: readonly string[];
  /** Markdown for the manual. */
  readonly meaning: string;
}

export const MAX_REPLICAS = 16;
export const MAX_LOCATION_LABELS = 6;
export const MIN_STORE_LIMIT = 0.001;
/** PD's figure for no limit. */
export const MAX_STORE_LIMIT = 100_000_000;

const section = "schedule";
const count = (initial: number, meaning: string): SettingSpec<number> => ({
  section,
  kind: "count",
  initial,
  meaning,
});
const flag = (initial: boolean, meaning: string): SettingSpec<boolean> => ({
  section,
  kind: "flag",
  initial,
  meaning,
});
const duration = (initial: number, min: number, meaning: string): SettingSpec<number> => ({
  section,
  kind: "duration",
  initial,
  min,
  meaning,
});
const number = (
  initial: number,
  min: number,
  max: number,
  meaning: string,
): SettingSpec<number> => ({ section, kind: "number", initial, min, max, meaning });

export const SETTINGS: { readonly [Name in SettingName]: SettingSpec<Settings[Name]> } = {
  "max-replicas": {
    section: "replication",
    kind: "count",
    initial: 3,
    min: 1,
    max: MAX_REPLICAS,
    meaning: "replicas of a region",
  },
  "location-labels": {
    section: "replication",
    kind: "texts",
    initial: [],
    meaning: "names of the store labels that say where a store is, outermost first",
  },
  "isolation-level": {
    section: "replication",
    kind: "text",
    initial: "",
    meaning:
      "a location label, such as `zone`. No two replicas of a region are placed in the same " +
      "zone, even if the region then lacks a replica. There are two exceptions: a replacement " +
      "may join the zone of the replica that it replaces, and replicas that already share a " +
      "zone stay until the region has all its replicas",
  },
  "strictly-match-label": {
    section: "replication",
    kind: "flag",
    initial: false,
    meaning:
      "refuses a new store that lacks a location label, or has another label than these, " +
      "`engine` and `rutile-*`",
  },
  "enable-placement-rules": {
    section: "replication",
    kind: "flag",
    initial: true,
    meaning: "whether [placement rules](../operate/scheduling.md#placement-rules) apply",
  },
  "key-type": {
    section: "pd-server",
    kind: "text",
    initial: "table",
    choices: ["table", "txn", "raw"],
    meaning: "`table` or `txn`: keys of rules and splits are encoded; `raw`: any key",
  },
  "max-store-down-time": duration(
    30 * 60_000,
    10_000,
    "silence after which the replicas of a store are replaced",
  ),
  "max-snapshot-count": count(64, "snapshots that a store may be waiting for"),
  "max-pending-peer-count": count(
    64,
    "balancing moves nothing to a store that has more lagging peers than this; 0: no limit",
  ),
  "patrol-region-interval": duration(10, 1, "time for checking 128 regions; shorter has no effect"),
  "leader-schedule-limit": count(4, "running leader transfers"),
  "leader-schedule-policy": {
    section,
    kind: "text",
    initial: "count",
    choices: ["count", "size"],
    meaning: "balances leaders by `count` or `size`",
  },
  "region-schedule-limit": count(2048, "running moves for balance"),
  "replica-schedule-limit": count(64, "running repairs"),
  "hot-region-schedule-limit": count(4, "running moves of hot regions"),
  "hot-region-cache-hits-threshold": count(
    3,
    "busy store heartbeats in a row that make a region hot",
  ),
  "merge-schedule-limit": count(8, "running merge operators, two for each merge"),
  "max-merge-region-size": count(54, "MiB up to which a region is merged"),
  "max-merge-region-keys": count(540_000, "the same in keys"),
  "split-merge-interval": duration(3_600_000, 0, "how long a region is not merged after a split"),
  "enable-one-way-merge": flag(false, "merges only into the next region"),
  "enable-cross-table-merge": flag(true, "merges regions of different TiDB tables"),
  "tolerant-size-ratio": number(
    0,
    0,
    1_000_000,
    "stores count as balanced if they differ by less than twice this many regions. A value " +
      "below 1 counts as 1",
  ),
  "low-space-ratio": number(
    0.8,
    0,
    1,
    "once this fraction of a store's disk is used, balancing only moves regions away from it",
  ),
  "high-space-ratio": number(
    0.7,
    0,
    1,
    "once this fraction of a store's disk is used, balancing moves regions to it only from " +
      "stores that are above the fraction too",
  ),
  "enable-make-up-replica": flag(true, "whether missing replicas are added"),
  "enable-remove-down-replica": flag(true, "whether replicas on down stores are replaced"),
  "enable-replace-offline-replica": flag(true, "whether replicas on offline stores are replaced"),
  "enable-remove-extra-replica": flag(true, "whether surplus replicas are removed"),
  "enable-location-replacement": flag(true, "whether replicas move to be better isolated"),
  "halt-scheduling": flag(false, "stops all checkers and schedulers"),
  "default-add-peer-limit": number(
    15,
    MIN_STORE_LIMIT,
    MAX_STORE_LIMIT,
    "regions that a store may gain in a minute, unless it has its own " +
      "[limit](../operate/scheduling.md#limits)",
  ),
  "default-remove-peer-limit": number(
    15,
    MIN_STORE_LIMIT,
    MAX_STORE_LIMIT,
    "the same for the regions that it may lose",
  ),
};

export const DEFAULT_SETTINGS: Settings = Object.fromEntries(
  Object.entries(SETTINGS).map(([name, { initial }]) => [name, initial]),
) as unknown as Settings;

export const isSettingName = (name: string): name is SettingName => Object.hasOwn(SETTINGS, name);

/** Why `changes` cannot be applied to `current`, if they cannot. */
export function settingsProblem(current: Settings, changes: Partial<Settings>): string | undefined {
  for (const [name, value] of Object.entries(changes)) {
    if (!isSettingName(name)) return `config item ${name} not found`;
    const expected = expectation(SETTINGS[name], value);
    if (expected !== undefined) return `${name} must be ${expected}`;
  }
  const next = { ...current, ...changes };
  if (next["low-space-ratio"] <= next["high-space-ratio"]) {
    return "low-space-ratio must be larger than high-space-ratio";
  }
  if (changes["location-labels"] === undefined && changes["isolation-level"] === undefined)
    return undefined;
  return locationProblem(next["location-labels"], next["isolation-level"]);
}

export function locationProblem(labels: readonly string[], level: string): string | undefined {
  if (labels.length > MAX_LOCATION_LABELS)
    return `at most ${MAX_LOCATION_LABELS} location labels are allowed`;
  const invalid = labels.find((label) => !isLabelKey(label));
  if (invalid !== undefined) return `invalid location label ${JSON.stringify(invalid)}`;
  if (level === "" || labels.includes(level)) return undefined;
  return "isolation-level must be one of location-labels or empty";
}

export const isLabelKey = (key: string): boolean =>
  /^\$?[A-Za-z0-9]([-\w./]{0,126}[A-Za-z0-9])?$/.test(key);

export const storeLabelProblem = (label: {
  readonly key: string;
  readonly value: string;
}): string | undefined =>
  isLabelKey(label.key) && /^[-\w./]{0,256}$/.test(label.value)
    ? undefined
    : `invalid label ${JSON.stringify(`${label.key}=${label.value}`)}`;

function expectation(spec: SettingSpec, value: unknown): string | undefined {
  const { kind, choices, min = 0, max = Number.MAX_SAFE_INTEGER } = spec;
  if (kind === "flag") return typeof value === "boolean" ? undefined : "true or false";
  if (kind === "texts") {
    const isList = Array.isArray(value) && value.every((item) => typeof item === "string");
    return isList ? undefined : "a list of strings";
  }
  if (kind === "text") {
    if (typeof value !== "string") return "a string";
    return choices === undefined || choices.includes(value)
      ? undefined
      : `one of ${choices.join(", ")}`;
  }
  const inRange = typeof value === "number" && value >= min && value <= max;
  if (inRange && (kind === "number" || Number.isInteger(value))) return undefined;
  if (kind === "duration") return `a duration of at least ${min}ms`;
  const range = spec.max === undefined ? `of at least ${min}` : `from ${min} to ${max}`;
  return `a ${kind === "count" ? "whole " : ""}number ${range}`;
}
