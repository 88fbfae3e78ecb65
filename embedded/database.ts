/** Opens an embedded database, on real nodes or on those of a simulation, and closes it. */
/// <reference lib="esnext.disposable" preserve="true" />
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { misuse, whole } from "../client/core/arguments.ts";
import { TIMEOUT_MS } from "../client/core/calls/backoff.ts";
import { CLEAN_UP_MS, CleanUps } from "../client/core/commit/clean-ups.ts";
import { Cluster } from "../client/core/routing/cluster.ts";
import { ClientError } from "../client/core/errors.ts";
import { Watches } from "../client/core/feed/watch.ts";
import { OptionChecker, type OptionRules, rule } from "../client/core/options.ts";
import type { Signal } from "../client/core/ports.ts";
import { TxnClient } from "../client/core/txn/txn-client.ts";
import { chance } from "../client/node/clock.ts";
import {
  type ClosablePorts,
  type SimulatedHost,
  share,
  simulatedHost,
  simulatedPorts,
} from "../client/node/override.ts";
import { observer } from "../client/node/tracing.ts";
import type { BackupOptions } from "./backup-options.ts";
import type { BackupSummary } from "./backup.ts";
import { layoutProblem, withSharingAdvice } from "./directory.ts";
import { type NodesOptions, realClock, startNodes } from "./nodes.ts";
import { withoutWrites } from "./read-only-calls.ts";
import type { Participant } from "./shared/ownership.ts";
import { startSharedNodes } from "./shared/shared-nodes.ts";
import { removeStaleLocks } from "./shared/stale-locks.ts";

export interface OpenOptions {
  /**
   * Changes nothing in the directory, which must hold a closed database. Writes are `refused`, and
   * so are all calls once the directory has been opened for writing.
   */
  readonly readOnly?: boolean | undefined;
  /** Lets other processes open the directory too, if they also give this option. Not on Windows. */
  readonly shared?: boolean | undefined;
  /** With `false`, a directory that holds no database is refused. By default it gets a new one. */
  readonly create?: boolean | undefined;
  /** For the block cache, memtables and log entries: 256 MiB by default, at least 16 MiB. */
  readonly memoryBytes?: number | undefined;
  /** How long old versions stay readable: 10 minutes by default, at least 1 second. */
  readonly gcLifeTimeMs?: number | undefined;
  /** Gets the lines that `pd-server` and `tikv-server` would log. */
  readonly log?: ((entry: LogEntry) => void) | undefined;
}

export interface LogEntry {
  readonly level: "debug" | "info" | "warn" | "error";
  /** A constant sentence. What varies is in `fields`. */
  readonly message: string;
  /** The details of the entry, which may include keys of the application. */
  readonly fields: Readonly<Record<string, string | number | boolean | bigint | undefined>>;
}

/** An open database. It keeps the process running until it is closed. */
export interface Database {
  /** The same client as that of `connectTxn`. */
  readonly client: TxnClient;
  /**
   * Writes a snapshot of all keys into a new or empty directory or `s3://BUCKET/PREFIX`, for
   * `restore`. Reads and writes go on meanwhile.
   */
  readonly backup: (directory: string, options?: BackupOptions) => Promise<BackupSummary>;
  /**
   * Gives calls in progress up to a second, ends the rest as `cancelled` or `undetermined`,
   * gives flushes and compactions two more, and releases the directory. It may be called again.
   */
  readonly close: () => Promise<void>;
}

export const IN_MEMORY = ":memory:";
/** How long a close waits for calls. */
const DRAIN_MS = 1000;
const MIB = 2 ** 20;
const isNumber = (value: unknown): boolean => typeof value === "number";

const OPEN_RULES: OptionRules = {
  readOnly: rule("a boolean", (value) => typeof value === "boolean", "readonly isReadOnly"),
  shared: rule("a boolean", (value) => typeof value === "boolean"),
  create: rule("a boolean", (value) => typeof value === "boolean", "createIfMissing"),
  memoryBytes: rule("a number", isNumber, "memory memoryLimit cacheSize cacheBytes"),
  gcLifeTimeMs: rule("a number", isNumber, "gcLifeTime lifeTimeMs"),
  log: rule("a function", (value) => typeof value === "function", "logger"),
};

