/**
 * A process that runs seeds on the instrumented engine, with any of its bugs on. It must not import
 * the engine before its modules are replaced.
 */
import { setImmediate as drain } from "node:timers/promises";
import { replaceModules } from "../planted/replace-modules.ts";
import { SWITCH } from "../planted/switches.ts";
import { Probes, PROBES } from "./probes.ts";

/** The first message. */
export interface Setup {
  /** The sources, by URL. */
  readonly sources: ReadonlyMap<string, string>;
  /** The number of mutants or planted bugs. */
  readonly count: number;
}

export interface Run {
  readonly scenario: string;
  readonly seed: string;
}

export interface Task extends Run {
  readonly on: readonly number[];
  /** The hits of this run with no bug on, if they are known. */
  readonly usual?: ArrayLike<number>;
  /** After this CPU time the run fails if several bugs have changed it. */
  readonly groupSeconds?: number;
}

export interface Failure {
  readonly check: string;
  readonly text: string;
  /** An exception in a checker, workload or fault says nothing about the engine. */
  readonly isOfSimulator: boolean;
}

/** The last three are those of `Probes`. */
export interface Measurement {
  readonly cpuSeconds: number;
  readonly failure: Failure | undefined;
  readonly hits: ArrayLike<number>;
  readonly changed: readonly number[];
  readonly decided: readonly number[];
}

async function serve({ sources, count }: Setup): Promise<void> {
  let probes = new Probes(count, []);
  Reflect.set(globalThis, PROBES, probes);
  Reflect.set(globalThis, SWITCH, (index: string) => probes.isOn(Number(index)));
  replaceModules(sources);
  const { NAMED_SCENARIOS } = await import("../../../scenarios/index.ts");
  const { byName } = await import("../../../sim/runs/scenario.ts");
  const { runSeed } = await import("../../../sim/run.ts");

  // It would end a user's process. Starting another worker costs more than a run.
  let rejected: Failure | undefined;
  process.on("unhandledRejection", (error) => {
    const text = String(error);
    rejected ??= { check: "crash", text, isOfSimulator: text.startsWith("SimulatorError") };
  });
  const measure = async ({
    scenario,
    seed,
    on,
    usual,
    groupSeconds = Infinity,
  }: Task): Promise<Measurement> => {
    probes = new Probes(count, on, usual);
    Reflect.set(globalThis, PROBES, probes);
    rejected = undefined;
    const before = process.cpuUsage();
    const spentSeconds = (): number => {
      const { user, system } = process.cpuUsage(before);
      return (user + system) / 1e6;
    };
    let drains = 0;
    const drainOrEnd = (): Promise<void> => {
      const isChecked = (drains += 1) % 100 === 0 && probes.changed.length > 1;
      if (isChecked && spentSeconds() > groupSeconds) throw new Error("the run is given up");
      return drain();
    };
    let failure = await runSeed(byName(NAMED_SCENARIOS, scenario), seed, drainOrEnd).then(
      ({ violation: found }) =>
        found && { check: found.check, text: found.text, isOfSimulator: false },
      (error: unknown) => ({ check: "simulator", text: String(error), isOfSimulator: true }),
    );
    // An unhandled rejection must be reported during its own run.
    await drain();
    failure = rejected ?? failure;
    const { hits, changed, decided, endless } = probes;
    if (endless !== undefined)
      failure = { check: "timeout", text: "an endless loop", isOfSimulator: false };
    return { cpuSeconds: spentSeconds(), failure, hits, changed, decided: [...decided] };
  };
  process.on("message", (task: Task) => void measure(task).then((done) => process.send?.(done)));
  process.send?.("ready");
}

process.once("disconnect", () => process.exit());
process.once("message", (setup: Setup) => void serve(setup));
