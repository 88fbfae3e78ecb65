/** The scheduling settings in a placement member's file. All can also be changed online. */
import {
  DEFAULT_SETTINGS,
  type Settings,
  settingsProblem,
} from "../../engine/placement/policy/settings.ts";
import type { Values } from "./file.ts";

export const SCHEDULE_SCHEMA = {
  "replication.isolation-level": "text",
  "replication.enable-placement-rules": "flag",
  "pd-server.key-type": "text",
  "schedule.max-snapshot-count": "count",
  "schedule.max-pending-peer-count": "count",
  "schedule.patrol-region-interval": "duration",
  "schedule.leader-schedule-limit": "count",
  "schedule.leader-schedule-policy": "text",
  "schedule.region-schedule-limit": "count",
  "schedule.replica-schedule-limit": "count",
  "schedule.hot-region-schedule-limit": "count",
  "schedule.hot-region-cache-hits-threshold": "count",
  "schedule.merge-schedule-limit": "count",
  "schedule.max-merge-region-size": "count",
  "schedule.max-merge-region-keys": "count",
  "schedule.split-merge-interval": "duration",
  "schedule.enable-one-way-merge": "flag",
  "schedule.enable-cross-table-merge": "flag",
  "schedule.tolerant-size-ratio": "ratio",
  "schedule.low-space-ratio": "ratio",
  "schedule.high-space-ratio": "ratio",
  "schedule.enable-make-up-replica": "flag",
  "schedule.enable-remove-down-replica": "flag",
  "schedule.enable-replace-offline-replica": "flag",
  "schedule.enable-remove-extra-replica": "flag",
  "schedule.enable-location-replacement": "flag",
  "schedule.halt-scheduling": "flag",
  "schedule.default-add-peer-limit": "ratio",
  "schedule.default-remove-peer-limit": "ratio",
} as const;

type ScheduleFile = Values<typeof SCHEDULE_SCHEMA>;

export const scheduleSettings = (file: ScheduleFile): Partial<Settings> =>
  Object.fromEntries(
    (Object.keys(SCHEDULE_SCHEMA) as (keyof ScheduleFile)[]).map((key) => {
      const name = key.slice(key.indexOf(".") + 1) as keyof Settings;
      return [name, file[key] ?? DEFAULT_SETTINGS[name]];
    }),
  );

export const scheduleProblem = (
  file: ScheduleFile,
  locationLabels: readonly string[] = [],
): string | undefined =>
  settingsProblem(
    { ...DEFAULT_SETTINGS, "location-labels": locationLabels },
    scheduleSettings(file),
  );
