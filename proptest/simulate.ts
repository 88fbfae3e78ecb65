/** Runs one simulation of a user's code, and makes an error of its failure. */
import { ClientError } from "../client/core/errors.ts";
import { SEEDED_KINDS, explicitSchedule } from "../sim/base/decisions/explicit-schedule.ts";
import type { Schedule } from "../sim/base/decisions/schedule.ts";
import { type DecisionLog, createDecisionLog } from "../sim/base/decisions/decision-log.ts";
import { recorderOf } from "../sim/runs/timeline/recorder.ts";
import {
  completed,
  DEFAULTS,
  problemOf,
  type SimulationOptions as Options,
} from "../sim/frontends/proptest/options.ts";
import {
  type End,
  runSimulation,
  type SimulationRun,
  storyOf,
} from "../sim/frontends/proptest/simulation.ts";
import { isCallFault } from "../sim/frontends/proptest/faults.ts";
import { caller, notingSources } from "./clients.ts";
import { SimulationError } from "./error.ts";
import { noteOutcome, rerun, type Run, shrunk } from "./reruns.ts";
import { writePicture } from "./pages/picture.ts";
import { Guard } from "./guard.ts";
import type { Target } from "../sim/frontends/proptest/calls/choices.ts";
import { addRun, Coverage } from "./coverage.ts";
import { beginRun } from "./progress.ts";
import { noteRun } from "./unreached.ts";
import { problemOfInvariant } from "./report/invariant.ts";
import { Review } from "./report/review.ts";
import { correctStacks } from "./source-lines.ts";
import { DEFAULT_TIME_ZONE, problemOfTimeZone, unchangedTimeZone } from "./time-zone.ts";
import { isSkip } from "./skips.ts";
import type { Snapshot } from "../client/core/reads/snapshot.ts";
import { asResult } from "./results.ts";
import { refuseNullOptions, refuseUnknownOptions } from "./option-checks.ts";
import { displayName } from "../sim/base/labels.ts";
import type { CoprocessorPlugin } from "../client/core/raw/plugin-types.ts";
import { validatePlugin } from "../server/plugins/validate.ts";
import { kindNote } from "../sim/checkers/check-kinds.ts";
import type { Simulation } from "../sim/frontends/proptest/first-process.ts";
import type { Ambient } from "./nondeterminism.ts";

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
  /** The zone of local dates during the run, such as `Europe/Berlin`. Default `UTC`. */
  readonly timeZone?: string | undefined;
  /** Path of an HTML timeline, written if the run fails. */
  readonly html?: string | undefined;
  /** Counts the outcomes and conditions that the run reaches, if it passes. */
  readonly coverage?: Coverage | undefined;
  /** Coprocessor plugins of all stores, by name (docs/build/plugins.md). */
  readonly plugins?: Readonly<Record<string, CoprocessorPlugin>> | undefined;
}

export interface SimulationResult<T> {
  readonly value: T;
  /** Hash of all events: equal for identical runs. */
  readonly trace: string;
  readonly events: number;
  readonly virtualMs: number;
  /** A line for each fault, change of leader, commit and note. */
  readonly story: readonly string[];
}

/**
 * Runs `body` on a simulated cluster in virtual time, with `options.faults` injected. Afterwards
 * its processes stop, faults end, and the cluster must recover and pass all checks. Rejects with
 * `SimulationError` if `body` throws (the `cause`), exceeds `limitMs` or is nondeterministic
 * (`NondeterminismError`), or if a check fails; with `TypeError` if an option is invalid.
 */
export async function simulate<T>(
  body: (simulation: Simulation) => Promise<T>,
  options: SimulationOptions = {},
): Promise<SimulationResult<T>> {
  const run: Run = (...again) => simulateOnce(body, ...again);
  try {
    const result = await simulateOnce(body, options, {});
    noteOutcome(run, options);
    return asResult(result);
  } catch (error) {
    if (error instanceof SimulationError) noteOutcome(run, options, error);
    throw error;
  }
}

export const OPTION_NAMES: readonly string[] = [
  ...Object.keys(DEFAULTS),
  "setup",
  "invariant",
  "ambient",
  "timeZone",
  "html",
  "coverage",
  "plugins",
];

