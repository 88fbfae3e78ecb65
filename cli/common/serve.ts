/** Runs one node as a process: its log, signals and exit status. */
import { parentPort } from "node:worker_threads";
import type { LogSettings } from "../../server/config/log.ts";
import { openLog } from "../../runtime/log.ts";
import type { Logger, NodeLogger } from "../../runtime/log.ts";
import type { Failed, PageReply, PageRequest, Started } from "../../server/node/node.ts";
import { printError } from "../../runtime/nonblocking.ts";
import { waitForFileCalls } from "../../runtime/objects/file-threads.ts";
import { RUTILE_VERSION } from "../../runtime/version.ts";
import { printable, printableJson } from "../../runtime/printable.ts";
import { keepHiddenClasses, limitInlining, optimiseEarly } from "./v8-flags.ts";
import { STOP_MESSAGE } from "../../runtime/system.ts";

/** The exit status of a node that failed to start, or had a fatal error. */
export const FAILED_STATUS = 1;
export const USAGE_STATUS = 2;
/** How long an exit waits for calls on the files of backups. */
const EXIT_WAIT_MS = 5000;

/** Sends to the process that started this one with a channel, if there is one. */
function notifyParent(message: unknown): void {
  if (parentPort === null) process.send?.(message);
  else parentPort.postMessage(message);
}

/** Exits with a usage error. */
export function refuseUsage(detail: string): never {
  printError(`error: ${detail}\n`);
  process.exit(USAGE_STATUS);
}

const IGNORED = "these settings have no effect in Rutile";

/** Control characters in a key's name are escaped. */
export const describeIgnored = (keys: readonly string[]): string =>
  `${IGNORED}: ${printableJson(keys.join(", ")).slice(1, -1)}`;

export interface ServeSettings extends LogSettings {
  /** Set for a store that has a supervisor. */
  readonly storeIndex?: number | undefined;
  readonly warnings: readonly string[];
}

export async function serve(
  name: string,
  settings: ServeSettings,
  ignored: readonly string[],
  start: (logger: Logger, failed: Failed) => Promise<Started>,
): Promise<void> {
  const logger = openLogOrEnd(settings);
  const end = (status: number): never => {
    // `process.exit` joins all threads, so it would wait for ever for a mount that hangs.
    const isHung = !waitForFileCalls(EXIT_WAIT_MS);
    if (isHung)
      logger.log("error", `a backup directory does not answer, so ${name} ends with SIGKILL`);
    logger.close();
    if (isHung) process.kill(process.pid, "SIGKILL");
    return process.exit(status);
  };
  const fail = (reason: string): never => {
    logger.log("error", `${name} stops`, { reason });
    // With a log file the operator's terminal would otherwise stay silent.
    if (settings.logFile !== undefined) printError(`error: ${reason}\n`);
    return end(FAILED_STATUS);
  };
  process.on("uncaughtException", (error) => fail(error.stack ?? error.message));
  process.on("unhandledRejection", (reason) => fail(String(reason)));
  logger.log("info", `${name} starts`, { version: RUTILE_VERSION, pid: process.pid });
  if (ignored.length > 0) {
    if (settings.logLevel === "error") printError(`warning: ${describeIgnored(ignored)}\n`);
    else logger.log("warn", IGNORED, { keys: ignored.join(", ") });
  }
  // A supervisor has logged them for its stores.
  for (const warning of settings.storeIndex === undefined ? settings.warnings : []) {
    if (settings.logLevel === "error") printError(`warning: ${printable(warning)}\n`);
    else logger.log("warn", warning);
  }
  process.on("SIGHUP", () => {
    logger.reopen();
    logger.log("info", "received SIGHUP", { log_file: settings.logFile });
  });
  const started = await start(logger, fail);
  if (!started.ok) return fail(started.detail);
  limitInlining();
  keepHiddenClasses();
  optimiseEarly();

  let stopping = false;
  const stop = (signal: NodeJS.Signals): void => {
    // A service manager may signal a store as well as its supervisor, which does so again.
    if (stopping && settings.storeIndex !== undefined) return;
    // A second signal exits at once.
    if (stopping) end(FAILED_STATUS);
    stopping = true;
    logger.log("info", `${name} is shutting down`, { signal });
    void started.node.stop().then(() => end(0));
  };
  process.on("SIGTERM", stop);
  process.on("SIGINT", stop);
  process.on("message", (message: PageRequest | typeof STOP_MESSAGE) => {
    if (message === STOP_MESSAGE) return stop("SIGTERM");
    const { target } = message;
    void started.node
      .page?.(target)
      .then((page) => notifyParent({ target, page } satisfies PageReply));
  });
  // A parent with an IPC channel is notified when the node listens. The node stops when that parent
  // exits.
  notifyParent("listening");
  process.on("disconnect", () => stop("SIGTERM"));
  return undefined;
}

function openLogOrEnd({
  logLevel,
  logFile,
  logFormat,
  logRotation,
  logRedaction,
  storeIndex,
}: ServeSettings): NodeLogger {
  try {
    const logger = openLog(logLevel, logFile, logFormat, logRotation, logRedaction);
    if (storeIndex === undefined) return logger;
    return {
      ...logger,
      log: (level, message, fields) =>
        logger.log(level, message, { store_index: storeIndex, ...fields }),
    };
  } catch (error) {
    printError(`error: cannot open the log file: ${(error as Error).message}\n`);
    return process.exit(FAILED_STATUS);
  }
}
