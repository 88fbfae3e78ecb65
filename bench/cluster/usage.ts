/** The CPU time and the memory of some processes and of all that they start. */
import { readFileSync } from "node:fs";
import { childrenOf, threadSeconds, tickSeconds } from "./cpu.ts";

/** In seconds. */
interface Times {
  /** Exact, but without threads that have ended. */
  readonly threads: number;
  /** `own` and `endedChildren` are less exact, because the kernel counts them in whole ticks. */
  readonly own: number;
  readonly endedChildren: number;
}

export type Reading = ReadonlyMap<number, Times>;

/** The user and the system time may each be short of a tick. */
const TICK_ERROR_SECONDS = 0.02;
const NO_TIMES: Times = { threads: 0, own: 0, endedChildren: 0 };

/** Leaves out a process that ends meanwhile. */
function readTrees<T>(roots: readonly number[], read: (pid: number) => T): Map<number, T> {
  const values = new Map<number, T>();
  const pids = [...roots];
  for (const pid of pids) {
    try {
      values.set(pid, read(pid));
      pids.push(...childrenOf(pid));
    } catch (error) {
      if (!["ENOENT", "ESRCH"].includes((error as NodeJS.ErrnoException).code!)) throw error;
    }
  }
  return values;
}

export const readTimes = (roots: readonly number[]): Reading =>
  readTrees(roots, (pid) => ({ ...tickSeconds(pid), threads: threadSeconds(pid) }));

/** The process `except` counts only with its children. */
export function secondsBetween(before: Reading, after: Reading, except?: number): number {
  let seconds = 0;
  for (const [pid, now] of after) {
    const then = before.get(pid) ?? NO_TIMES;
    seconds += now.endedChildren - then.endedChildren;
    if (pid !== except)
      seconds += Math.max(0, now.threads - then.threads, now.own - then.own - TICK_ERROR_SECONDS);
  }
  // A parent gets the whole time of a child that has ended, also that before the first reading.
  for (const [pid, then] of before) if (!after.has(pid)) seconds -= then.own + then.endedChildren;
  return Math.max(0, seconds);
}

/** The bytes that the processes have caused to be written to a disk. */
export const writtenBytes = (roots: readonly number[]): number =>
  readTrees(roots, (pid) => readFileSync(`/proc/${pid}/io`, "latin1"))
    .values()
    .reduce((sum, text) => sum + Number(/^write_bytes: (\d+)/m.exec(text)![1]), 0);

/** Resident memory without mapped files. PostgreSQL's shared memory counts once. */
export function residentMib(roots: readonly number[]): number {
  const texts = [
    ...readTrees(roots, (pid) => readFileSync(`/proc/${pid}/status`, "latin1")).values(),
  ];
  const kib = (field: RegExp): number[] => texts.map((text) => Number(field.exec(text)?.[1] ?? 0));
  const shared = Math.max(0, ...kib(/RssShmem:\s*(\d+)/));
  return kib(/RssAnon:\s*(\d+)/).reduce((sum, one) => sum + one, shared) / 1024;
}

/** The resident memory of one process with its mapped files, in bytes. */
export const residentMemory = (pid: number): number =>
  1024 * Number(/VmRSS:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "latin1"))?.[1] ?? 0);
