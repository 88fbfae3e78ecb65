/** Gives the servers one core and the clients the others, so that a client can overload them. */
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { devNull } from "node:os";
import { startProcess } from "../cluster/processes.ts";

export function allowedCores(): readonly number[] {
  const list = /^Cpus_allowed_list:\s*(\S+)/m.exec(readFileSync("/proc/self/status", "latin1"))!;
  return list[1]!.split(",").flatMap((range) => {
    const [first = 0, last = first] = range.split("-").map(Number);
    return Array.from({ length: last - first + 1 }, (_, i) => first + i);
  });
}

export const serverCore = (): string => String(allowedCores().at(-1));
export const clientCores = (): string => allowedCores().slice(0, -1).join(",");

export function pin(cores: string, pids: readonly number[]): void {
  for (const pid of pids) execFileSync("taskset", ["-acp", cores, String(pid)]);
}

/** Runs `count` busy loops on the servers' core until `work` has ended. */
export async function slowServers(count: number, work: Promise<unknown>): Promise<void> {
  const args = ["-c", serverCore(), "sh", "-c", `while kill -0 ${process.pid}; do :; done`];
  const loops = Array.from({ length: count }, () =>
    startProcess({ name: "busy loop", file: "taskset", args, log: devNull }),
  );
  await Promise.allSettled([work]);
  await Promise.all(loops.map((loop) => loop.kill()));
}
