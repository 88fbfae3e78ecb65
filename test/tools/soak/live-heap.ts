/** Measures the memory that survives a full garbage collection, here and in other processes. */
import { readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { getHeapSpaceStatistics, getHeapStatistics } from "node:v8";
import { garbageCollector } from "../../../runtime/jobs/buffer-gc.ts";

export const REQUEST_FILE = "request";

/** Makes a process keep so many more bytes before it measures. */
export interface Leak {
  readonly pid: number;
  readonly bytes: number;
}

export interface Request {
  readonly round: number;
  readonly leak: Leak;
}

export interface Answer {
  readonly round: number;
  readonly bytes: number;
}

const collect = garbageCollector();

/**
 * The objects and buffers that the calling thread can reach. Compiled code is left out, because V8
 * goes on optimising rarely used functions for hours.
 */
export async function liveBytes(): Promise<number> {
  collect();
  // Finalizers run in between, and the second collection waits until dead buffers are freed.
  await setImmediate();
  collect();
  return getHeapSpaceStatistics()
    .filter((space) => !/code|trusted/.test(space.space_name))
    .reduce((sum, space) => sum + space.space_used_size, getHeapStatistics().external_memory);
}

/** Asks the processes that were started with `env` for their live heaps, through a directory. */
export class HeapProbes {
  readonly env: Readonly<Record<string, string>>;
  readonly #directory: string;
  #round = 0;

  constructor(directory: string) {
    this.#directory = directory;
    const probe = new URL("heap-probe.js", import.meta.url);
    this.env = {
      NODE_OPTIONS: `${process.env["NODE_OPTIONS"] ?? ""} --import=${probe.href}`,
      SOAK_PROBES: directory,
    };
  }

  request(leak: Leak): void {
    const file = join(this.#directory, REQUEST_FILE);
    this.#round += 1;
    writeFileSync(`${file}.new`, JSON.stringify({ round: this.#round, leak } satisfies Request));
    renameSync(`${file}.new`, file);
  }

  /** The sum over the threads of a process, once all have answered the last request. */
  bytesOf(pid: number): number | undefined {
    const answers = readdirSync(this.#directory)
      .filter((name) => name.startsWith(`${pid}-`))
      .map((name) => JSON.parse(readFileSync(join(this.#directory, name), "utf8")) as Answer);
    if (answers.length === 0 || answers.some(({ round }) => round < this.#round)) return undefined;
    return answers.reduce((sum, { bytes }) => sum + bytes, 0);
  }
}
