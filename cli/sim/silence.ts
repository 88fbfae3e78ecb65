/**
 * Says on standard error what a command is doing while it writes nothing. A simulation may never
 * return to the event loop, so the timer runs on a thread of its own.
 */
import { Worker } from "node:worker_threads";
import { canRedraw, ERASE_LINE } from "../../runtime/progress-line.ts";

const MAX_SILENCE_MS = 10_000;

/** Waits for a change of the count of writes. It is text, so that the bundle needs no entry. */
const THREAD = `
  const { writes, prefix, silenceMs } = require("node:worker_threads").workerData;
  for (;;) {
    if (Atomics.wait(writes, 0, Atomics.load(writes, 0), silenceMs) !== "timed-out") continue;
    try {
      require("node:fs").writeSync(2, prefix + Math.round(process.uptime()) + " s so far\\n");
    } catch {}
  }`;

const writes = new Int32Array(new SharedArrayBuffer(4));

export function noteWrite(): void {
  Atomics.add(writes, 0, 1);
  Atomics.notify(writes, 0);
}

/** Returns a function that stops the lines. */
export function showActivity(activity: string, silenceMs: number = MAX_SILENCE_MS): () => void {
  const prefix = `${canRedraw(process.stderr) ? ERASE_LINE : ""}sim: ${activity}, `;
  const workerData = { writes, prefix, silenceMs };
  const thread = new Worker(THREAD, { eval: true, execArgv: [], workerData });
  thread.unref();
  return () => void thread.terminate();
}
