/** Several processes on one database. */
import { type ChildProcess, fork } from "node:child_process";
import { once } from "node:events";
import type { Order } from "./process.ts";

export const PROCESSES = 4;

export interface Processes {
  /** Operations per second, of all together. */
  rate(order: Order): Promise<number>;
  /** Kills the oldest, and returns the milliseconds until each of the others has committed. */
  killOwner(): Promise<number>;
  stop(): Promise<void>;
}

export async function startProcesses(engine: string, directory: string): Promise<Processes> {
  const children: ChildProcess[] = [];
  while (children.length < PROCESSES) {
    const child = fork(new URL("process.js", import.meta.url), [engine, directory]);
    child.on("exit", () => {
      if (!child.killed) throw new Error(`a process of ${engine} has failed`);
    });
    children.push(child);
    await once(child, "message");
  }
  const rate = async (order: Order): Promise<number> => {
    for (const child of children) child.send(order);
    const rates = await Promise.all(children.map((child) => once(child, "message")));
    return rates.reduce((sum, [one]) => sum + Number(one), 0);
  };
  return {
    rate,
    async killOwner() {
      const begun = performance.now();
      await kill(children.shift()!);
      await rate({ workload: "put", rows: 1000, callers: 1, ms: 20 });
      return performance.now() - begun;
    },
    stop: async () => void (await Promise.all(children.map(kill))),
  };
}

async function kill(child: ChildProcess): Promise<void> {
  child.kill("SIGKILL");
  await once(child, "exit");
}
