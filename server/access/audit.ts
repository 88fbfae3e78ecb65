/** The audit log: refusals and administrative changes, in a file of their own or the node's log. */
import type { LogSettings } from "../config/log.ts";
import {
  type Fields,
  type Level,
  type Logger,
  type NodeLogger,
  openLog,
} from "../../runtime/log.ts";

const PERIOD_MS = 10_000;
/** In a period, for one kind of event, user and call. The rest is counted. */
const LINES = 20;
/** Beyond this many such groups in a period, all further ones count as one. */
const MAX_GROUPS = 1024;

export interface AuditEvent extends Fields {
  readonly user: string;
  readonly call: string;
}

interface Group {
  readonly level: Level;
  readonly fields: Fields;
  count: number;
}

/** Why a node cannot start with this audit log. */
export function auditLogProblem(path: string | undefined): string | undefined {
  try {
    if (path !== undefined) openLog("info", path).close();
    return undefined;
  } catch (error) {
    return `cannot open the audit log: ${(error as Error).message}`;
  }
}

export class AuditLog {
  readonly #logger: Logger;
  readonly #file: NodeLogger | undefined;
  readonly #groups = new Map<string, Group>();
  readonly #timer = setInterval(() => this.#endPeriod(), PERIOD_MS).unref();
  readonly #reopen = (): void => this.#file?.reopen();

  constructor(path: string | undefined, settings: LogSettings, logger: Logger) {
    const { logFormat, logRotation, logRedaction } = settings;
    this.#file =
      path === undefined ? undefined : openLog("info", path, logFormat, logRotation, logRedaction);
    this.#logger = this.#file ?? logger;
    if (this.#file !== undefined) process.on("SIGHUP", this.#reopen);
  }

  write(level: Level, message: string, event: AuditEvent): void {
    this.#logger.log(level, `audit: ${message}`, event);
  }

  /** For what a client can cause thousands of times a second. */
  writeLimited(level: Level, message: string, event: AuditEvent): void {
    const { user, call } = event;
    const own = `${message} ${call} ${user}`;
    const isShared = this.#groups.size >= MAX_GROUPS && !this.#groups.has(own);
    const name = isShared ? message : own;
    const fields = isShared ? { event: message } : { event: message, user, call };
    const group = this.#groups.getOrInsertComputed(name, () => ({ level, fields, count: 0 }));
    group.count += 1;
    if (group.count <= LINES) this.write(level, message, event);
  }

  close(): void {
    clearInterval(this.#timer);
    this.#endPeriod();
    process.off("SIGHUP", this.#reopen);
    this.#file?.close();
  }

  #endPeriod(): void {
    for (const { level, fields, count } of this.#groups.values()) {
      if (count > LINES)
        this.#logger.log(level, "audit: more such events", { ...fields, count: count - LINES });
    }
    this.#groups.clear();
  }
}
