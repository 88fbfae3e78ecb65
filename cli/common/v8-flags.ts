/**
 * V8 settings for a process that runs only a node or the simulator. Flags given to Node take
 * precedence.
 */
import { getHeapSpaceStatistics, getHeapStatistics, setFlagsFromString } from "node:v8";
import { countedGrowthPercent, heapGrowthPercent, isFlagGiven } from "../../runtime/memory.ts";
import { collectBuffers, garbageCollector } from "../../runtime/jobs/buffer-gc.ts";

const START_UP_MS = 5000;
const AMPLE_LIMIT_BYTES = 1 << 30;
const LEAST_SLACK_BYTES = 64 << 20;
/** V8 prints an error for a flag that it lacks, so a later Node does not get the volatile ones. */
const IS_KNOWN_V8 = process.version.startsWith("v26.");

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
 * Under a light load, much of the request path would stay baseline code for minutes. The delay
 * leaves out start-up code.
 */
export function optimiseEarly(): void {
  if (!IS_KNOWN_V8 || isFlagGiven(/invocation-count/)) return;
  setTimeout(() => setFlagsFromString("--invocation-count-for-maglev=40"), START_UP_MS).unref();
}

/** A simulated run calls thousands of functions too rarely to repay their optimisation. */
export function optimiseLate(): void {
  if (!IS_KNOWN_V8 || isFlagGiven(/invocation-count/)) return;
  setFlagsFromString("--invocation-count-for-maglev=3000");
  setFlagsFromString("--invocation-count-for-turbofan=30000");
}

/**
 * Most of the engine's objects live for one step, so a full collection between steps finds none of
 * their class. V8 then drops the hidden class, and all optimised code that checks for it. The flag
 * keeps only classes that such code uses, and only while their constructor lives.
 */
export function keepHiddenClasses(): void {
  if (!isFlagGiven(/retain-maps-for-n-gc/)) setFlagsFromString(`--retain-maps-for-n-gc=${2 ** 29}`);
}

/**
 * Has V8 count buffers as heap, if it can. Otherwise each 64 MiB of log entries and memtables start
 * a full collection, whatever the memory limit.
 */
function countBuffers(limitBytes: number): boolean {
  // Counted buffers have a ceiling of twice the heap, above which V8 collects without a pause.
  if (limitBytes > getHeapStatistics().heap_size_limit) return false;
  if (!IS_KNOWN_V8 || isFlagGiven(/no-?external-memory-accounted/)) return false;
  setFlagsFromString("--external-memory-accounted-in-global-limit");
  return true;
}

/** Keeps the garbage of a store's thread within its memory limit. */
export function limitGarbage(limitBytes: number): void {
  if (isFlagGiven(/heap-growing-percent/)) return collectBuffers();
  if (!countBuffers(limitBytes)) {
    setHeapGrowth(() => heapGrowthPercent(limitBytes, oldBytes()));
    return collectBuffers();
  }
  setHeapGrowth(() =>
    countedGrowthPercent(limitBytes, oldBytes() + getHeapStatistics().external_memory),
  );
  // In Node 26 a young collection ends the marking of a full one at once, and V8 then drops
  // the hidden classes whose constructors it has not reached. So one is forced only if buffers grow
  // faster than V8 marks, and the limit has no room for that.
  if (limitBytes < AMPLE_LIMIT_BYTES)
    return collectBuffers(Math.max(limitBytes / 4, LEAST_SLACK_BYTES));
  // V8 reads the growth at the end of a full collection.
  return garbageCollector()();
}

const oldBytes = (): number =>
  getHeapSpaceStatistics().find(({ space_name: name }) => name === "old_space")!.space_used_size;

/** Calls back after the next full collection, which alone clears the registered object. */
const fullCollections = new FinalizationRegistry<() => void>((callback) => callback());

/** Sets the growth now, and again after each full collection. */
function setHeapGrowth(percentNow: () => number, last: number = 0): void {
  const percent = percentNow();
  if (percent !== last) setFlagsFromString(`--heap-growing-percent=${percent}`);
  fullCollections.register({}, () => setHeapGrowth(percentNow, percent));
}
