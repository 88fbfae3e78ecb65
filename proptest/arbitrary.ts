/**
 * `rutile/sim/fast-check`: arbitraries for property tests. Separate, so that `rutile/sim` does not
 * need fast-check.
 */
import * as fc from "fast-check";
import {
  ALL_CALL_FAULTS,
  CALL_FAULT_NAMES,
  FAULT_NAMES,
  type AnyFaultName,
  isCallFault,
  isTimedFault,
} from "../sim/frontends/proptest/faults.ts";
import { AIMED_CRASHES, type CompleteOptions } from "../sim/frontends/proptest/options.ts";
import { findCaller } from "./callers.ts";
// Through the index, so that the bundle keeps `callers.ts` in one file with the traps.
import { SimulationError } from "./index.ts";
import { refuseNullOptions, refuseUnknownOptions } from "./option-checks.ts";
import { runAgain, withRemark } from "./error.ts";
import { isResult } from "./results.ts";
import { acceptOutputs, asShrinks, noShrink, throwReport } from "./fast-check-versions.ts";
import { trustedFailure } from "./reruns.ts";
import { reportLast, sources } from "./unreached.ts";

export interface ScenarioConstraints {
  /** Allowed faults. Default: `FAULT_NAMES` and `CALL_FAULT_NAMES`. */
  readonly faults?: readonly AnyFaultName[] | undefined;
  /** Maximum kinds of fault per run. Default: 3, because many faults mask each other. */
  readonly maxFaults?: number | undefined;
  /** Maximum number of stores. Default: 5. */
  readonly maxStores?: number | undefined;
}

type Drawn = "seed" | "faults" | "stores" | "members" | "settings";
type Scenario = Pick<CompleteOptions, Drawn>;

/**
 * An arbitrary of `simulate`'s options. Most have faults at the program's calls, on one store. The
 * others have faults of a larger cluster. It shrinks to fewer faults, a smaller cluster and default
 * settings. The seed is not shrunk: a smaller seed is not a simpler run.
 */
export function arbitraryScenario(
  constraints: ScenarioConstraints = {},
): fc.Arbitrary<Pick<CompleteOptions, Drawn>> {
  refuseNullOptions("arbitraryScenario()", constraints);
  const {
    faults = [...FAULT_NAMES, ...CALL_FAULT_NAMES],
    maxFaults = 3,
    maxStores = 5,
    ...unknown
  } = constraints;
  refuseUnknownOptions("arbitraryScenario()", unknown, ["faults", "maxFaults", "maxStores"]);
  const unnamed = faults.find((name) => !ALL_FAULTS.includes(name));
  if (unnamed !== undefined)
    throw new TypeError(`there is no fault "${unnamed}": the faults are ${ALL_FAULTS.join(", ")}`);
  const timed = faults.filter(isTimedFault);
  const clusters: fc.Arbitrary<Scenario> = fc.record({
    seed: noShrink(fc.nat()),
    faults: fc.subarray(timed, { maxLength: Math.min(maxFaults, timed.length) }),
    stores: fc.integer({ min: Math.min(3, maxStores), max: maxStores }),
    members: fc.constantFrom(1, 3),
    settings: fc.constantFrom("usual", "drawn"),
  });
  const isAimed = maxFaults > 0 && faults.some(isCallFault);
  const source = { line: findCaller().line };
  const register = (drawn: Scenario): Scenario => {
    const scenario = faults.includes("process-crashes") ? namingCrashes(drawn, constraints) : drawn;
    if (Array.isArray(scenario.faults)) sources.set(scenario.faults, source);
    return scenario;
  };
  const all = isAimed ? new MixedScenarios(clusters, faults, maxFaults) : clusters;
  return all.map(register, (scenario) => scenario as Scenario);
}

function namingCrashes(
  scenario: Scenario,
  { maxFaults = Infinity }: ScenarioConstraints,
): Scenario {
  const faults = scenario.faults as readonly AnyFaultName[];
  if (!faults.includes("call-crashes") || maxFaults < 2) return scenario;
  const others = faults.filter((name) => name !== "call-crashes").slice(0, maxFaults - 2);
  return { ...scenario, faults: [...others, ...AIMED_CRASHES] };
}

acceptOutputs(isResult);

const ALL_FAULTS: readonly AnyFaultName[] = [...FAULT_NAMES, ...ALL_CALL_FAULTS];

/** One run in so many has a larger cluster, which costs ten times as much. */
const CLUSTER_ONE_IN = 20;
/** Wrong clocks are the only timed fault that a program can tell from all faults at its calls. */
const CLOCKS_ONE_IN = 5;
/**
 * One run in so many has interleavings as its only fault, so that the other processes can finish
 * while one is stalled.
 */
const INTERLEAVINGS_ONE_IN = 4;
/**
 * One run in so many draws its number of kinds of fault. The others have as many as are allowed.
 */
const FEWER_ONE_IN = 6;

const SMALLEST = { stores: 1, members: 1, settings: "usual" } as const;

class MixedScenarios extends fc.Arbitrary<Scenario> {
  readonly #clusters: fc.Arbitrary<Scenario>;
  readonly #faults: readonly AnyFaultName[];
  readonly #maxFaults: number;

  constructor(
    clusters: fc.Arbitrary<Scenario>,
    faults: readonly AnyFaultName[],
    maxFaults: number,
  ) {
    super();
    this.#clusters = clusters;
    this.#faults = faults;
    this.#maxFaults = maxFaults;
  }

