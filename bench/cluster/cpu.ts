/** Processor time of other processes, as Linux tells. */
import { readdirSync, readFileSync } from "node:fs";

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
  const nanosecondsOf = (thread: string): number => {
    try {
      return Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, "latin1"), 10);
    } catch {
      // The thread has ended meanwhile.
      return 0;
    }
  };
  return readdirSync(`/proc/${pid}/task`).reduce((sum, one) => sum + nanosecondsOf(one), 0) / 1e9;
}

/** The processes that `pid` has started and that have not ended. */
export function childrenOf(pid: number): readonly number[] {
  const text = readFileSync(`/proc/${pid}/task/${pid}/children`, "latin1").trim();
  return text === "" ? [] : text.split(" ").map(Number);
}
