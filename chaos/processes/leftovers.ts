/** Ends the processes of a run and removes its directory. The command and its reaper share this. */
import { readdirSync, readFileSync, readlinkSync, rmSync } from "node:fs";
import { join } from "node:path";

export interface Leftovers {
  /** Process groups that the run has started. */
  readonly groups: readonly number[];
  readonly directory: string | undefined;
}

/** A process may have ended at any moment, and only Linux has `/proc`. */
function attempt<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

export function signalGroup(group: number, signal: NodeJS.Signals): void {
  // Windows has no process groups.
  if (attempt(() => process.kill(-group, signal)) === undefined)
    attempt(() => process.kill(group, signal));
}

/** The descendants of `pid` that lead a process group, which a signal to its own group misses. */
export function groupsBelow(pid: number): readonly number[] {
  return (attempt(() => readdirSync(`/proc/${pid}/task`)) ?? [])
    .flatMap((task) => textOf(`${pid}/task/${task}/children`).match(/\d+/g) ?? [])
    .map(Number)
    .flatMap((child) => {
      const group = /\) \S \d+ (\d+) [^)]*$/.exec(textOf(`${child}/stat`))?.[1];
      return [...(Number(group) === child ? [child] : []), ...groupsBelow(child)];
    });
}

const textOf = (path: string): string => attempt(() => readFileSync(`/proc/${path}`, "utf8")) ?? "";

export const isGroupAlive = (group: number): boolean =>
  attempt(() => process.kill(-group, 0)) !== undefined;

/** The file and the pipes for a command's output have this name in turn, and only for a moment. */
export const outputPath = (directory: string): string => join(directory, "output");

/**
 * Kills the processes that have inherited the program's output in `directory`. This finds a daemon
 * whose parent has ended.
 */
export function killHeirs(directory: string): void {
  const output = `${outputPath(directory)} (deleted)`;
  for (const name of attempt(() => readdirSync("/proc")) ?? []) {
    if (!/^\d+$/.test(name) || Number(name) === process.pid) continue;
    if ([1, 2, 3].some((fd) => attempt(() => readlinkSync(`/proc/${name}/fd/${fd}`)) === output))
      signalGroup(Number(name), "SIGKILL");
  }
}

export function removeLeftovers({ groups, directory }: Leftovers): void {
  for (const group of groups.flatMap((one) => [one, ...groupsBelow(one)]))
    signalGroup(group, "SIGKILL");
  if (directory === undefined) return;
  killHeirs(directory);
  // A killed node may still finish a system call that creates a file.
  for (let attempts = 100; attempts > 0; attempts--) {
    if (attempt(() => rmSync(directory, { recursive: true, force: true }) ?? true)) return;
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
  }
}
