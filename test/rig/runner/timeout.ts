/**
 * Ends the process when a test file takes too long. The timer runs on a thread of its own, so that
 * it also ends a test that never returns to the event loop. That thread can also name the file that
 * is running.
 */
import { once } from "node:events";
import { writeSync } from "node:fs";
import { parentPort, Worker, workerData } from "node:worker_threads";
import { MAX_SILENCE_MS } from "./progress.ts";

/** For the exit handlers, which end the servers that tests have started. */
const EXIT_MS = 5000;

/** Replaces the previous timeout. */
export type SetTimeout = (name: string, seconds: number) => void;

export async function startTimeouts(showsProgress: boolean): Promise<SetTimeout> {
  const worker = new Worker(new URL(import.meta.url), { execArgv: [], workerData: showsProgress });
  await once(worker, "message");
  worker.on("message", () => process.exit(1)).unref();
  return (name, seconds) => worker.postMessage([name, seconds]);
}

function showProgress(): void {
  try {
    writeSync(2, `\n${running} is running, ${Math.round(process.uptime())} s\n`);
  } catch {
    // Standard error is full or closed.
  }
}

let timer: NodeJS.Timeout | undefined;
let running = "the first file";
if (workerData === true) setInterval(showProgress, MAX_SILENCE_MS);
parentPort?.on("message", ([name, seconds]: Parameters<SetTimeout>) => {
  clearTimeout(timer);
  running = name;
  timer = setTimeout(() => {
    writeSync(2, `\nFAIL: ${name} did not end within ${seconds} s (TEST_TIMEOUT)\n`);
    parentPort!.postMessage("timeout");
    setTimeout(() => process.kill(process.pid, "SIGKILL"), Math.min(EXIT_MS, seconds * 1000));
  }, seconds * 1000);
});
parentPort?.postMessage("ready");
