/**
 * The placement member and the store of an embedded database, from their directories to their
 * stop. They are the hosts that the servers run, and call each other directly. Tests take
 * this module from the bundle (`scripts/bundle.mjs`), so it may share no class with `index.ts`.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { INCONSISTENT } from "../engine/base/problems.ts";
import type { Timestamp } from "../engine/base/timestamp.ts";
import type { DirectCalls } from "../client/core/ports.ts";
import * as placement from "../engine/placement/index.ts";
import type { GcScope } from "../engine/protocol/collector.ts";
import type { PdCall, PdReply } from "../engine/protocol/services.ts";
import { NO_ENCRYPTION } from "../engine/storage/encryption/keys.ts";
import { pressure } from "../engine/storage/lsm/pressure.ts";
import { isRecoveryWarning } from "../engine/storage/open.ts";
import * as store from "../engine/store/index.ts";
import { MonotonicClock } from "../client/node/clock.ts";
import type { ClosablePorts } from "../client/node/override.ts";
import { openNodeDisk } from "../runtime/files/node-keys.ts";
import { FileDisk } from "../runtime/files/disk.ts";
import { removeSocketsAtExit } from "../runtime/files/lock.ts";
import { MemoryDisk } from "../runtime/files/memory-disk.ts";
import type { NodeDisk } from "../runtime/files/node-disk.ts";
import { describeError, type Logger } from "../runtime/log.ts";
import { type Collector, startCollector } from "../server/node/collector.ts";
import { DIRECTORY_MOVED } from "../server/node/file-watch.ts";
import { MemberHost, type OpenedMember, openMember } from "../server/node/member-host.ts";
import { type OpenedStore, openStore, StoreHost } from "../server/node/store-host.ts";
import { catchUp } from "./catch-up.ts";
import {
  collectionPlan,
  memberConfig,
  NO_ADDRESS,
  readOnlyStoreConfig,
  storeConfig,
} from "./config.ts";
import { LocalDirectCalls } from "./direct-calls.ts";
import { hideDatabase, layoutProblem, MEMBER_DIRECTORY, STORE_DIRECTORY } from "./directory.ts";
import { diskProblem } from "./disk-problem.ts";
import { finishJobs, isLogging } from "./finish-jobs.ts";
import { mismatch, OLDER_MEMBER } from "./mismatch.ts";
import { withoutGarbage } from "./read-only-calls.ts";
import { openReadOnlyDisk, ReadOnlyDisk } from "./read-only-disk.ts";
import { ReadOnlyTime } from "./read-only-time.ts";
import { limitForReaders } from "./readers-limit.ts";
import { syncQuarantine } from "./sync-quarantine.ts";
import { Ticker } from "./ticker.ts";
import { TimeSlices } from "./time-slices.ts";
import { LocalTransport } from "./transport.ts";

/** The client takes its clock from here, where fake timers do not reach: see `real-timers.ts`. */
export const realClock = (): MonotonicClock =>
  new MonotonicClock({ setTimeout, clearTimeout, performance });

export interface NodesOptions {
  /** An absolute path, or only a name for messages if the files are in memory. */
  readonly directory: string;
  readonly inMemory: boolean;
  /** The nodes write to memory only, and take no lock. */
  readonly readOnly: boolean;
  readonly memoryBytes: number;
  readonly gcLifeTimeMs: number;
  readonly log: Logger["log"];
  /** Gets what the application should learn even without a log: data may have been lost. */
  readonly warn: (message: string) => void;
  /** Called once after a fatal error. They stop by themselves. */
  readonly failed: (cause: string) => void;
  readonly guests?: Guests;
  /** Calls are waiting, so the start does not free disk space first. */
  readonly isTakeover?: boolean;
}

/** The other processes of a shared database. */
export interface Guests {
  serve(hosts: Hosts): void;
  /** Ends their calls, just before the nodes stop. */
  drain(): Promise<void>;
}

export interface Hosts {
  readonly member: MemberHost;
  readonly store: StoreHost;
  readonly direct: LocalDirectCalls;
  /** To be called for each request, because idle nodes tick rarely. */
  readonly called: () => void;
}

