/** All settings of a placement member. */
import { SCHEDULE_SETTINGS } from "./schedule.ts";
import { type FileOf, type SchemaOf, schemaOf } from "./setting.ts";
import { MEMBER_SETTINGS, TIMING_SETTINGS } from "./settings/member.ts";
import {
  ALLOWED_NAME_SETTINGS,
  CERTIFICATE_SETTINGS,
  ENCRYPTION_SETTINGS,
  LOG_SETTINGS,
  PERMISSION_SETTINGS,
  REDACTION_SETTINGS,
} from "./settings/shared.ts";

export const PD_SETTINGS: typeof TIMING_SETTINGS &
  typeof MEMBER_SETTINGS &
  typeof CERTIFICATE_SETTINGS &
  typeof ALLOWED_NAME_SETTINGS &
  typeof LOG_SETTINGS &
  typeof REDACTION_SETTINGS &
  typeof PERMISSION_SETTINGS &
  typeof ENCRYPTION_SETTINGS &
  typeof SCHEDULE_SETTINGS = {
  ...MEMBER_SETTINGS,
  ...TIMING_SETTINGS,
  ...CERTIFICATE_SETTINGS,
  ...ALLOWED_NAME_SETTINGS,
  ...LOG_SETTINGS,
  ...REDACTION_SETTINGS,
  ...PERMISSION_SETTINGS,
  ...ENCRYPTION_SETTINGS,
  ...SCHEDULE_SETTINGS,
};

export const PD_SCHEMA: SchemaOf<typeof PD_SETTINGS> = schemaOf(PD_SETTINGS);

/** The values of the configuration file. */
export type PdFile = FileOf<typeof PD_SETTINGS>;
