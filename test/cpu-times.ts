/**
 * The CPU seconds of each test file, as `main.js --record` last measured them. They decide which
 * files are too slow for `npm test`, and how files are dealt to shards.
 */
import { existsSync, readFileSync, writeFileSync } from "node:fs";

/** By the file's path below `test/`, without `.test.js`. */
export type CpuTimes = Readonly<Record<string, number>>;

const TABLE = new URL("../../test/cpu-times.json", import.meta.url);
/** What a file is taken to cost until it is recorded. */
const UNRECORDED_SECONDS = 1;
/** The unit of `/proc/PID/stat`. */
const TICKS_PER_SECOND = 100;

export const readCpuTimes = (): CpuTimes => JSON.parse(readFileSync(TABLE, "utf8")) as CpuTimes;

export const secondsOf = (times: CpuTimes, name: string): number =>
  times[name] ?? UNRECORDED_SECONDS;

/** Adds `measured` to the table, and drops the files that are not among `names`. */
export function writeCpuTimes(measured: CpuTimes, names: readonly string[]): void {
  const times = { ...readCpuTimes(), ...measured };
  const rows = names.filter((name) => name in times).map((name) => [name, times[name]]);
  writeFileSync(TABLE, `${JSON.stringify(Object.fromEntries(rows), undefined, 2)}\n`);
}

/** Of this process and, on Linux, of its children that have ended. */
export function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  const own = (user + system) / 1e6;
  if (!existsSync("/proc/self/stat")) return own;
  const fields = readFileSync("/proc/self/stat", "utf8").split(") ").at(-1)!.split(" ");
  return own + (Number(fields[13]) + Number(fields[14])) / TICKS_PER_SECOND;
}

/**
 * Deals the files to `count` shards of about equal cost: the dearest first, to the cheapest shard.
 */
export function deal(names: readonly string[], times: CpuTimes, count: number): string[][] {
  const shards = Array.from({ length: count }, () => ({ names: [] as string[], seconds: 0 }));
  for (const name of names.toSorted((a, b) => secondsOf(times, b) - secondsOf(times, a))) {
    const cheapest = shards.reduce((a, b) => (b.seconds < a.seconds ? b : a));
    cheapest.names.push(name);
    // A file that was recorded as free still counts, so that no shard stays empty.
    cheapest.seconds += Math.max(secondsOf(times, name), 0.01);
  }
  return shards.map((shard) => shard.names.sort((a, b) => (a < b ? -1 : 1)));
}
