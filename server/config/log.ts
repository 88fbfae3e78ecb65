/** The log settings that stores and placement members share. */
import type { Rotation } from "../../runtime/log-file.ts";
import type { Level, LogFormat, Redaction } from "../../runtime/log.ts";
import { defaultsOf, type FileOf } from "./setting.ts";
import { LOG_SETTINGS, REDACTION_SETTINGS, SLOW_LOG_SETTINGS } from "./settings/shared.ts";

type LogFile = FileOf<typeof LOG_SETTINGS & typeof REDACTION_SETTINGS>;

const DEFAULTS = defaultsOf({ ...LOG_SETTINGS, ...REDACTION_SETTINGS });

export interface LogFlags {
  readonly logFile?: string;
  readonly logLevel?: Level;
}

export interface LogSettings {
  readonly logLevel: Level;
  /** Undefined: standard error. */
  readonly logFile: string | undefined;
  readonly logFormat: LogFormat;
  readonly logRotation: Rotation;
  readonly logRedaction: Redaction;
}

export const slowLogThresholdMs = (file: FileOf<typeof SLOW_LOG_SETTINGS>): number =>
  file["slow-log-threshold"] ?? defaultsOf(SLOW_LOG_SETTINGS)["slow-log-threshold"];

export function logSettings(flags: LogFlags, file: LogFile): LogSettings {
  const mebibytes = file["log.file.max-size"] ?? 0;
  return {
    logLevel: flags.logLevel ?? file["log-level"] ?? file["log.level"] ?? DEFAULTS["log.level"],
    logFile: flags.logFile ?? file["log-file"] ?? file["log.file.filename"],
    logFormat: file["log.format"] ?? DEFAULTS["log.format"],
    logRedaction: file["security.redact-info-log"] ?? DEFAULTS["security.redact-info-log"],
    logRotation: {
      maxBytes: (mebibytes === 0 ? DEFAULTS["log.file.max-size"] : mebibytes) * 2 ** 20,
      maxDays: file["log.file.max-days"] ?? DEFAULTS["log.file.max-days"],
      maxBackups: file["log.file.max-backups"] ?? DEFAULTS["log.file.max-backups"],
    },
  };
}