export interface Nodes {
  readonly transport: ClosablePorts["transport"];
  readonly direct: DirectCalls;
  readonly endpoints: readonly string[];
  /** If read-only: above all commits so far, and below all later ones whatever the clock does. */
  readonly storedTs: Timestamp | undefined;
  /** Ends all calls, and releases the directory. Then warns if files were removed or replaced. */
  stop(): Promise<void>;
}

/** A millisecond or more apart. They are counted because the application may block the thread. */
const START_TICKS = 20_000;
/** Enough to remove the placeholder file and to retry a write. */
const FULL_DISK_TICKS = 2000;

const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** A string says why the database cannot be opened. Nothing is left open then. */
export async function startNodes(options: NodesOptions): Promise<Nodes | string> {
  const disks: NodeDisk[] = [];
  const nodes = await openNodes(options, disks).catch(describeError);
  if (typeof nodes === "string") {
    const change = changeOf(disks);
    await Promise.all(disks.map((disk) => disk.close()));
    return change ?? nodes;
  }
  removeSocketsAtExit();
  const problem = await nodes.start();
  if (problem === undefined) return nodes;
  await nodes.stop();
  return `cannot open the database in ${options.directory}: ${problem}`;
}

/** The cause of whatever a read-only node has then made of its files. */
const changeOf = (disks: readonly NodeDisk[]): string | undefined =>
  disks.map((disk) => (disk instanceof ReadOnlyDisk ? disk.change() : undefined)).find(Boolean);

/** Adds the disks that it opens to `disks`. */
async function openNodes(options: NodesOptions, disks: NodeDisk[]): Promise<LocalNodes | string> {
  const { directory, inMemory, readOnly, memoryBytes, gcLifeTimeMs, log } = options;
  const problem = inMemory ? undefined : layoutProblem(directory, !readOnly);
  if (problem !== undefined) return problem;
  const isNew = !inMemory && !readOnly && layoutProblem(directory, false) !== undefined;
  for (const name of [MEMBER_DIRECTORY, STORE_DIRECTORY]) {
    const path = join(directory, name);
    if (inMemory || readOnly) {
      const disk = readOnly ? await openReadOnlyDisk(path) : new MemoryDisk(path);
      if (typeof disk === "string") return disk;
      disks.push(disk);
      continue;
    }
    const logger = { log, close: () => undefined };
    const opened = await openNodeDisk(path, NO_ENCRYPTION, logger);
    if (!opened.ok) return opened.detail;
    opened.disk.readInProcess();
    disks.push(opened.disk);
  }
  if (isNew) hideDatabase(directory);
  const openedMember = openMember(disks[0]!, memberConfig(inMemory));
  if (typeof openedMember === "string") return openedMember;
  const config = readOnly
    ? readOnlyStoreConfig(memoryBytes, gcLifeTimeMs)
    : storeConfig(inMemory ? undefined : directory, memoryBytes, gcLifeTimeMs);
  const openedStore = openStore(disks[1]!, config);
  if (typeof openedStore === "string") return openedStore;
  return new LocalNodes(options, openedMember, openedStore);
}

/** Undefined in an application's bundle, which has only this module's code. */
function jobWorker(): URL | undefined {
  const url = import.meta.url as string | undefined;
  if (url === undefined || !/^file:.*\/dist\/bundle\/[^/]+$/.test(url)) return undefined;
  const worker = new URL(url.replace(/[^/]+$/, "job-worker.js"));
  return existsSync(worker) ? worker : undefined;
}

class LocalNodes implements Nodes {
  readonly transport: LocalTransport;
  readonly direct: LocalDirectCalls;
  readonly endpoints = [NO_ADDRESS];
  readonly #options: NodesOptions;
  readonly #disks: readonly NodeDisk[];
  readonly #logger: Logger;
  readonly #member: MemberHost;
  readonly #store: StoreHost;
  readonly #ticker: Ticker;
  readonly #readOnly: ReadOnlyTime | undefined;
  #collector: Collector | undefined;
  #lastWarning = "";
  #failure: string | undefined;
  #reporting: Promise<void> | undefined;
  #stopping: Promise<void> | undefined;

