/**
 * A process that runs seeds on the instrumented engine, with one mutant active or none. It must not
 * import the engine before its loader is registered.
 */
import { register } from "node:module";
import { setImmediate as drain } from "node:timers/promises";
import type { Measurement, Run } from "./trial.ts";

/** The first message. */
export interface Setup {
  readonly probe: string;
  readonly sources: ReadonlyMap<string, string>;
  readonly isGuard: readonly boolean[];
}

export interface Task extends Run {
  /** The mutant's index in the sample; -1 for the unchanged engine. */
  readonly mutant: number;
}

async function serve({ probe, sources, isGuard }: Setup): Promise<void> {
  const reached = new Float64Array(isGuard.length);
  const differed = new Float64Array(isGuard.length);
  let active = -1;
  Reflect.set(globalThis, probe, (site: number, value: unknown): unknown => {
    reached[site]! += 1;
    if (isGuard[site] === true && !value) return value;
    differed[site]! += 1;
    return site === active ? !value : value;
  });
  register("./loader.js", import.meta.url, { data: sources });
  const { SCENARIOS } = await import("../../scenarios/index.ts");
  const { byName } = await import("../../sim/runs/scenario.ts");
  const { runSeed } = await import("../../sim/run.ts");

  const measure = async ({ scenario, seed, mutant }: Task): Promise<Measurement> => {
    active = mutant;
    reached.fill(0);
    differed.fill(0);
    const before = process.cpuUsage();
    const { violation, trace } = await runSeed(byName(SCENARIOS, scenario), seed, drain);
    // An unhandled rejection must end the process during its own run.
    await drain();
    const { user, system } = process.cpuUsage(before);
    const failure = violation && { check: violation.check, text: violation.text };
    return { cpuSeconds: (user + system) / 1e6, failure, trace, reached, differed };
  };
  process.on("message", (task: Task) => void measure(task).then((done) => process.send?.(done)));
  process.send?.("ready");
}

process.once("disconnect", () => process.exit());
process.once("message", (setup: Setup) => void serve(setup));
