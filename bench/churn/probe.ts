/**
 * Preloaded into each node, of any build. Measures the longest step and event loop pause and the
 * peak memory, and on exit writes them to `$RUTILE_PROBE/<pid>.json`.
 *
 * Steps and flush slices run in `setImmediate` callbacks. Their CPU time is the main thread's, from
 * Linux's scheduler statistics, whose resolution is a kernel tick. Elsewhere it is wall time.
 */
import { existsSync, openSync, readFileSync, readSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { monitorEventLoopDelay } from "node:perf_hooks";
import { isMainThread } from "node:worker_threads";

export interface ProbeReport {
  readonly stepMs: number;
  readonly pauseMs: number;
  readonly peakBytes: number;
}

const STATUS = "/proc/self/status";
const SCHEDSTAT = "/proc/thread-self/schedstat";

function threadClock(): () => number {
  if (!existsSync(SCHEDSTAT)) return () => performance.now();
  const fd = openSync(SCHEDSTAT, "r");
  const text = Buffer.alloc(64);
  return () => Number.parseInt(text.toString("latin1", 0, readSync(fd, text, 0, 64, 0)), 10) / 1e6;
}

/** On Linux, `maxRSS` includes the size that the parent process had when it forked. */
function peakResidentBytes(): number {
  const status = existsSync(STATUS) ? readFileSync(STATUS, "latin1") : "";
  return 1024 * Number(/^VmHWM:\s*(\d+)/m.exec(status)?.[1] ?? process.resourceUsage().maxRSS);
}

function install(directory: string): void {
  const cpuMs = threadClock();
  const delays = monitorEventLoopDelay({ resolution: 5 });
  const original = setImmediate;
  let stepMs = 0;
  const measured = (callback: (...args: unknown[]) => void, ...args: unknown[]): NodeJS.Immediate =>
    original(() => {
      // From the first step on: recovery at startup is no pause of a serving node.
      if (stepMs === 0) delays.enable();
      const before = cpuMs();
      callback(...args);
      stepMs = Math.max(stepMs, cpuMs() - before);
    });
  Object.assign(globalThis, { setImmediate: measured });
  const save = (): void => {
    const peakBytes = peakResidentBytes();
    const report: ProbeReport = { stepMs, pauseMs: delays.max / 1e6, peakBytes };
    writeFileSync(join(directory, `${process.pid}.json`), JSON.stringify(report));
  };
  process.on("exit", save);
}

const directory = process.env["RUTILE_PROBE"];
if (isMainThread && directory !== undefined) install(directory);
