/** Runs one simulation of a user's code, and makes an error of its failure. */
import { tellSchedule } from "../../sim/frontends/cli/schedules.ts";
import { SEEDED_KINDS, explicitSchedule } from "../../sim/base/decisions/explicit-schedule.ts";
import type { Schedule } from "../../sim/base/decisions/schedule.ts";
import { type DecisionLog, createDecisionLog } from "../../sim/base/decisions/decision-log.ts";
import { recorderOf } from "../../sim/runs/timeline/recorder.ts";
import {
  completed,
  DEFAULTS,
  problemOf,
  type SimulationOptions as Options,
} from "../../sim/frontends/simulation/options.ts";
import {
  type End,
  runSimulation,
  type Simulation,
  type SimulationRun,
  storyOf,
} from "../../sim/frontends/simulation/simulation.ts";
import { isCallFault } from "../../sim/frontends/simulation/faults.ts";
import { smallest } from "../../sim/frontends/simulation/shrinking.ts";
import { writePicture } from "../pages/picture.ts";
import { type Ambient, Guard } from "./guard.ts";
import type { Target } from "../../sim/frontends/simulation/calls/choices.ts";
import { addRun, Coverage } from "./coverage.ts";
import { noteRun } from "./unreached.ts";
import { problemOfInvariant } from "./report/invariant.ts";
import { Review } from "./report/review.ts";
import { isSkip } from "./skips.ts";
import type { Snapshot } from "../../engine/client/txn/snapshot.ts";
import { refuseNullOptions, warnUnknownOptions } from "./unknown-options.ts";
import { displayName } from "../../sim/base/labels.ts";
import type { CoprocessorPlugin } from "../../engine/plugin/types.ts";
import { observer } from "../../runtime/client/tracing.ts";
import { validatePlugin } from "../../runtime/plugins/validate.ts";

export interface SimulationOptions extends Options {
  /** Runs in the first process before faults start, to load initial data. */
  readonly setup?: ((simulation: Simulation) => Promise<void>) | undefined;
  /**
   * Must hold at the end of `setup` and at each later commit. It fails by throwing or returning
   * false. It is called after the run, so it must depend on nothing but its snapshot.
   */
  readonly invariant?: ((snapshot: Snapshot) => unknown) | undefined;
  /**
   * Handling of Node's clocks, timers and random numbers. `refuse` (default) throws an error that
   * names the line. `simulate` maps them to `nowMs`, `sleep` and `random`.
   */
  readonly ambient?: Ambient | undefined;
  /** Path of an HTML timeline, written if the run fails. */
  readonly html?: string | undefined;
  /** Counts the outcomes and conditions that the run reaches, if it passes. */
  readonly coverage?: Coverage | undefined;
  /** Coprocessor plugins of all stores, by name (docs/build/plugins.md). */
  readonly plugins?: Readonly<Record<string, CoprocessorPlugin>> | undefined;
}

/** The result of a successful simulation. */
export interface SimulationResult<T> {
  /** What the code returned. */
  readonly value: T;
  /** Hash of all events: equal for identical runs. */
  readonly trace: string;
  readonly events: number;
  /** Elapsed virtual time. */
  readonly virtualMs: number;
  /** A line for each fault, change of leader, commit and note. */
  readonly story: readonly string[];
}

/** The code under test threw or did not return, or the cluster violated an invariant. */
export class SimulationError extends Error {
  override readonly name = "SimulationError";
  // Private, because test runners print an error's properties below its message.
  readonly #options: SimulationOptions;
  readonly #failed: Failed;

  constructor(problem: string, options: SimulationOptions, failed: Failed, cause?: unknown) {
    const { setup: _, html: __, plugins: ___, seed = DEFAULTS.seed, ...rest } = options;
    const given = { seed, ...rest, coverage: undefined };
    const again = `To reproduce: ${JSON.stringify(given)}`;
    const message = [problem, failed.text, ...decided(given), again].join("\n\n");
    super(message, cause === undefined ? undefined : { cause });
    this.#options = options;
    this.#failed = failed;
  }

