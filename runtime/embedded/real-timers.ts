/**
 * Node's own timers. The build puts them in place of the globals of the same names in the bundle of
 * `nodes.ts`, so a database runs on while a test has installed fake timers. `Date` is not replaced:
 * timestamps follow the application's wall clock, even a fake one.
 */
import * as hooks from "node:perf_hooks";
import * as timers from "node:timers";

export { inMicrotask as queueMicrotask } from "../microtask.ts";
export const nextTick: (task: () => void) => void = process.nextTick.bind(process);
export const performance: typeof hooks.performance = hooks.performance;
export const setImmediate: typeof timers.setImmediate = timers.setImmediate;
export const setInterval: typeof timers.setInterval = timers.setInterval;
export const setTimeout: typeof timers.setTimeout = timers.setTimeout;
export const clearImmediate: typeof timers.clearImmediate = timers.clearImmediate;
export const clearInterval: typeof timers.clearInterval = timers.clearInterval;
export const clearTimeout: typeof timers.clearTimeout = timers.clearTimeout;
