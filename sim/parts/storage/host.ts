/**
 * Runs the storage machine on a simulated disk. Writes, slices of jobs and whatever else waits are
 * a list of work, which advances in random order and may pause between two operations.
 */
import { LATEST_LEVEL, OLDEST_LEVEL } from "../../../engine/base/features.ts";
import { StoreId, Ticket } from "../../../engine/base/ids.ts";
import { createWire } from "../../../engine/base/wire.ts";
import type { DiskInput, DiskOperation } from "../../../engine/storage/disk.ts";
import { LAST } from "../../../engine/storage/lsm/compaction/tiering.ts";
import type { Codec } from "../../../engine/storage/table/types.ts";
import { DEFAULT_LSM, type LsmConfig } from "../../../engine/storage/lsm/config.ts";
import { runStoreJob } from "../../../engine/store/disk/jobs.ts";
import type { Job } from "../../../engine/storage/lsm/types.ts";
import { open } from "../../../engine/storage/open.ts";
import { type StorageState, withLevel } from "../../../engine/storage/state.ts";
import { step } from "../../../engine/storage/storage.ts";
import { TableCache } from "../../../engine/storage/table/cache.ts";
import type {
  Recovered,
  StorageConfig,
  StorageEffect,
  StorageInput,
} from "../../../engine/storage/types.ts";
import { between, pick } from "../../base/random.ts";
import { compactionProblem } from "../../checkers/bounds/tables.ts";
import type { Crash, SimulatedDisk } from "../../disk/disk.ts";
import { EncryptedDisk } from "../../disk/encrypted-disk.ts";
import { HEALTHY_DISK } from "../../disk/model.ts";
import type { Model } from "./model.ts";

interface Work {
  operations: readonly DiskOperation[];
  readonly done: (result: DiskInput) => void;
}

const WIRE = createWire();
const TRACK = Ticket(1);

export abstract class Host {
  readonly model: Model;
  readonly disk: SimulatedDisk;
  readonly name: string;
  state!: StorageState;
  tables!: TableCache;
  work: Work[] = [];
  /** The jobs that have not begun. */
  readonly jobs: Set<Job> = new Set();
  #events: StorageEffect[] = [];
  #ticket = 0;

  constructor(model: Model, disk: SimulatedDisk, name: string) {
    this.model = model;
    this.disk = disk;
    this.name = name;
  }

  protected abstract onEvent(event: StorageEffect): void;

  /** Opens the directory with new settings. */
  protected open(): Recovered {
    const { disk, model } = this;
    const keys = disk instanceof EncryptedDisk ? disk.unlock() : "ok";
    model.check("encryption", keys === "ok", () => `${this.name}: ${JSON.stringify(keys)}`);
    const opened = open(disk, drawConfig(model), WIRE);
    if (!opened.ok) return model.fail("recovery", `${this.name}: ${opened.file}: ${opened.detail}`);
    const [damage] = opened.recovered.damage;
    model.check("tables", !damage, () => `${this.name}: ${damage?.file}: ${damage?.detail}`);
    this.tables = new TableCache(disk, model.oneIn(6) ? model.oneOf(0, 4000) : model.cacheBytes);
    this.state = withLevel(opened.state, between(model.random, OLDEST_LEVEL, LATEST_LEVEL));
    model.level = Math.max(model.level, this.state.log.level);
    this.#take(opened.effects);
    if (opened.recovered.identity !== undefined) return opened.recovered;
    const identity = { cluster: 1n, store: StoreId(1) };
    this.input({
      type: "identify",
      identity,
      salt: model.random.int32() >>> 0,
      ticket: this.ticket(),
    });
    return opened.recovered;
  }

  protected crash(kind: Crash): void {
    for (const [i, { operations }] of this.work.splice(0).entries()) {
      this.disk.submitSlice(Ticket(i + 1), operations);
      this.disk.start(this.model.random, Ticket(i + 1));
    }
    this.#events = [];
    this.jobs.clear();
    this.disk.crash(kind, this.model.random);
    this.disk.become(HEALTHY_DISK);
  }