  /** The options that reproduce the failure. */
  get options(): SimulationOptions {
    return this.#options;
  }

  /** The faults, notes and transactions, with their reads and writes. The message has the end. */
  get story(): readonly string[] {
    return this.#failed.story();
  }

  /** The run's fault events. Pass all or some as the option `schedule` to replay them. */
  get schedule(): Schedule {
    return this.#failed.schedule;
  }

  /**
   * Reproduces the failure with as few faults and non-default settings as possible, in at most
   * `runs` runs (default 200).
   */
  shrink({ runs = 200 }: { readonly runs?: number | undefined } = {}): Promise<SimulationError> {
    return this.#failed.shrink(this, runs);
  }

  /** For test runners: without it, Vitest prints `story` and `schedule` below the message. */
  toJSON(): Pick<Error, "name" | "message" | "stack" | "cause"> {
    const { name, message, stack = "", cause } = this;
    return Object.defineProperty({ name, message, stack }, "cause", { value: cause });
  }
}

/** Details of a failed run. */
interface Failed {
  readonly text: string;
  readonly story: () => readonly string[];
  readonly schedule: Schedule;
  readonly shrink: Shrink;
}

type Shrink = (error: SimulationError, runs: number) => Promise<SimulationError>;

/** Describes the options' schedule, if any. */
function decided({ seed, schedule, faults = "drawn" }: Options): readonly string[] {
  if (schedule === undefined) return [];
  // The log shows the faults at calls, and nothing else was shrunk, as in `simulateEachFault`.
  const isAimed = faults !== "drawn" && faults.length > 0 && faults.every(isCallFault);
  if (isAimed && SEEDED_KINDS.every((kind) => schedule.drawn.includes(kind))) return [];
  const file = { scenario: "simulation", seed: String(seed), check: "", text: "", schedule };
  return [tellSchedule(file).trimEnd()];
}

/**
 * Runs `body` on a simulated cluster in virtual time, with `options.faults` injected. Afterwards
 * its processes stop, faults end, and the cluster must recover and pass all checks. Rejects with
 * `SimulationError` if `body` throws (the `cause`), exceeds `limitMs` or is nondeterministic
 * (`NondeterminismError`), or if a check fails; with `TypeError` if an option is invalid.
 */
export function simulate<T>(
  body: (simulation: Simulation) => Promise<T>,
  options: SimulationOptions = {},
): Promise<SimulationResult<T>> {
  return simulateOnce(body, options, createDecisionLog());
}

