/**
 * Runs a store's state machine on its disk, with its jobs and pending requests. It
 * opens no port: `tikv-server.ts` puts it on the network, and `rutile/embedded` calls it directly.
 */
import { unreachable } from "../../engine/base/assert.ts";
import type { Key } from "../../engine/base/bytes.ts";
import type { Ticket } from "../../engine/base/ids.ts";
import type { Timestamp } from "../../engine/base/timestamp.ts";
import type { Coprocessor } from "../../engine/coprocessor/job.ts";
import type { DirectPairs, DirectRead } from "../../engine/protocol/direct-reads.ts";
import type { GetResponse } from "../../engine/protocol/gen/kvrpcpb.ts";
import type { PdCall, StoreStreamCall, TikvCall } from "../../engine/protocol/services.ts";
import { Admission } from "../../engine/service/admission/admission.ts";
import type { RpcCall } from "../../engine/service/rpc.ts";
import { ScanGuard } from "../../engine/service/scans/guard.ts";
import type { FileName } from "../../engine/storage/disk.ts";
import { allTables } from "../../engine/storage/lsm/version.ts";
import { tableFile } from "../../engine/storage/table/file.ts";
import { TableCache } from "../../engine/storage/table/cache.ts";
import { runStoreJob } from "../../engine/store/disk/jobs.ts";
import * as engine from "../../engine/store/index.ts";
import type { StoreConfig, StoreEffect, StoreInput, StoreState } from "../../engine/store/index.ts";
import { readClocks } from "../../runtime/clock.ts";
import { createDriver, type Driver, type Pacing } from "../../runtime/driver.ts";
import { hideNodeFiles } from "../../runtime/files/git-ignore.ts";
import type { NodeDisk } from "../../runtime/files/node-disk.ts";
import { apiVersionProblem, ttlProblem } from "../../runtime/files/raw-ttl.ts";
import { JobRunner, type JobRunnerOptions } from "../../runtime/jobs/jobs.ts";
import { describeError, type Logger } from "../../runtime/log.ts";
import { Requests } from "../service/requests.ts";
import { Streams } from "../service/streams.ts";
import { timingLogWrite } from "../timing/log-writes.ts";
import type { RequestTimer } from "../timing/request-timer.ts";
import { TIMERS } from "../../runtime/timers.ts";
import { closeLog } from "./close-log.ts";
import { FileWatch } from "./file-watch.ts";
import { type Failed, logEffect } from "./node.ts";
import { recoveryBytes } from "./reserved-space.ts";

/** The least work of a turn beside an application: that of about 256 small writes. */
const SHARED_THREAD_WORK = 16_000;

type EffectOf<Type> = Extract<StoreEffect, { readonly type: Type }>;

/** A store as read from its directory. Nothing is written before its host starts. */
export interface OpenedStore {
  readonly disk: NodeDisk;
  readonly tables: TableCache;
  readonly state: StoreState;
  readonly effects: readonly StoreEffect[];
}

export interface StoreHostOptions
  extends Pacing, Pick<JobRunnerOptions, "worker" | "workerArguments"> {
  readonly logger: Logger;
  readonly failed: Failed;
  /** Never rejects. */
  readonly askPlacement: (call: PdCall) => Promise<engine.PlacementAnswer>;
  readonly send: (effect: EffectOf<"send">) => void;
  readonly coprocessor?: Coprocessor;
  /** Whether the store has little processor time to spare. */
  readonly isBusy?: () => boolean;
  readonly busyMs?: () => number;
  readonly cores?: () => engine.Cores | undefined;
  /** The pieces of tables that are on their way to other stores. */
  readonly inTransit?: () => readonly engine.PieceMessage[];
  readonly runPlugin?: (effect: EffectOf<"run_plugin">) => void;
  /** An embedded database needs none: all its clients finish the commits that they meet. */
  readonly finishCommit?: (lock: EffectOf<"finish_commit">["lock"]) => Promise<void>;
  /** An embedded database has no timer, and so no slow log. */
  readonly timer?: RequestTimer;
  /** Sees each request that has been admitted. */
  readonly requested?: (call: TikvCall) => void;
  readonly cancelled?: (ticket: Ticket) => void;
  /** Sees all stream effects, for streams that are not in `StoreHost.streams`. */
  readonly streamed?: (effect: EffectOf<"stream">) => void;
  /** The member's disk, in an embedded database. No other store can then replace a lost table. */
  readonly sibling?: NodeDisk;
  /** Whether other processes find the embedded database by its path. */
  readonly isShared?: boolean;
}

