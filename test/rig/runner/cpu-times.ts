/**
 * The CPU seconds of each test file, as `main.js --record` last measured them. They decide only the
 * order in which shards take the files.
 */
import { appendFileSync, existsSync, readFileSync, writeFileSync } from "node:fs";

/** By the file's path below `test/`, without `.test.js`. */
export type CpuTimes = Readonly<Record<string, number>>;

const TABLE = new URL("../../../../test/rig/runner/cpu-times.json", import.meta.url);
/** The unit of `/proc/PID/stat`. */
const TICKS_PER_SECOND = 100;

export const readCpuTimes = (): CpuTimes => JSON.parse(readFileSync(TABLE, "utf8")) as CpuTimes;

/** Adds `measured` to the table, and drops the files that are not among `names`. */
export function writeCpuTimes(measured: CpuTimes, names: readonly string[]): void {
  const times = { ...readCpuTimes(), ...measured };
  const rows = names.filter((name) => name in times).map((name) => [name, times[name]]);
  writeFileSync(TABLE, `${JSON.stringify(Object.fromEntries(rows), undefined, 2)}\n`);
}

/** Returns the CPU time of this process and, on Linux, of its children that have ended. */
export function cpuSeconds(): number {
  const { user, system } = process.cpuUsage();
  const own = (user + system) / 1e6;
  if (!existsSync("/proc/self/stat")) return own;
  const fields = readFileSync("/proc/self/stat", "utf8").split(") ").at(-1)!.split(" ");
  return own + (Number(fields[13]) + Number(fields[14])) / TICKS_PER_SECOND;
}

/** Several processes may append to one log. */
export function logCpuTime(log: string, name: string, seconds: number): void {
  appendFileSync(log, `${JSON.stringify([name, seconds])}\n`);
}

export function readCpuLog(log: string): CpuTimes {
  const lines = readFileSync(log, "utf8").split("\n").filter(Boolean);
  return Object.fromEntries(lines.map((line) => JSON.parse(line) as [string, number]));
}

/** So that no shard ends long after the others. A file without a figure may be the longest. */
export function longestFirst(names: readonly string[], times: CpuTimes): string[] {
  const costOf = (name: string): number => times[name] ?? Number.MAX_VALUE;
  return names.toSorted((a, b) => costOf(a) - costOf(b)).reverse();
}
