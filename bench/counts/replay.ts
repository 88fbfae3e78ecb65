/**
 * Repeats recorded steps to count their work. Nothing else runs meanwhile, so V8's counts of calls
 * are the stores' alone, and the engine needs no counters.
 */
import { Session } from "node:inspector/promises";
import { GCProfiler, getHeapStatistics } from "node:v8";
import { assert } from "../../engine/base/assert.ts";
import { step } from "../../engine/store/index.ts";
import type { Recording } from "./loads.ts";

/** The functions whose calls each count adds up, as `file:name` below `engine/`. */
const COUNTED = {
  storeSteps: ["store/step:step"],
  raftSteps: ["raft/step:stepDraft"],
  raftVersions: ["raft/state:draftOf"],
  replicaVersions: ["region/replica:withRaft", "region/replica:withApplied"],
  mapLookups: ["base/id-map:get", "base/id-map:setAs"],
} as const;

/** For one operation, on all stores together. */
export type Counts = Readonly<Record<keyof typeof COUNTED | "messages" | "calls", number>>;

/** Returns the number of messages between stores. */
export function replay({ start, steps }: Recording): number {
  const states = new Map(start);
  let messages = 0;
  for (const { node, now, inputs } of steps) {
    const { state, effects } = step(states.get(node)!, now, node.tables, inputs);
    states.set(node, state);
    for (const { type } of effects) if (type === "send") messages += 1;
  }
  return messages;
}

/** Also returns the calls of each function. V8 discards its optimised code to count them. */
export async function count(
  recording: Recording,
): Promise<{ readonly counts: Counts; readonly functions: ReadonlyMap<string, number> }> {
  const session = new Session();
  session.connect();
  await session.post("Profiler.enable");
  await session.post("Profiler.startPreciseCoverage", { callCount: true, detailed: false });
  await session.post("Profiler.takePreciseCoverage");
  const messages = replay(recording) / recording.operations;
  const { result } = await session.post("Profiler.takePreciseCoverage");
  await session.post("Profiler.stopPreciseCoverage");
  session.disconnect();
  const functions = new Map<string, number>();
  for (const script of result) {
    const file = /\/engine\/(.*)\.js$/.exec(script.url)?.[1];
    for (const { functionName, ranges } of file === undefined ? [] : script.functions) {
      const name = `${file}:${functionName}`;
      const calls = ranges[0]!.count / recording.operations;
      if (calls > 0) functions.set(name, (functions.get(name) ?? 0) + calls);
    }
  }
  assert(functions.has("store/step:step"), "V8 has counted the calls");
  const sum = (names: Iterable<string>): number =>
    [...names].reduce((total, name) => total + (functions.get(name) ?? 0), 0);
  const named = Object.entries(COUNTED).map(([key, names]) => [key, sum(names)]);
  const counts = { ...Object.fromEntries(named), messages, calls: sum(functions.keys()) } as Counts;
  return { counts, functions };
}

/** For one operation. It varies a little with what V8 has optimised. */
export function allocatedBytes(recording: Recording): number {
  const profiler = new GCProfiler();
  profiler.start();
  let bytes = -getHeapStatistics().used_heap_size;
  replay(recording);
  bytes += getHeapStatistics().used_heap_size;
  for (const { beforeGC, afterGC } of profiler.stop().statistics)
    bytes += beforeGC.heapStatistics.usedHeapSize - afterGC.heapStatistics.usedHeapSize;
  return bytes / recording.operations;
}