  /** Ignores fast-check's bias, which would repeat seeds and prefer runs without faults. */
  generate(random: fc.Random): fc.Value<Scenario> {
    const oneIn = (count: number): boolean => random.nextInt(1, count) === 1;
    if (this.#faults.some(isTimedFault) && oneIn(CLUSTER_ONE_IN))
      return this.#clusters.generate(random, undefined);
    const seed = random.nextInt(0, 0x7fffffff);
    if (this.#faults.includes("interleavings") && oneIn(INTERLEAVINGS_ONE_IN))
      return new fc.Value({ seed, faults: ["interleavings"], ...SMALLEST }, SMALLEST);
    const faults: AnyFaultName[] = this.#faults.filter(isCallFault);
    const clocks = this.#faults.filter((name) => name === "clocks" && oneIn(CLOCKS_ONE_IN));
    const count = oneIn(FEWER_ONE_IN)
      ? random.nextInt(1, Math.min(this.#maxFaults, faults.length))
      : this.#maxFaults;
    // Interleavings have runs of their own, so they are left out more often.
    if (faults.length > count && faults.includes("interleavings") && oneIn(2))
      faults.splice(faults.indexOf("interleavings"), 1);
    while (faults.length > Math.max(0, count - clocks.length))
      faults.splice(random.nextInt(0, faults.length - 1), 1);
    return new fc.Value({ seed, faults: [...faults, ...clocks], ...SMALLEST }, SMALLEST);
  }

  canShrinkWithoutContext(value: unknown): value is Scenario {
    return this.#clusters.canShrinkWithoutContext(value);
  }

  shrink(scenario: Scenario, context: unknown): IteratorObject<fc.Value<Scenario>> {
    return asShrinks(this.#smaller(scenario, context));
  }

  /** A larger cluster first tries the smallest one, on which the inputs shrink much faster. */
  *#smaller(scenario: Scenario, context: unknown): Generator<fc.Value<Scenario>> {
    const faults = scenario.faults as readonly AnyFaultName[];
    const smallest = (left: readonly AnyFaultName[]): fc.Value<Scenario> =>
      new fc.Value({ seed: scenario.seed, faults: left, ...SMALLEST }, SMALLEST);
    if (context === SMALLEST) {
      yield* faults.map((_, i) => smallest(faults.toSpliced(i, 1))).reverse();
    } else {
      yield smallest(faults);
      yield* this.#clusters.shrink(scenario, context);
    }
  }
}

/**
 * A plugin for `fc.assert`, as in `{ plugins: [shrinkFaults] }`, that removes single fault events
 * (`SimulationError.shrink`) before reporting. fast-check can only remove whole kinds. If the
 * property passes, it prints what no run has reached. It makes the report itself, with the error as
 * its `cause`. With fast-check 3 or 4, write `{ asyncReporter: shrinkFaults }`.
 */
export function shrinkFaults(pluginIndex: number): {
  onAllRunsComplete: <Ts>(run: fc.RunDetails<Ts>) => Promise<void>;
};
export function shrinkFaults<Ts>(run: fc.RunDetails<Ts>): Promise<void>;
export function shrinkFaults<Ts>(
  given: number | fc.RunDetails<Ts> | undefined,
): fc.PluginInstance<Ts> | Promise<void> {
  if (given === undefined)
    throw new TypeError("pass shrinkFaults without calling it, as in { plugins: [shrinkFaults] }");
  return typeof given === "number" ? { onAllRunsComplete: report } : report(given);
}

async function report<Ts>(run: fc.RunDetails<Ts>): Promise<void> {
  const source = reportLast(run.failed);
  const last: unknown = run.errorInstance;
  // Reruns may change the inputs.
  const inputs = await fc.asyncStringify(run.counterexample);
  const draws = drawsOf(run.counterexample);
  if (draws !== "" && last instanceof SimulationError) await runAgain(last);
  const error = await trustedFailure(source, last);
  if (!run.failed) return;
  const drawsAnew = (): boolean => drawsOf(run.counterexample) !== draws;
  let cause = error instanceof SimulationError && !drawsAnew() ? await error.shrink() : error;
  if (drawsAnew() && last instanceof SimulationError) cause = withRemark(last, DRAWS_ANEW);
  const isFirst = error !== last && !drawsAnew() && run.numShrinks > 0;
  const shrunk = {
    ...run,
    ...(isFirst && { counterexamplePath: run.counterexamplePath?.split(":")[0], numShrinks: 0 }),
    counterexample: run.counterexample && {
      [fc.toStringMethod]: () => (isFirst ? ofFirstFailure(inputs) : inputs),
    },
  };
  await throwReport(shrunk as fc.RunDetails<unknown>, cause);
}

/** fast-check keeps only the inputs of the last failure. */
const ofFirstFailure = (last: string): string =>
  "that of the first failure, whose error follows; fast-check prints it with the options above\n" +
  `A later run has also failed, with ${last}`;

const DRAWS_ANEW =
  "The faults are not shrunk, because each rerun draws other inputs. Draw them before simulate().";
/** How deep in records and arrays an input of `fc.gen()` is found. */
const MAX_DEPTH = 4;

/**
 * Describes what was drawn so far from the inputs of `fc.gen()` and `fc.iterator()`, which is
 * `fc.infiniteStream()` in older versions.
 */
function drawsOf(input: unknown, depth = 0): string {
  if (typeof input === "function")
    return String((input as Partial<fc.GeneratorValue>).values?.().length ?? "");
  if (typeof input !== "object" || input === null || depth > MAX_DEPTH) return "";
  if ("next" in input && fc.hasToStringMethod(input)) return fc.stringify(input);
  return Object.values(input)
    .map((one) => drawsOf(one, depth + 1))
    .join("");
}