/** Like `simulate`, and records the decisions. */
export async function simulateOnce<T>(
  body: (simulation: Simulation) => Promise<T>,
  options: SimulationOptions,
  decisionLog: DecisionLog,
  onTarget?: (target: Target) => void,
  needsReport: boolean = true,
): Promise<SimulationResult<T>> {
  refuseNullOptions("simulate()", options);
  const { setup, invariant, html, coverage, ambient = "refuse", plugins = {}, ...given } = options;
  warnUnknownOptions("simulate()", given, [
    ...Object.keys(DEFAULTS),
    "setup",
    "invariant",
    "ambient",
    "html",
    "coverage",
    "plugins",
  ]);
  const whole = completed(given);
  const problem =
    problemOf(whole) ?? problemOfAmbient(ambient) ?? problemOfInvariant(invariant, whole);
  if (problem !== undefined) throw new TypeError(problem);
  if (coverage !== undefined && !(coverage instanceof Coverage))
    throw new TypeError("coverage must be made by new Coverage()");
  const loaded = new Map(
    Object.entries(plugins).map(([name, one]) => [name, validatePlugin(`plugins.${name}`, one)]),
  );
  const guard = new Guard(ambient);
  const reviewer = new Review(guard, invariant);
  let run: SimulationRun<T>;
  try {
    const timeline = html === undefined ? undefined : recorderOf();
    const start = setup === undefined ? undefined : guard.watched(setup);
    run = await runSimulation(
      start,
      guard.watched(reviewer.afterSetup(body)),
      whole,
      guard,
      { decisionLog, timeline, observer, onTarget, reviewer },
      loaded,
    );
  } finally {
    guard.end();
  }
  const { end, violation, trace, events, virtualMs } = run;
  const { caught } = guard;
  const problems = caught === undefined ? problemsOf(end, whole.limitMs) : [caught.message];
  const thrown = caught ?? (end.type === "threw" ? end.error : undefined);
  if (isSkip(thrown) && violation === undefined) throw thrown;
  const { failure } = reviewer;
  if (failure !== undefined) problems.unshift(failure.problem);
  if (problems.length > 0) problems.push(...guard.stoppedMock());
  if (violation !== undefined) {
    const { check, text } = violation;
    problems.push(`a bug in Rutile: ${displayName(check)} is violated: ${text}`);
  }
  if (end.type === "returned" && problems.length === 0) {
    if (coverage !== undefined) addRun(coverage, run.reached);
    else if (options.schedule === undefined) noteRun(options.faults, run.reached);
    return { value: end.value, trace, events, virtualMs, story: storyOf(run.lines) };
  }
  if (options.schedule === undefined) noteRun(options.faults, "failed");
  const cause = failure?.cause ?? thrown;
  if (html !== undefined && run.picture !== undefined) {
    const written = writePicture(html, `seed ${whole.seed}`, run.picture);
    if (!written.ok) problems.push(`no picture in ${html}: ${written.problem}`);
  }
  const failed = {
    ...(needsReport ? reviewer.report(run.lines) : { text: "", story: () => [] }),
    schedule: scheduleOf(options.schedule, explicitSchedule(decisionLog, run.endUs)),
    shrink: shrinkOf(body, options),
  };
  throw new SimulationError(problems.join("\n"), options, failed, cause);
}

/**
 * A given schedule also decides about delays and single messages, which `laid` leaves to the seed.
 */
function scheduleOf(given: Schedule | undefined, laid: Schedule): Schedule {
  if (given === undefined) return laid;
  const drawn = given.drawn.filter((name) => SEEDED_KINDS.includes(name.split("/")[0]!));
  if (drawn.length === given.drawn.length) return given;
  return { ...given, ...laid, fates: given.fates, ...(given.drawn.includes("*") ? {} : { drawn }) };
}

/** Runs the program by ever smaller schedules, and once more by the smallest one. */
function shrinkOf(
  body: (simulation: Simulation) => Promise<unknown>,
  { html, coverage: _, ...options }: SimulationOptions,
): Shrink {
  const failure = async (again: SimulationOptions, decisionLog: DecisionLog, isLast = false) => {
    try {
      await simulateOnce(body, again, decisionLog, undefined, isLast);
      return undefined;
    } catch (error) {
      if (error instanceof SimulationError) return error;
      if (isSkip(error)) return undefined;
      throw error;
    }
  };
  return async (error, runs) => {
    const attempt = async (
      schedule: Schedule,
      decisionLog: DecisionLog,
    ): Promise<string | undefined> =>
      (await failure({ ...options, schedule }, decisionLog))?.message;
    const schedule = await smallest(attempt, error.message, error.schedule, runs);
    const last = { ...options, schedule, ...(html === undefined ? {} : { html }) };
    return (await failure(last, createDecisionLog(), true)) ?? error;
  };
}

const problemOfAmbient = (ambient: Ambient): string | undefined =>
  ["refuse", "simulate"].includes(ambient)
    ? undefined
    : `ambient must be refuse or simulate, not ${ambient}`;

function problemsOf(end: End<unknown>, limitMs: number): string[] {
  switch (end.type) {
    case "threw":
      return [end.error instanceof Error ? end.error.message : String(end.error)];
    case "late":
      return [`the code has not returned in ${limitMs} virtual milliseconds (the option limitMs)`];
    case "idle":
      return [end.why];
    default:
      return [];
  }
}