/** A string says why the directory cannot be used. */
export function openStore(disk: NodeDisk, config: StoreConfig): OpenedStore | string {
  const { apiV2 = false, ttlEnabled } = config.region.raw;
  const { pinned } = disk;
  const problem = pinned && (apiVersionProblem(pinned, apiV2) ?? ttlProblem(pinned, ttlEnabled));
  if (problem !== undefined) return problem;
  const tables = new TableCache(disk, config.cacheBytes, () => disk.lastReadUs);
  const machine = engine.open(tables, config, readClocks());
  if (machine.ok) return { disk, tables, state: machine.state, effects: machine.effects };
  return `${disk.directory}/${machine.file} at byte ${machine.offset}: ${machine.detail}`;
}

/** A store that knows of corruption reports that instead. */
function tableFiles(state: StoreState): readonly FileName[] {
  if (engine.damage(state).length > 0) return [];
  return Array.from(allTables(state.storage.tree.version), ({ table }) => tableFile(table.number));
}

export class StoreHost {
  readonly driver: Driver<StoreState, StoreInput>;
  readonly requests: Requests;
  readonly admission: Admission;
  readonly streams: Streams<StoreStreamCall> = new Streams((input) => this.driver.push(input));
  readonly jobs: JobRunner;
  readonly meter: engine.IoMeter;
  readonly reader: engine.LocalReader = new engine.LocalReader();
  readonly files: FileWatch;
  /** How often the store has reported damaged data. */
  corruptions = 0;
  readonly #tables: TableCache;
  readonly #disk: NodeDisk;
  readonly #options: StoreHostOptions;
  #hasFailed = false;
  /** The log is closed once, however often the host is stopped. */
  #logClosed: Promise<void> | undefined;

  constructor({ disk, tables, state, effects }: OpenedStore, options: StoreHostOptions) {
    this.#tables = tables;
    this.meter = new engine.IoMeter(tables.reads.io);
    this.#disk = disk;
    this.#options = options;
    const { coprocessor, logger, timer, worker, workerArguments } = options;
    const ports = coprocessor && { coprocessor };
    this.driver = createDriver<StoreState, StoreInput, StoreEffect>({
      machine: {
        step: (before, now, inputs) => {
          const next = engine.step(this.reader.beforeStep(before), now, tables, inputs, ports);
          timer?.stepped(next.state, now.monotonicMs, inputs, next.effects);
          return next;
        },
      },
      state,
      effects,
      perform: (effect) => this.#perform(effect),
      tick: { type: "tick" },
      schedule: options.schedule,
      tickMs: state.config.tickMs,
      skipping: {
        skippable: engine.skippableTicks,
        tick: (skipped) => ({
          type: "tick",
          skipped,
          isBusy: options.isBusy?.() === true,
          busyMs: options.busyMs?.(),
          cores: options.cores?.(),
          inTransit: options.inTransit?.(),
        }),
      },
      grouping: { holds: engine.holdsWrites, maxMs: engine.MAX_HOLD_MS },
      admit: () => this.admission.turn(),
      failed: this.#fail,
    });
    this.files = new FileWatch({
      disk,
      storage: () => this.driver.state.storage,
      others: () => (options.sibling === undefined ? [] : tableFiles(this.driver.state)),
      sibling: options.sibling,
      isShared: options.isShared,
      logger,
      lost: (cause) => this.#end(cause),
    });
    this.jobs = new JobRunner({
      disk,
      code: runStoreJob,
      io: tables.reads.io,
      worker,
      workerArguments,
      ended: (outcome) => this.driver.push(outcome),
      failed: this.#fail,
      logger,
    });
    this.admission = new Admission({
      timers: TIMERS,
      config: state.config.admission,
      memoryBytes: state.config.throttle.memoryBytes,
      minWork: options.schedule && SHARED_THREAD_WORK,
      storeId: () => engine.storeId(this.driver.state) ?? 0,
      unfinishedReads: () => this.driver.state.readPool.backlog,
      wake: this.driver.wake,
      releaseWrites: this.driver.releaseGroup,
    });
    this.requests = new Requests({
      admission: this.admission,
      observer: timer,
      request: (ticket, method, request, carrier) => {
        const traits = (carrier as RpcCall | undefined)?.traits;
        // The service table pairs each method with its request.
        const call = (traits ? { method, request, traits } : { method, request }) as TikvCall;
        options.requested?.(call);
        const input = { type: "request", ticket, call } as const;
        if (engine.isGroupedWrite(method)) this.driver.pushGrouped(input);
        else this.driver.push(input);
      },
      cancelled: (ticket) => {
        options.cancelled?.(ticket);
        this.driver.push({ type: "cancelled", ticket });
      },
    });
    this.requests.scans = new ScanGuard({
      state: () => this.driver.state,
      server: this.requests,
      askPlacement: (call, done) => void options.askPlacement(call).then(done),
      timers: TIMERS,
      log: (effect) => logEffect(logger, effect),
    });
  }

