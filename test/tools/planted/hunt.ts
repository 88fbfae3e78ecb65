/**
 * Runs in the copy that has the bug: seed after seed, until one is caught or the budget is used up.
 * Whatever a seed fails with, it must pass without the bug. Otherwise it is a false alarm, or a bug
 * that nobody has planted, and the hunt goes on.
 */
import { join } from "node:path";
import { setImmediate as drain } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { NAMED_SCENARIOS } from "../../../scenarios/index.ts";
import { DEFAULT_OPTIONS } from "../../../sim/build.ts";
import { byName, type Scenario } from "../../../sim/runs/scenario.ts";
import { wholeRun } from "../../../sim/base/decisions/schedule.ts";
import { runSeed } from "../../../sim/run.ts";
import { answer } from "./child.ts";

/** Where a hunt begins, and what it may cost. */
export interface Hunt {
  /** Taken in turn. */
  readonly scenarios: readonly string[];
  readonly first: number;
  /** Most runs. */
  readonly seeds: number;
  /** Most seconds of a processor from now on; no seed begins after them. */
  readonly cpuSeconds: number;
  /** The project without the bug, built. */
  readonly original: string;
}

/** What a hunt has come to. */
export interface Hunted {
  /** Runs that it took, or that were made in vain. */
  readonly seeds: number;
  readonly cpuSeconds: number;
  /** Undefined where nothing was caught. */
  readonly caught: Failure | undefined;
  /** Seeds that fail without the bug as well. */
  readonly falseAlarms: readonly Failure[];
}

/** A run that fails, in the words of the simulator's command line. */
export interface Failure {
  readonly scenario: string;
  readonly seed: string;
  readonly check: string;
}

const OPTIONS = { ...DEFAULT_OPTIONS, schedule: wholeRun(true) };

async function hunt(task: Hunt): Promise<Hunted> {
  const { first } = task;
  const scenarios = task.scenarios.map((name) => byName(NAMED_SCENARIOS, name));
  const begun = process.cpuUsage();
  const falseAlarms: Failure[] = [];
  let seeds = 0;
  while (seeds < task.seeds && secondsSince(begun) < task.cpuSeconds) {
    const scenario = scenarios[seeds % scenarios.length];
    if (scenario === undefined) throw new Error("no scenario to hunt in");
    const seed = String(first + seeds);
    const { violation } = await runSeed(scenario, seed, drain, OPTIONS);
    seeds += 1;
    if (violation !== undefined) {
      const { check } = violation;
      const cpuSeconds = secondsSince(begun);
      const failure = { scenario: scenario.name, seed, check };
      if (await passesAt(task.original, failure)) {
        return { seeds, cpuSeconds, caught: failure, falseAlarms };
      }
      falseAlarms.push(failure);
    }
    // Lets this process notice that nobody waits for it any more.
    await drain();
  }
  return { seeds, cpuSeconds: secondsSince(begun), caught: undefined, falseAlarms };
}

/** Runs a seed in another build. Its scenario must come from there too, since a part is code. */
async function passesAt(root: string, { scenario, seed }: Failure): Promise<boolean> {
  const load = (file: string) => import(pathToFileURL(join(root, "dist", file)).href);
  const simulator = (await load("sim/run.js")) as typeof import("../../../sim/run.ts");
  const all = (await load("scenarios/index.js")) as { NAMED_SCENARIOS: readonly Scenario[] };
  const result = await simulator.runSeed(
    byName(all.NAMED_SCENARIOS, scenario),
    seed,
    drain,
    OPTIONS,
  );
  return result.violation === undefined;
}

/** Returns the CPU time of all threads of this process. */
function secondsSince(begun: NodeJS.CpuUsage): number {
  const { user, system } = process.cpuUsage(begun);
  return (user + system) / 1e6;
}

answer(hunt);
