/** The engine's timer port on the event loop. */
import type { Timers } from "../engine/service/ports.ts";

export const TIMERS: Timers<NodeJS.Timeout> = {
  nowMs: () => performance.now(),
  set: (ms, run) => setTimeout(run, ms),
  clear: (timer) => clearTimeout(timer),
};

/** Timers that do not keep the process alive. */
export const BACKGROUND_TIMERS: Timers<NodeJS.Timeout> = {
  ...TIMERS,
  set: (ms, run) => setTimeout(run, ms).unref(),
};
