/** The scheduling settings in a placement member's file. All can also be changed online. */
import {
  DEFAULT_SETTINGS,
  type SettingName,
  type Settings,
  SETTINGS,
  settingsProblem,
} from "../../engine/placement/policy/settings.ts";
import type { Kind, Kinds } from "./kinds.ts";
import type { FileOf, Setting } from "./setting.ts";

type ReplicationName =
  | "max-replicas"
  | "location-labels"
  | "isolation-level"
  | "strictly-match-label"
  | "enable-placement-rules";
type KeyOf<Name extends SettingName> = Name extends ReplicationName
  ? `replication.${Name}`
  : Name extends "key-type"
    ? `pd-server.${Name}`
    : `schedule.${Name}`;
type KindOf<Value> = { [K in Kind]: [Value] extends [Kinds[K]] ? K : never }[Kind];
type ScheduleTable = {
  readonly [Name in SettingName as KeyOf<Name>]: Omit<Setting, "kind"> & {
    readonly kind: KindOf<Settings[Name]>;
  };
};
type ScheduleFile = FileOf<ScheduleTable>;

const NAMES = Object.keys(SETTINGS) as readonly SettingName[];

/** Settings with their own fields in `PlacementConfig`. In a file they have only lower bounds. */
const OWN_FIELDS: Partial<Record<SettingName, Pick<Setting, "field" | "bounds">>> = {
  "max-replicas": { field: "placement.maxReplicas", bounds: [1] },
  "location-labels": { field: "placement.locationLabels" },
  "max-store-down-time": { field: "placement.storeDownMs", bounds: ["10s"] },
};

const keyOf = (name: SettingName): keyof ScheduleFile =>
  `${SETTINGS[name].section}.${name}` as keyof ScheduleFile;

/** The engine declares these settings, because it also checks their changes. */
export const SCHEDULE_SETTINGS: ScheduleTable = Object.fromEntries(
  NAMES.map((name): readonly [string, Setting] => {
    const { kind, initial, meaning } = SETTINGS[name];
    const source = OWN_FIELDS[name] ?? { default: initial };
    return [keyOf(name), { kind: kind === "number" ? "ratio" : kind, ...source, meaning }];
  }),
) as ScheduleTable;

export const scheduleSettings = (file: ScheduleFile): Partial<Settings> =>
  Object.fromEntries(
    NAMES.filter((name) => !(name in OWN_FIELDS)).map((name) => [
      name,
      file[keyOf(name)] ?? DEFAULT_SETTINGS[name],
    ]),
  );

export const scheduleProblem = (
  file: ScheduleFile,
  locationLabels: readonly string[] = [],
): string | undefined =>
  settingsProblem(
    { ...DEFAULT_SETTINGS, "location-labels": locationLabels },
    scheduleSettings(file),
  );
