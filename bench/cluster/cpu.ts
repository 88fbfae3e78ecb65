/** Processor time of other processes, as Linux tells. */
import { readdirSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

/** `/proc/PID/stat` counts in USER_HZ, which is 100 on every architecture that Node runs on. */
const TICKS_PER_SECOND = 100;

/** Where the fields lie that `proc(5)` numbers from 1; the first two are cut off. */
const [UTIME, STIME, CUTIME, CSTIME] = [14 - 3, 15 - 3, 16 - 3, 17 - 3] as const;

/**
 * Seconds of user and system time that the process has had, all threads, and the children that it
 * has waited for. Throws where there is no such process.
 */
export function cpuSeconds(pid: number): number {
  const { own, endedChildren } = tickSeconds(pid);
  return own + endedChildren;
}

/** The two parts of `cpuSeconds`. */
export function tickSeconds(pid: number): { own: number; endedChildren: number } {
  const stat = readFileSync(`/proc/${pid}/stat`, "latin1");
  // The second field is a name in brackets, which may hold anything.
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  const secondsOf = (user: number, system: number): number =>
    (Number(fields[user]) + Number(fields[system])) / TICKS_PER_SECOND;
  return { own: secondsOf(UTIME, STIME), endedChildren: secondsOf(CUTIME, CSTIME) };
}

/** Exact enough for an idle process, unlike `cpuSeconds`, but without threads that have ended. */
export function threadSeconds(pid: number): number {
  const nanosecondsOf = (thread: string): number =>
    Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, "latin1"), 10);
  return readdirSync(`/proc/${pid}/task`).reduce((sum, one) => sum + nanosecondsOf(one), 0) / 1e9;
}

const QUIET_SHARE = 0.1;
const QUIET_SECONDS = 3;

/**
 * Waits until each process has taken less than a tenth of a processor for three seconds, but not
 * longer than `mostSeconds`. False where that was not enough.
 */
export async function quiet(pids: readonly number[], mostSeconds: number): Promise<boolean> {
  for (let waited = 0; waited < mostSeconds; waited += QUIET_SECONDS) {
    const before = pids.map(cpuSeconds);
    await sleep(QUIET_SECONDS * 1000);
    if (pids.every((pid, i) => cpuSeconds(pid) - before[i]! < QUIET_SHARE * QUIET_SECONDS))
      return true;
  }
  return false;
}

/** The processes that `pid` has started and that have not ended. */
export function childrenOf(pid: number): readonly number[] {
  const text = readFileSync(`/proc/${pid}/task/${pid}/children`, "latin1").trim();
  return text === "" ? [] : text.split(" ").map(Number);
}

/**
 * As `cpuSeconds`, with all children: of those that have ended the parent keeps the account, so the
 * sum never loses any.
 */
export function familyCpuSeconds(pid: number): number {
  let seconds = cpuSeconds(pid);
  for (const child of childrenOf(pid)) {
    try {
      seconds += cpuSeconds(child);
    } catch {
      // The child has ended meanwhile. Its time counts for its parent from the next reading on.
    }
  }
  return seconds;
}
