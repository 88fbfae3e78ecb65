/** The log settings that stores and placement members share. */
import type { Rotation } from "../log-file.ts";
import type { Level, LogFormat, Redaction } from "../log.ts";
import type { Values } from "./file.ts";

export const LOG_SCHEMA = {
  "log-level": "level",
  "log-file": "text",
  "log.level": "level",
  "log.format": "format",
  "log.file.filename": "text",
  "log.file.max-size": "count",
  "log.file.max-days": "count",
  "log.file.max-backups": "count",
  "security.redact-info-log": "redaction",
} as const;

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

export function logSettings(flags: LogFlags, file: Values<typeof LOG_SCHEMA>): LogSettings {
  const mebibytes = file["log.file.max-size"] ?? 0;
  return {
    logLevel: flags.logLevel ?? file["log-level"] ?? file["log.level"] ?? "info",
    logFile: flags.logFile ?? file["log-file"] ?? file["log.file.filename"],
    logFormat: file["log.format"] ?? "text",
    logRedaction: file["security.redact-info-log"] ?? "off",
    logRotation: {
      maxBytes: (mebibytes === 0 ? 300 : mebibytes) * 2 ** 20,
      maxDays: file["log.file.max-days"] ?? 0,
      maxBackups: file["log.file.max-backups"] ?? 0,
    },
  };
}
