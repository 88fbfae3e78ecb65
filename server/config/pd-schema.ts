/** All settings of a placement member. */
import { SCHEDULE_SETTINGS } from "./schedule.ts";
import { type FileOf, type SchemaOf, schemaOf } from "./setting.ts";
import { MEMBER_SETTINGS, TIMING_SETTINGS } from "./settings/member.ts";
import { LOG_SETTINGS, SECURITY_SETTINGS } from "./settings/shared.ts";

export const PD_SETTINGS: typeof TIMING_SETTINGS &
  typeof MEMBER_SETTINGS &
  typeof SECURITY_SETTINGS &
  typeof LOG_SETTINGS &
  typeof SCHEDULE_SETTINGS = {
  ...MEMBER_SETTINGS,
  ...TIMING_SETTINGS,
  ...SECURITY_SETTINGS,
  ...LOG_SETTINGS,
  ...SCHEDULE_SETTINGS,
};

export const PD_SCHEMA: SchemaOf<typeof PD_SETTINGS> = schemaOf(PD_SETTINGS);

/** The values of the configuration file. */
export type PdFile = FileOf<typeof PD_SETTINGS>;
