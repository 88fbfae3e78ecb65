/** Measures how many of the cores that this process may use are idle. Only Linux tells. */
import type { Cores } from "../../engine/store/index.ts";
import {
  cgroupCpuQuota,
  coreQuota,
  type CpuQuota,
  type ReadText,
  readText,
} from "../../runtime/cgroup.ts";
import { readSchedstat } from "./processor-load.ts";

/** Long enough to even out compactions, and shorter than the interval of store heartbeats. */
const WINDOW_MS = 5000;
/** `/proc/stat` counts in USER_HZ, which is 100 on every architecture that Node runs on. */
const TICK_MS = 10;
/** A store needs about a core, and its jobs a part of another. */
const UNUSED_CORES = 0.75;
const SCARCE_CORES = 0.5;
const SCARCE_SHARE = 0.25;
/**
 * Other work may fill the machine and still yield to the store. So cores are scarce only if the
 * store's thread also waits for one, for this fraction of the time that it runs.
 */
const SCARCE_WAIT = 0.25;

/** Totals in milliseconds. */
export interface CoreTimes {
  readonly now: number;
  /** Of the cores on which this process may run. */
  readonly idle: number;
  /** The work of this process, and of those that share its quota. */
  readonly own: number;
  /** Of the store's thread. */
  readonly running: number;
  readonly queued: number;
}

function readCoreTimes(quota: CpuQuota | undefined): CoreTimes {
  const { user, system } = process.cpuUsage();
  const [running = 0, queued = 0] = readSchedstat();
  return {
    now: performance.now(),
    idle: readIdleMs(),
    own: quota?.usedMs() || (user + system) / 1000,
    running,
    queued,
  };
}

/** A core that waits for a disk is idle too. */
export function readIdleMs(read: ReadText = readText): number {
  const list = /^Cpus_allowed_list:\s*(\S+)/m.exec(read("/proc/self/status") ?? "")?.[1];
  if (list === undefined) return NaN;
  const allowed = list.split(",").map((range) => range.split("-").map(Number));
  let ticks = 0;
  for (const [line, core] of (read("/proc/stat") ?? "").matchAll(/^cpu(\d+) .*/gm)) {
    const [, , , , idle, waiting] = line.split(/\s+/, 6);
    if (allowed.some(([first = 0, last = first]) => Number(core) >= first && Number(core) <= last))
      ticks += Number(idle) + Number(waiting);
  }
  return ticks * TICK_MS;
}

export class IdleCores {
  readonly #mayAddStores: boolean;
  readonly #usable: number;
  readonly #read: () => CoreTimes;
  #times: CoreTimes;
  #state: Cores | undefined;

  constructor(
    mayAddStores: boolean,
    usable: number = coreQuota(),
    read: () => CoreTimes = readCoreTimes.bind(undefined, cgroupCpuQuota()),
  ) {
    this.#mayAddStores = mayAddStores;
    this.#usable = usable;
    this.#read = read;
    this.#times = read();
  }

  /** The answer describes the last complete window. */
  state(nowMs: number = performance.now()): Cores | undefined {
    const before = this.#times;
    if (nowMs - before.now < WINDOW_MS) return this.#state;
    this.#times = this.#read();
    const cores = (field: keyof CoreTimes): number =>
      (this.#times[field] - before[field]) / (this.#times.now - before.now);
    // A container may not use all of its machine's idle cores.
    const idle = Math.min(cores("idle"), this.#usable - cores("own"));
    const waits = cores("queued") > SCARCE_WAIT * cores("running");
    if (waits && idle < Math.min(SCARCE_CORES, SCARCE_SHARE * this.#usable)) this.#state = "scarce";
    else this.#state = idle >= UNUSED_CORES && this.#mayAddStores ? "unused" : undefined;
    return this.#state;
  }
}