  constructor(options: NodesOptions, openedMember: OpenedMember, openedStore: OpenedStore) {
    this.#options = options;
    this.#disks = [openedMember.disk, openedStore.disk];
    this.#logger = this.#loggerOf(STORE_DIRECTORY);
    const slices = new TimeSlices();
    const { commitsEndMs, unconfirmedEndMs } = openedStore.state.pd.times;
    if (options.readOnly)
      this.#readOnly = new ReadOnlyTime(
        () => this.#member.driver.state,
        this.#isCurrent,
        Math.max(commitsEndMs, unconfirmedEndMs),
      );
    // Neither has a peer to send to.
    const shared = { failed: this.#fail, send: () => undefined, schedule: slices.schedule };
    this.#member = new MemberHost(openedMember, {
      ...shared,
      logger: this.#loggerOf(MEMBER_DIRECTORY),
      sibling: openedStore.disk,
      responseOf: (reply) => this.#readOnly?.responseOf(reply as PdReply) ?? reply.response,
    });
    this.#store = new StoreHost(openedStore, {
      ...shared,
      logger: this.#logger,
      sibling: openedMember.disk,
      isShared: options.guests !== undefined,
      askPlacement: (call) => this.#askPlacement(call),
      worker: openedStore.disk.pinned && jobWorker(),
      // The application's loaders and preloaded modules are not for this thread.
      workerArguments: [],
    });
    this.transport = this.#newTransport();
    const { calls } = this.transport;
    this.direct = new LocalDirectCalls(this.#member, this.#store, slices, calls, this.#readOnly);
    const pending = (): number =>
      options.guests ? Math.max(calls.pending, this.#store.requests.size) : calls.pending;
    this.#ticker = new Ticker(
      openedStore.state.config.tickMs,
      () => {
        this.#member.driver.push({ type: "tick" });
        this.#store.driver.push({ type: "tick" });
      },
      () => pending() > 0 || store.hasBackgroundWork(this.#store.driver.state),
    );
    // Concurrent calls do their work during a sync, and share the next one.
    if (openedStore.disk instanceof FileDisk)
      openedStore.disk.allowBlockingSyncs(() => pending() === 1);
  }

  get storedTs(): Timestamp | undefined {
    return this.#readOnly?.stored();
  }

  /** Resolves when calls are served, or to the reason why they cannot be. */
  async start(): Promise<string | undefined> {
    const member = this.#member.driver;
    const { driver } = this.#store;
    // The catalog is complete only when the member leads, so the check is made again then.
    return (
      this.#problem() ??
      (await this.#run(this.#member, () => placement.isServing(member.state))) ??
      this.#problem() ??
      mismatch(member.state, driver.state) ??
      (await this.#run(this.#store, () => store.leadsAll(driver.state))) ??
      (this.#options.readOnly ? undefined : (this.#startCollector() ?? (await this.#serve())))
    );
  }

  stop(): Promise<void> {
    return (this.#stopping ??= this.#stop());
  }

  async #stop(): Promise<void> {
    this.transport.close();
    const hasServed = this.#collector !== undefined;
    if (hasServed && !this.#options.inMemory)
      await finishJobs(this.#store, () => this.#failure !== undefined);
    await this.#options.guests?.drain();
    await this.#reporting;
    this.#ticker.stop();
    await Promise.all([this.#member.stop(), this.#store.stop(), this.#collector?.stop()]);
    await Promise.all(this.#disks.map((disk) => disk.close()));
    const lost = this.#store.files.cause ?? this.#member.files.cause;
    if (lost === undefined) return;
    const { directory, log, warn } = this.#options;
    log("error", "the database has lost files", { directory, cause: lost });
    warn(`the database in ${directory} has stopped: ${lost}`);
  }

  /** Starts a node, and ticks it without the usual pauses until it is ready. */
  #run(host: MemberHost | StoreHost, isReady: () => boolean): Promise<string | undefined> {
    host.start();
    // Only now may both nodes make steps.
    if (host === this.#store && this.#stopping === undefined) this.#ticker.start();
    return this.#tickUntil(host, isReady);
  }

  async #tickUntil(
    host: MemberHost | StoreHost,
    isReady: () => boolean,
  ): Promise<string | undefined> {
    for (let ticks = 0; this.#failure === undefined && !isReady(); ticks++) {
      if (ticks === START_TICKS) return `it is not ready in time${this.#lastWarning}`;
      if (ticks >= FULL_DISK_TICKS && pressure(host.driver.state.storage).blocked)
        return "the disk is full";
      await sleep(1);
      if (!isLogging(this.#member) && !isLogging(host)) host.driver.push({ type: "tick" });
    }
    return this.#failure;
  }

  #problem(): string | undefined {
    const { state } = this.#store.driver;
    const hasGrown =
      placement.hasOtherNodes(this.#member.driver.state) || store.hasOtherPeers(state);
    if (!hasGrown) return diskProblem(this.#store, this.#options.directory);
    return "it has become part of a cluster with other nodes, which may hold newer data. Start it with pd-server and tikv-server, and use connectTxn";
  }

  #startCollector(): undefined {
    const { driver } = this.#member;
    const plan = collectionPlan(this.#options.gcLifeTimeMs);
    const limit = this.#options.guests ? limitForReaders(driver.state) : undefined;
    const scopes = (): readonly GcScope[] =>
      placement.collectorScopes(driver.state, plan, Date.now());
    this.#collector = startCollector({
      leads: () => placement.runsCollector(driver.state),
      scopes: () => limit?.(scopes()) ?? scopes(),
      transport: this.#newTransport(),
      endpoints: this.endpoints,
      plan,
      // The application may never run for as long as the collector waits.
      firstWaitMs: 0,
      logger: this.#logger,
    });
  }

  async #serve(): Promise<string | undefined> {
    const called = (): void => this.#ticker.wake();
    this.#options.guests?.serve({
      member: this.#member,
      store: this.#store,
      direct: this.direct,
      called,
    });
    if (this.#options.isTakeover === true) return this.#failure;
    const { driver } = this.#member;
    await catchUp({
      store: this.#store,
      safePoint: () =>
        this.#collector?.hasChecked() === true
          ? placement.checkedPointOf(placement.catalogOf(driver.state).safePoints)
          : undefined,
      hasFailed: () => this.#failure !== undefined,
    });
    return this.#failure;
  }

  #newTransport(): LocalTransport {
    return new LocalTransport(this.#member.requests, this.#store, () => this.#ticker.wake());
  }

  #askPlacement({ method, request }: PdCall): Promise<store.PlacementAnswer> {
    return new Promise((resolve) => {
      this.#member.requests.ask(method, request, {
        answered: (response) => {
          const reply = { method, response } as PdReply;
          resolve({ ok: true, reply: this.#options.readOnly ? withoutGarbage(reply) : reply });
        },
        refused: () => resolve({ ok: false, reason: "unavailable" }),
      });
    });
  }

  /** The store logs an error in the step in which it fails or finds corruption. */
  #loggerOf(half: string): Logger {
    const { directory, readOnly, log, warn } = this.#options;
    return {
      log: (level, message, fields) => {
        // In a read-only database the feature level rises only in memory, so the rise is not
        // logged.
        if (readOnly && fields?.["feature_level"] !== undefined) return;
        if (message === INCONSISTENT && half === MEMBER_DIRECTORY && fields?.["subject"] === "PD") {
          const text = `${join(directory, half)} ${OLDER_MEMBER}`;
          log("warn", text, {});
          warn(text);
          return;
        }
        log(level, message, fields);
        if (isRecoveryWarning(message))
          warn(`${join(directory, half, String(fields?.["file"]))}: ${message}`);
        else if (message === DIRECTORY_MOVED && half === STORE_DIRECTORY)
          warn(`${directory}: ${message}`);
        else if (level === "warn" || level === "error") this.#lastWarning = `: ${message}`;
        const problem = level === "error" ? diskProblem(this.#store, directory) : undefined;
        if (problem !== undefined) this.#fail(problem);
      },
      close: () => undefined,
    };
  }

  readonly #isCurrent = (): boolean => {
    const change = changeOf(this.#disks);
    if (change !== undefined) this.#fail(change);
    return change === undefined;
  };

  readonly #fail = (given: string): void => {
    if (this.#failure !== undefined) return;
    const cause = (this.#failure = changeOf(this.#disks) ?? given);
    const { readOnly, failed } = this.#options;
    // At once, so that the call which has found a change does not read on.
    this.#reporting = readOnly
      ? Promise.resolve(failed(cause))
      : syncQuarantine(this.#store).then(() => failed(cause));
    // `close` reports an error of this.
    this.#reporting.then(() => this.stop()).catch(() => undefined);
  };
}
