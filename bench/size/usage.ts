/** What the servers have used of processors, disk and memory, across kills and restarts. */
import { join } from "node:path";
import { type IoCounts, sumOfIo } from "../../engine/storage/io-counts.ts";
import { scrapeIo } from "../io-counts.ts";
import { childrenOf, cpuSeconds } from "../cluster/cpu.ts";
import type { Cluster, Node } from "../cluster/rutile.ts";
import {
  deviceBytesWritten,
  peakMemory,
  residentMemory,
  spaceBelow,
} from "../storage/resources.ts";

export interface Usage {
  /** The CPU time that all servers have used since they started. */
  readonly cpuSeconds: number;
  /** To the device, by any process. */
  readonly writtenBytes: number;
  /** For each store; 0 while it does not run. */
  readonly memory: readonly number[];
  readonly disk: readonly number[];
}

const sum = (values: Iterable<number>): number => [...values].reduce((a, b) => a + b, 0);

/** A node that needs a larger heap runs in a child process. */
export function pidsOf(node: Node): number[] {
  const pid = node.pid();
  return pid === undefined || !node.running ? [] : [pid, ...childrenOf(pid)];
}

export class Meter {
  /** The most that one store has held. */
  peakMemory = 0;
  /** The most that all stores have occupied together at a reading. */
  peakDisk = 0;
  readonly #cluster: Cluster;
  readonly #directory: string;
  /** By process, as last read. */
  readonly #cpu = new Map<number, number>();
  readonly #io = new Map<number, IoCounts>();

  constructor(cluster: Cluster, directory: string) {
    this.#cluster = cluster;
    this.#directory = directory;
  }

  /**
   * Sums the I/O of all stores since they started. Like `read`, call it also before a store ends.
   */
  async readIo(): Promise<IoCounts> {
    for (const store of this.#cluster.stores) {
      const [pid] = pidsOf(store);
      if (pid !== undefined) this.#io.set(pid, await scrapeIo(store.statusUrl));
    }
    return sumOfIo(this.#io.values());
  }

  /** Counts the CPU time of processes that are about to end. */
  readEnding(pids: readonly number[]): void {
    for (const pid of pids) {
      try {
        this.#cpu.set(pid, cpuSeconds(pid));
      } catch {
        // The process has ended, so its last reading stays.
      }
    }
  }

  /** Call it also before a store ends, or the work since the last reading is not counted. */
  read(): Usage {
    const { pds, stores } = this.#cluster;
    for (const pid of [...pds, ...stores].flatMap(pidsOf)) this.#cpu.set(pid, cpuSeconds(pid));
    const peaks = stores.map((store) => sum(pidsOf(store).map((pid) => peakMemory(pid))));
    const disk = stores.map(({ name }) => spaceBelow(join(this.#directory, name)));
    this.peakMemory = Math.max(this.peakMemory, ...peaks);
    this.peakDisk = Math.max(this.peakDisk, sum(disk));
    return {
      cpuSeconds: sum(this.#cpu.values()),
      writtenBytes: deviceBytesWritten(this.#directory),
      memory: stores.map((store) => sum(pidsOf(store).map(residentMemory))),
      disk,
    };
  }
}
