/**
 * Node's own timers. The build puts them in place of the globals of the same names in the modules
 * that only nodes run, so a database runs on while a test has installed fake timers. `Date` is
 * not replaced: timestamps follow the application's wall clock, even a fake one.
 */
import * as hooks from "node:perf_hooks";
import * as timers from "node:timers";

export { inMicrotask as queueMicrotask } from "../runtime/microtask.ts";
export const nextTick: (task: () => void) => void = process.nextTick.bind(process);
/** Fake timers also replace the methods of Node's own object, but not those of its prototype. */
const inherited = Object.getPrototypeOf(hooks.performance) as { readonly now?: () => number };
export const performance: Pick<typeof hooks.performance, "now" | "nodeTiming"> = {
  now: inherited.now?.bind(hooks.performance) ?? hooks.performance.now.bind(hooks.performance),
  nodeTiming: hooks.performance.nodeTiming,
};
export const setImmediate: typeof timers.setImmediate = timers.setImmediate;
export const setInterval: typeof timers.setInterval = timers.setInterval;
export const setTimeout: typeof timers.setTimeout = timers.setTimeout;
export const clearImmediate: typeof timers.clearImmediate = timers.clearImmediate;
export const clearInterval: typeof timers.clearInterval = timers.clearInterval;
export const clearTimeout: typeof timers.clearTimeout = timers.clearTimeout;
