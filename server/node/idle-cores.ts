/** Measures how many of the cores that this process may use are idle. Only Linux tells. */
import { readFileSync } from "node:fs";
import type { Cores } from "../../engine/store/index.ts";
import { usableCores } from "../../runtime/cgroup.ts";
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

/** Totals in milliseconds: of the whole machine's idle cores, and of this process's work. */
export interface CoreTimes {
  readonly now: number;
  readonly idle: number;
  readonly own: number;
  /** Of the store's thread. */
  readonly running: number;
  readonly queued: number;
}

function readCoreTimes(): CoreTimes {
  const { user, system } = process.cpuUsage();
  const [running = 0, queued = 0] = readSchedstat();
  return {
    now: performance.now(),
    idle: readIdleMs(),
    own: (user + system) / 1000,
    running,
    queued,
  };
}

/** A core that waits for a disk is idle too. */
function readIdleMs(): number {
  try {
    const [, , , , idle, waiting] = readFileSync("/proc/stat", "latin1").split(/\s+/, 6);
    return (Number(idle) + Number(waiting)) * TICK_MS;
  } catch {
    return NaN;
  }
}

export class IdleCores {
  readonly #mayAddStores: boolean;
  readonly #usable: number;
  readonly #read: () => CoreTimes;
  #times: CoreTimes;
  #state: Cores | undefined;

  constructor(
    mayAddStores: boolean,
    usable: number = usableCores(),
    read: () => CoreTimes = readCoreTimes,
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