  ticket(): Ticket {
    return Ticket(++this.#ticket);
  }

  input(input: StorageInput): void {
    const { state, effects } = step(this.state, input);
    this.state = state;
    this.#take(effects);
  }

  later(done: Work["done"], operations: readonly DiskOperation[] = []): void {
    this.work.push({ operations, done });
  }

  /** Advances up to `count` pieces of work. */
  advance(count: number): void {
    const { disk } = this;
    const { random } = this.model;
    for (let i = 0; i < count; i++) {
      this.input({ type: "turn_ended" });
      if (this.work.length === 0) return;
      const work = pick(random, this.work);
      const { length } = work.operations;
      // A crash does most harm just before a sync.
      const sync = work.operations.findIndex(({ type }, at) => at > 0 && type.startsWith("sync"));
      const end = pick(random, [length, between(random, 1, length), sync > 0 ? sync : length]);
      disk.submitSlice(TRACK, work.operations.slice(0, end));
      disk.start(random, TRACK);
      const result = disk.finish(random, TRACK);
      work.operations = work.operations.slice(end);
      if (result.type === "written" && end < length) continue;
      this.work.splice(this.work.indexOf(work), 1);
      work.done(result);
      while (this.#events.length > 0) this.onEvent(this.#events.shift()!);
    }
  }

  #take(effects: readonly StorageEffect[]): void {
    for (const effect of effects) {
      if (effect.type === "write")
        this.later((result) => this.input({ ...result, ticket: effect.ticket }), effect.operations);
      else if (effect.type === "job") this.#run(effect.ticket, effect.job);
      else if (effect.type === "removed") this.tables.forget(effect.number);
      else this.#events.push(effect);
    }
  }

  #run(ticket: Ticket, job: Job): void {
    const problem = compactionProblem(this.state);
    this.model.check("tables", problem === undefined, () => `${this.name} ${problem}`);
    const slices = runStoreJob(job, this.disk);
    const next = (result: DiskInput): void => {
      this.jobs.delete(job);
      if (result.type === "write_failed") {
        const failure = { ...result, offset: 0, detail: "", damage: undefined };
        return this.input({ type: "job_failed", ticket, failure });
      }
      const { done, value } = slices.next();
      if (done !== true) this.later(next, value);
      else if (value.ok) this.input({ type: "job_done", ticket, result: value.result });
      else this.model.fail("tables", `${this.name}: ${job.type}: ${value.failure.detail}`);
    };
    this.jobs.add(job);
    this.later(next);
  }
}

/** So small that a few hundred writes fill several levels. */
function drawConfig({ random, world }: Model): StorageConfig {
  const segmentBytes = pick(random, [600, 3000, 20_000]);
  const preallocateBytes = pick(random, [0, 512, 4096]);
  const sliceBytes = pick(random, [200, 1000, 1 << 16]);
  const blockBytes = pick(random, [60, 250, 4096]);
  const codecsFrom = (first: number): readonly Codec[] =>
    DEFAULT_LSM.codecs.map((_, level) =>
      level < Math.min(first, LAST) ? "none" : world.knobs.zstd ? "zstd" : "lz4",
    );
  const lsm: LsmConfig = {
    ...DEFAULT_LSM,
    table: {
      blockBytes,
      zstdBlockBytes: 4 * blockBytes,
      restartInterval: pick(random, [1, 3, 16]),
      filterBits: pick(random, [0, 2, 10]),
      partitionBlocks: pick(random, [2, 128]),
    },
    tableBytes: pick(random, [400, 1200, 8000]),
    levelZeroTables: between(random, 2, 6),
    levelBytes: pick(random, [500, 2000, 20_000]),
    levelGrowth: between(random, 2, 3),
    compactions: between(random, 1, 3),
    codecs: codecsFrom(between(random, 1, 7)),
    manifestBytes: pick(random, [500, 5000]),
  };
  return { segmentBytes, preallocateBytes, sliceBytes, lsm };
}
