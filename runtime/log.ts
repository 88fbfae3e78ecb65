/**
 * The node's log in TiKV's format: `[time] [LEVEL] [message] [key=value] ...`, one line an event.
 * A message or value that is not a plain word is quoted as JSON, so a line is always one line.
 */
import { AssertionError } from "../engine/base/assert.ts";
import { LogFile } from "./log-file.ts";
import type { Rotation } from "./log-file.ts";
import { LogQueue } from "./log-queue.ts";
import { writeStandardError } from "./nonblocking.ts";
import { printableJson } from "./printable.ts";
import { type Fields, redacted, type Redaction } from "./redaction.ts";

export type LogFormat = "text" | "json";

export type Level = "debug" | "info" | "warn" | "error";

export type { Fields, Redaction };

export interface Logger {
  /** `message` is a constant sentence; what varies goes into `fields`. */
  readonly log: (level: Level, message: string, fields?: Fields) => void;
  readonly close: () => void;
  /** Absent if the logger does not filter by level. */
  readonly setLevel?: (level: Level) => void;
}

export interface NodeLogger extends Logger {
  /** Opens the file again by its name, after an external tool has moved it. */
  readonly reopen: () => void;
}

const NO_ROTATION: Rotation = { maxBytes: Infinity, maxDays: 0, maxBackups: 0 };

const RANK: Readonly<Record<Level, number>> = { debug: 0, info: 1, warn: 2, error: 3 };

export const LEVELS: readonly Level[] = ["debug", "info", "warn", "error"];

/** A logger that drops everything, for tests. */
export const SILENT: Logger = { log: () => undefined, close: () => undefined };

/**
 * Logs events of at least `level` to `file`, or to standard error without one. Lines are written at
 * once: the last one before a crash is the one that matters. Only a pipe, socket or terminal
 * that is full makes them wait in a queue.
 */
export function openLog(
  level: Level,
  path: string | undefined,
  format: LogFormat = "text",
  rotation: Rotation = NO_ROTATION,
  redaction: Redaction = "digest",
): NodeLogger {
  const file = path === undefined ? undefined : new LogFile(path, rotation);
  let least = level;
  const lineOf = (at: Level, message: string, fields?: Fields): string =>
    (format === "json" ? formatJson : formatLine)(new Date(), at, message, fields);
  const queue = new LogQueue(
    file === undefined ? writeStandardError : (bytes) => file.writeSome(bytes),
    (count) => lineOf("warn", "lines were dropped, because the log did not accept them", { count }),
  );
  const write: Logger["log"] = (at, message, fields) => queue.write(lineOf(at, message, fields));
  const attempt = (failure: string, action: () => void): void => {
    try {
      action();
    } catch (error) {
      write("error", failure, { reason: (error as Error).message });
    }
  };
  return {
    log(at, message, fields) {
      if (RANK[at] < RANK[least]) return;
      attempt("cannot rotate the log file", () => file?.rotateIfFull());
      write(at, message, redacted(fields ?? {}, redaction));
    },
    setLevel: (next) => void (least = next),
    reopen: () => attempt("cannot reopen the log file", () => file?.reopen()),
    close() {
      queue.drain();
      file?.close();
    },
  };
}

function formatJson(time: Date, level: Level, message: string, fields?: Fields): string {
  const event: Record<string, unknown> = {
    time: formatTime(time),
    level: level.toUpperCase(),
    message,
  };
  for (const [key, value] of Object.entries(fields ?? {})) {
    event[key in event ? `field_${key}` : key] = value;
  }
  return `${printableJson(event)}\n`;
}

export function formatLine(time: Date, level: Level, message: string, fields?: Fields): string {
  let line = `[${formatTime(time)}] [${level.toUpperCase()}] [${quoted(message)}]`;
  for (const [key, value] of Object.entries(fields ?? {})) {
    if (value !== undefined) line += ` [${quoted(key)}=${quoted(String(value))}]`;
  }
  return `${line}\n`;
}

/** Local time with its offset: `2026/01/31 13:05:09.123 +01:00`. */
function formatTime(time: Date): string {
  const two = (value: number): string => String(value).padStart(2, "0");
  const offset = -time.getTimezoneOffset();
  const sign = offset < 0 ? "-" : "+";
  const date = `${time.getFullYear()}/${two(time.getMonth() + 1)}/${two(time.getDate())}`;
  const clock = `${two(time.getHours())}:${two(time.getMinutes())}:${two(time.getSeconds())}`;
  const ms = String(time.getMilliseconds()).padStart(3, "0");
  const zone = `${sign}${two(Math.floor(Math.abs(offset) / 60))}:${two(Math.abs(offset) % 60)}`;
  return `${date} ${clock}.${ms} ${zone}`;
}

/** A plain word stays unchanged; any other text is quoted as JSON. */
function quoted(text: string): string {
  return /^[^\s"=[\]\\\p{C}]+$/u.test(text) ? text : printableJson(text);
}

/** Describes a fatal error, with its stack trace if that helps. */
export function describeError(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const place = error.stack?.split("\n").slice(0, 6).join(" | ") ?? error.message;
  return error instanceof AssertionError ? `assertion failed: ${place}` : place;
}
