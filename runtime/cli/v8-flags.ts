/** V8 settings for a process that runs only a node. Flags given to Node take precedence. */
import { getHeapSpaceStatistics, setFlagsFromString } from "node:v8";
import { heapGrowthPercent, isFlagGiven } from "../config/memory.ts";

const CHECK_MS = 1000;
const START_UP_MS = 5000;

/**
 * The request path has about a thousand hot functions. With V8's default budget for inlining, their
 * compilation takes a third of the CPU in the first seconds of a load, and the code is no faster.
 */
export function limitInlining(): void {
  if (isFlagGiven(/max-inlined-bytecode/)) return;
  setFlagsFromString("--max-inlined-bytecode-size=120");
  setFlagsFromString("--max-inlined-bytecode-size-cumulative=200");
}

/**
 * Node 20 has no tier between baseline code and the optimising compiler, and under a light load
 * most of the request path stays baseline code for minutes. The delay leaves out start-up code.
 */
export function optimiseEarly(): void {
  if (!process.version.startsWith("v20.") || isFlagGiven(/interrupt-budget|ticks-before/)) return;
  setTimeout(() => {
    setFlagsFromString("--interrupt-budget=20000");
    setFlagsFromString("--ticks-before-optimization=1");
  }, START_UP_MS).unref();
}

/** Keeps V8's threshold for the next full collection at `heapGrowthPercent`. */
export function setHeapGrowth(memoryLimitBytes: number): void {
  if (isFlagGiven(/heap-growing-percent/)) return;
  let last = 0;
  const check = (): void => {
    const old = getHeapSpaceStatistics().find(({ space_name: name }) => name === "old_space");
    if (old === undefined) return;
    const percent = heapGrowthPercent(memoryLimitBytes, old.space_used_size);
    if (percent !== last) setFlagsFromString(`--heap-growing-percent=${percent}`);
    last = percent;
  };
  check();
  setInterval(check, CHECK_MS).unref();
}
