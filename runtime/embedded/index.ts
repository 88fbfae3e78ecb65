/**
 * `rutile/embedded`: a database in the application's process. See docs/build/embedded.md. It is a
 * library: it prints nothing, and leaves signals, flags and the exit to the application.
 */
import { resolve } from "node:path";
import { misuse, whole } from "../../engine/client/arguments.ts";
import { Cluster } from "../../engine/client/cluster.ts";
import { ClientError } from "../../engine/client/errors.ts";
import { Watches } from "../../engine/client/feed/watch.ts";
import { OptionChecker, type OptionRules, rule } from "../../engine/client/options.ts";
import { TxnClient } from "../../engine/client/txn-client.ts";
import { chance, MonotonicClock } from "../client/clock.ts";
import { overriddenClients } from "../client/override.ts";
import { startNodes } from "./nodes.ts";

export { ClientError, TxnClient };

/** How much a database may keep, and who gets its log. */
export interface OpenOptions {
  /** For the block cache, memtables and log entries: 256 MiB by default, at least 16 MiB. */
  readonly memoryBytes?: number | undefined;
  /** How long old versions stay readable: 10 minutes by default, at least 1 second. */
  readonly gcLifeTimeMs?: number | undefined;
  /** Gets the lines that `pd-server` and `tikv-server` would log. */
  readonly log?: ((entry: LogEntry) => void) | undefined;
}

/** One line of the log. */
export interface LogEntry {
  readonly level: "debug" | "info" | "warn" | "error";
  /** A constant sentence. What varies is in `fields`. */
  readonly message: string;
  /** They may hold keys of the application. */
  readonly fields: Readonly<Record<string, string | number | boolean | bigint | undefined>>;
}

/** An open database. It keeps the process running until it is closed. */
export interface Database {
  /** The same client as that of `connectTxn`. */
  readonly client: TxnClient;
  /**
   * Gives calls in progress up to a second, ends the rest as `cancelled` or `undetermined`,
   * gives flushes and compactions two more, and releases the directory. It may be called again.
   */
  readonly close: () => Promise<void>;
}

const MIB = 2 ** 20;
const isNumber = (value: unknown): boolean => typeof value === "number";

const OPEN_RULES: OptionRules = {
  memoryBytes: rule("a number", isNumber, "memory memoryLimit cacheSize cacheBytes"),
  gcLifeTimeMs: rule("a number", isNumber, "gcLifeTime lifeTimeMs"),
  log: rule("a function", (value) => typeof value === "function", "logger"),
};

const warn = (message: string): void => process.emitWarning(message, "RutileWarning");

/**
 * Opens the database in `directory`, or creates one if that is missing or empty. Rejects with a
 * `ClientError`. Code that runs in a simulation (`rutile/sim`) gets the client of its simulated
 * process, and no directory is touched.
 */
export async function open(directory: string, options: OpenOptions = {}): Promise<Database> {
  if (typeof directory !== "string" || directory === "" || directory === ":memory:")
    misuse("the directory", "a path on a disk", directory);
  new OptionChecker(OPEN_RULES, warn).check(options, OPEN_RULES);
  const memoryBytes = options.memoryBytes ?? 256 * MIB;
  const gcLifeTimeMs = options.gcLifeTimeMs ?? 600_000;
  whole("memoryBytes", memoryBytes, 16 * MIB);
  whole("gcLifeTimeMs", gcLifeTimeMs, 1000);
  const simulated = overriddenClients(undefined);
  if (simulated !== undefined) return { client: simulated.txn, close: () => Promise.resolve() };

  const path = resolve(directory);
  const clock = new MonotonicClock();
  const ending = new AbortController();
  const end = (error: ClientError): void => {
    ending.abort(error);
    clock.close();
  };
  const nodes = await startNodes({
    directory: path,
    memoryBytes,
    gcLifeTimeMs,
    // Outside the engine's step, which an error of the callback must not end.
    log: (level, message, fields = {}) => {
      if (options.log) queueMicrotask(() => options.log?.({ level, message, fields }));
    },
    warn: options.log ? () => undefined : warn,
    failed: (cause) =>
      end(new ClientError("refused", `the database in ${path} has stopped: ${cause}`)),
  });
  if (typeof nodes === "string") throw new ClientError("refused", nodes);
  const { transport, endpoints } = nodes;
  const ports = { transport, clock, random: chance, log: undefined, warn, closed: ending.signal };
  const cluster = new Cluster(ports, endpoints, "transactional");
  const watches = new Watches(cluster);
  let closing: Promise<void> | undefined;
  const close = async (): Promise<void> => {
    await nodes.drain();
    end(new ClientError("cancelled", "the database was closed"));
    await watches.close();
    await nodes.stop();
  };
  return {
    client: new TxnClient(cluster, watches),
    close: () => (closing ??= close()),
  };
}