/** A property test makes the same call hundreds of times, and gets one warning. */
let hasWarnedOfAwait = false;
const LACKS_AWAIT =
  "the simulated function returned as soon as it had started a process. That stops the process, " +
  "so its errors cannot fail the run: await it, or await Promise.all() of several";

/** The options that users do not have. */
export interface Internals {
  readonly decisionLog?: DecisionLog | undefined;
  readonly onTarget?: (target: Target) => void;
  readonly needsReport?: boolean;
  readonly skipsTime?: boolean;
}

export async function simulateOnce<T>(
  body: (simulation: Simulation) => Promise<T>,
  options: SimulationOptions,
  { decisionLog = createDecisionLog(), onTarget, needsReport = true, skipsTime }: Internals,
): Promise<SimulationResult<T>> {
  refuseNullOptions("simulate()", options);
  const { setup, invariant, html, coverage, ambient = "refuse", plugins = {}, ...rest } = options;
  const { timeZone = DEFAULT_TIME_ZONE, ...given } = rest;
  refuseUnknownOptions("simulate()", given, OPTION_NAMES);
  const whole = completed(given);
  const problem =
    problemOf(whole) ??
    problemOfAmbient(ambient) ??
    problemOfTimeZone(timeZone) ??
    problemOfInvariant(invariant, whole);
  if (problem !== undefined) throw new TypeError(problem);
  if (coverage !== undefined && !(coverage instanceof Coverage))
    throw new TypeError("coverage must be made by new Coverage()");
  const loaded = new Map(
    Object.entries(plugins).map(([name, one]) => [name, validatePlugin(`plugins.${name}`, one)]),
  );
  const series = beginRun(body);
  const guard = new Guard(ambient, () => series.showIfDue(), timeZone);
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
      { decisionLog, timeline, observer: notingSources, onTarget, reviewer, caller, skipsTime },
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
  const [concern = ""] = problems;
  if (end.type === "late") problems.push(...guard.lostWork());
  if (problems.length > 0) problems.push(...guard.stoppedMock(), ...unhandled(thrown, whole));
  if (violation !== undefined) {
    const { check, text } = violation;
    problems.push(`a bug in Rutile: ${displayName(check)} is violated: ${text}${kindNote(check)}`);
  }
  if (end.type === "returned" && problems.length === 0) {
    if (run.lacksAwait && !hasWarnedOfAwait) {
      hasWarnedOfAwait = true;
      process.emitWarning(LACKS_AWAIT, { code: "RUTILE_UNAWAITED_PROCESS" });
    }
    if (coverage !== undefined) addRun(coverage, run.reached);
    else if (needsReport && options.schedule === undefined) noteRun(options.faults, run.reached);
    return { value: end.value, trace, events, virtualMs, story: storyOf(run.lines) };
  }
  series.noteFailure();
  if (needsReport && options.schedule === undefined) noteRun(options.faults, "failed");
  problems.push(...unchangedTimeZone(timeZone));
  const cause = failure?.cause ?? thrown;
  correctStacks(cause);
  if (html !== undefined && run.picture !== undefined) {
    const written = writePicture(html, `seed ${whole.seed}`, run.picture);
    if (!written.ok) problems.push(`no picture in ${html}: ${written.problem}`);
  }
  const failed = {
    ...(needsReport ? reviewer.report(run.lines, concern) : { text: "", story: () => [] }),
    schedule: scheduleOf(options.schedule, explicitSchedule(decisionLog, run.endUs)),
    log: storyOf(run.lines).join("\n"),
    shrink: (error: SimulationError, runs: number) =>
      shrunk((...again) => simulateOnce(body, ...again), error, runs),
    rerun: () => rerun((...again) => simulateOnce(body, ...again), options),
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

function unhandled(thrown: unknown, { faults }: Options): readonly string[] {
  const isFault =
    thrown instanceof ClientError && ["timeout", "undetermined"].includes(thrown.reason);
  if (!isFault || !Array.isArray(faults) || !faults.some(isCallFault)) return [];
  return [
    "Any call can fail until heal(). Handle this error, or use arbitraryScenario({ faults: FAULT_NAMES }).",
  ];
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
