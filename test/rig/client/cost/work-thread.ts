/**
 * Measures loads with their work: the number of functions and blocks that the client executes, as
 * V8 counts them for coverage. Unlike CPU time, it is the same in each run. It needs a thread of
 * its own, because V8 counts only in code that is loaded after the counting has begun.
 */
import { Session } from "node:inspector/promises";
import { parentPort, workerData } from "node:worker_threads";
import type { Costs, Load } from "./measure.ts";
import type { WatchLoad } from "./watch-loads.ts";

const session = new Session();
session.connect();
await session.post("Profiler.enable");
await session.post("Profiler.startPreciseCoverage", { callCount: true, detailed: true });
const { measure } = await import("./measure.ts");
const { measureWatch } = await import("./watch-loads.ts");

async function takeWork(): Promise<number> {
  const { result } = await session.post("Profiler.takePreciseCoverage");
  return result
    .filter(({ url }) => /\/dist\/(client\/core|engine\/base)\//.test(url))
    .flatMap(({ functions }) => functions.flatMap(({ ranges }) => ranges))
    .reduce((sum, { count }) => sum + count, 0);
}

await takeWork();
const costs: (Costs | number)[] = [];
for (const load of workerData as readonly (Load | WatchLoad)[])
  costs.push(await ("name" in load ? measure(load, takeWork) : measureWatch(load, takeWork)));
parentPort!.postMessage(costs, []);