const wallMs = (): number => Date.now();
const warn = (message: string): void => process.emitWarning(message, "RutileWarning");

/** An open database, and the connection of its client, for tools. */
export interface OpenDatabase {
  readonly database: Database & AsyncDisposable;
  readonly cluster: Cluster;
}

/** For a tool: the application decides how long its old versions stay, so it collects none. */
export const TOOL_OPTIONS: OpenOptions = { gcLifeTimeMs: 10 * 365 * 24 * 3_600_000 };

/** A command that shares the database. `timeoutMs` limits its wait for another process. */
export interface Tool {
  readonly participant: Exclude<Participant, "application">;
  readonly timeoutMs: number;
}

export async function openDatabase(
  directory: string | URL,
  options: OpenOptions,
  tool?: Tool,
): Promise<OpenDatabase> {
  if (directory instanceof URL && directory.protocol === "file:")
    return openDatabase(fileURLToPath(directory), options, tool);
  if (typeof directory !== "string" || directory === "")
    misuse("the directory", `a path or "${IN_MEMORY}", or a file URL`, directory);
  new OptionChecker(OPEN_RULES, warn).check(options, OPEN_RULES);
  const memoryBytes = options.memoryBytes ?? 256 * MIB;
  const gcLifeTimeMs = options.gcLifeTimeMs ?? 600_000;
  whole("memoryBytes", memoryBytes, 16 * MIB);
  whole("gcLifeTimeMs", gcLifeTimeMs, 1000);
  const inMemory = directory === IN_MEMORY;
  const readOnly = options.readOnly === true;
  if (readOnly && inMemory) misuse("the directory of a read-only database", "a path", directory);
  // A database in memory has no directory that another process could open.
  const shared = options.shared === true && !inMemory;
  if (shared && readOnly)
    throw new ClientError("misuse", "shared excludes readOnly: any process may become the owner");
  const path = inMemory ? directory : resolve(directory);
  if (simulatedHost() !== undefined)
    return openSimulated(inMemory ? Symbol(path) : path, readOnly, shared);

  const ending = new AbortController();
  const clock = realClock();
  const settings: NodesOptions = {
    directory: path,
    inMemory,
    readOnly,
    memoryBytes,
    gcLifeTimeMs,
    // Outside the engine's step, which an error of the callback must not end.
    log: (level, message, fields = {}) => {
      if (options.log) queueMicrotask(() => options.log?.({ level, message, fields }));
    },
    warn: options.log ? () => undefined : warn,
    failed: (cause) => {
      ending.abort(new ClientError("refused", `the database in ${path} has stopped: ${cause}`));
      clock.close();
    },
  };
  const mayCreate = options.create !== false || inMemory;
  let opened: OpenDatabase | undefined;
  const forgetRegions = (): void => opened?.cluster.regions.forgetAll();
  const { participant, timeoutMs } = tool ?? { participant: "application", timeoutMs: TIMEOUT_MS };
  const sharing = { participant, timeoutMs, mayCreate, forgetRegions } as const;
  const sharedNodes = shared ? await startSharedNodes(settings, sharing) : undefined;
  const absence = shared || mayCreate ? undefined : layoutProblem(path, false);
  const nodes = sharedNodes ?? absence ?? (await startNodes(settings));
  if (typeof nodes === "string") throw new ClientError("refused", withSharingAdvice(nodes));
  if (!shared && !readOnly && !inMemory) await removeStaleLocks(path);
  const { transport, direct, endpoints } = nodes;
  // A tool need not wait for the locks of a closed database's dead processes.
  const isOnlyClient = sharedNodes === undefined || (tool !== undefined && sharedNodes.wasClosed);
  const host = { clock, wallMs, random: chance, log: undefined, warn };
  const ports = { ...host, transport, direct, isOnlyClient, database: `the database in ${path}` };
  const stop = (): Promise<void> => nodes.stop();
  const backUp: Backend["backUp"] = async (source, addresses, location, given) =>
    (await import("./backup.ts")).backUp(source, addresses, location, nodes.storedTs, given);
  const backend = { ports, readOnly, endpoints, keyspace: undefined, ending, backUp, stop };
  return (opened = databaseOf(shared ? { ...backend, cleanUps: new CleanUps() } : backend));
}