  start(): void {
    if (this.#disk.pinned !== undefined) hideNodeFiles(this.#disk.pinned);
    const { reserveBytes } = this.driver.state.config.throttle;
    this.#disk.reserveSpace(reserveBytes, () => recoveryBytes(this.driver.state));
    this.files.start();
    this.driver.start();
  }

  /** See `LocalReader`. */
  get(nowMs: number, key: Key, version: Timestamp): GetResponse | undefined {
    if (this.driver.isStopped) return undefined;
    try {
      return this.reader.get(this.driver.state, nowMs, this.#tables, key, version);
    } catch (error) {
      this.#fail(error);
      return undefined;
    }
  }

  /** As `get`, for several keys. */
  read(nowMs: number, call: DirectRead): DirectPairs | undefined {
    if (this.driver.isStopped) return undefined;
    try {
      return this.reader.read(this.driver.state, nowMs, this.#tables, call);
    } catch (error) {
      this.#fail(error);
      return undefined;
    }
  }

  /** The disk may be closed afterwards. */
  async stop(): Promise<void> {
    this.driver.stop();
    await this.jobs.close();
    const { state } = this.driver;
    if (
      this.files.finish() === undefined &&
      !this.#hasFailed &&
      engine.diskFailure(state) === undefined
    )
      await (this.#logClosed ??= closeLog(this.#disk, state.storage));
  }

  #perform(effect: StoreEffect): void {
    const options = this.#options;
    this.meter.count(effect, this.driver.state);
    switch (effect.type) {
      case "send":
        options.send(effect);
        return;
      case "write":
        this.#disk.perform(
          effect,
          timingLogWrite(effect, options.timer?.durations.append, this.driver.push),
        );
        return;
      case "read":
        this.#disk.performRead(effect, this.driver.push, this.#fail);
        return;
      case "job":
        this.jobs.run(effect.ticket, effect.job);
        return;
      case "reply":
        this.requests.answer(effect.ticket, effect.reply.response);
        return;
      case "refuse":
        this.requests.refuse(effect.ticket, effect.code, effect.message);
        return;
      case "stream":
        this.streams.perform(effect);
        options.streamed?.(effect);
        return;
      case "ask_placement":
        void this.#ask(effect);
        return;
      case "run_plugin":
        options.runPlugin?.(effect);
        return;
      case "finish_commit":
        options.finishCommit?.(effect.lock).catch(this.#fail);
        return;
      case "yield":
        this.driver.defer({ type: "resume" });
        return;
      case "log":
        // Only the errors about damaged data name a place in a file.
        if (effect.level === "error" && effect.fields?.["offset"] !== undefined)
          this.corruptions += 1;
        logEffect(options.logger, effect);
        return;
      case "stop":
        this.#end(effect.reason);
        return;
      default:
        unreachable(effect);
    }
  }

  readonly #fail = (error: unknown): void => {
    this.#hasFailed = true;
    this.#end(describeError(error));
  };

  #end(reason: string): void {
    this.driver.stop();
    this.#options.failed(this.files.finish() ?? reason);
  }

  async #ask({ ticket, call }: EffectOf<"ask_placement">): Promise<void> {
    const answer = await this.#options.askPlacement(call);
    this.driver.push({ type: "placement_answer", ticket, answer });
  }
}