function openSimulated(name: string | symbol, readOnly: boolean, isShared: boolean): OpenDatabase {
  const { ofCaller, close } = share(() => {
    const { portsOfDatabase, endpoints, keyspace, backUp } = simulatedHost()!;
    const ports = simulatedPorts(portsOfDatabase(name, isShared));
    const stop = (): Promise<void> => Promise.resolve(ports.transport.close());
    const ending = new AbortController();
    const opened = databaseOf({ ports, readOnly, endpoints, keyspace, ending, backUp, stop });
    return { ...opened.database, cluster: opened.cluster };
  });
  const { client, cluster } = ofCaller();
  const backup: Database["backup"] = (...given) => ofCaller().backup(...given);
  return { database: { client, backup, close, [Symbol.asyncDispose]: close }, cluster };
}

/** Real nodes or simulated ones. */
interface Backend {
  readonly ports: ClosablePorts;
  readonly readOnly: boolean;
  readonly endpoints: readonly string[];
  readonly keyspace: string | undefined;
  /** Ends the client's operations. */
  readonly ending: AbortController;
  /** Set if other processes would wait for the locks that a close leaves. */
  readonly cleanUps?: CleanUps;
  readonly backUp: SimulatedHost["backUp"];
  readonly stop: () => Promise<void>;
}

function databaseOf(backend: Backend): OpenDatabase {
  const { endpoints, keyspace, ending, cleanUps, backUp, stop } = backend;
  const ports = backend.readOnly ? withoutWrites(backend.ports) : backend.ports;
  const pauses = new Set<Promise<void>>();
  const backsOff = (pause: Promise<void>): void => {
    pauses.add(pause);
    void pause.then(() => pauses.delete(pause));
  };
  // A simulation observes the calls of its processes.
  const observing = { ...observer, ...ports.observer };
  const closable = {
    ...ports,
    ...(cleanUps && { cleanUps }),
    observer: observing,
    backsOff,
    closed: ending.signal,
  };
  const cluster = new Cluster(closable, endpoints, "transactional", keyspace);
  const watches = new Watches(cluster);
  const backups = new Set<Promise<unknown>>();
  let closing: Promise<void> | undefined;
  const close = async (): Promise<void> => {
    await drain(ports, pauses, ending.signal);
    ending.abort(new ClientError("cancelled", "the database was closed"));
    if (cleanUps?.isIdle === false) await cleanUps.finish(ports.clock, CLEAN_UP_MS);
    cleanUps?.ended.abort();
    ports.clock.close();
    await watches.close();
    await stop();
    await Promise.allSettled(backups);
  };
  const database: Database & AsyncDisposable = {
    client: new TxnClient(cluster, watches),
    async backup(directory, options) {
      const running = backUp(cluster, endpoints, directory, options);
      backups.add(running);
      return running.finally(() => backups.delete(running));
    },
    close: () => (closing ??= close()),
    [Symbol.asyncDispose]: () => (closing ??= close()),
  };
  return { database, cluster };
}

/** Waits until the client makes no calls and is about to repeat none, for a limited time. */
async function drain(
  { transport, clock }: ClosablePorts,
  pauses: ReadonlySet<unknown>,
  ended: Signal,
): Promise<void> {
  const deadline = clock.nowMs() + DRAIN_MS;
  for (let seen = -1; seen !== transport.calls.made || transport.calls.pending + pauses.size > 0;) {
    if (ended.aborted || clock.nowMs() >= deadline) return;
    seen = transport.calls.made;
    await clock.sleep(1, undefined);
  }
}
