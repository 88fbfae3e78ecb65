/** The error of a simulation that has failed. */
import { SEEDED_KINDS } from "../sim/base/decisions/explicit-schedule.ts";
import type { Schedule } from "../sim/base/decisions/schedule.ts";
import { isRequestFault } from "../sim/faults/requests.ts";
import { tellSchedule } from "../sim/frontends/commands/schedules.ts";
import { DEFAULTS, type SimulationOptions as Options } from "../sim/frontends/proptest/options.ts";
import type { SimulationOptions } from "./simulate.ts";

const origins = new WeakMap<
  SimulationError,
  { readonly problem: string; readonly failed: Failed }
>();

/** A long word with a digit or an inner capital, such as a UUID or an id of nanoid. */
export const withoutIds = (text: string): string =>
  text.replaceAll(/[\w-]{8,}/g, (word) => (/\d|.[A-Z]/.test(word) ? "#" : word));

/** Later lines may have a stack, or the path of a timeline. */
export const firstLineOf = (error: SimulationError): string =>
  origins.get(error)!.problem.split("\n")[0]!;

/** Whether two runs failed with the same words. A library may make other ids in each run. */
export const isSameFailure = (one: SimulationError, other: SimulationError | undefined): boolean =>
  other !== undefined && withoutIds(firstLineOf(one)) === withoutIds(firstLineOf(other));

/** Other keys can shift the events of a run by so much. */
const SHIFT_SECONDS = 0.005;

/** Whether two runs had the same events at about the same times, whatever their keys were. */
export function hasSameEvents(one: SimulationError, other: SimulationError): boolean {
  const eventsOf = (error: SimulationError): RegExpExecArray[] => [
    ...origins.get(error)!.failed.log.matchAll(/^ *([\d.]+)s +(\S+)/gm),
  ];
  const [these, those] = [eventsOf(one), eventsOf(other)];
  return (
    these.length === those.length &&
    these.every(
      ([, time, kind], i) =>
        kind === those[i]![2] && Math.abs(Number(time) - Number(those[i]![1])) <= SHIFT_SECONDS,
    )
  );
}

/** Runs the program of a failure once more, and ignores the outcome. */
export const runAgain = (error: SimulationError): Promise<unknown> =>
  origins.get(error)!.failed.rerun();

/** The same report with a remark below the problem. It does not shrink. */
export function withRemark(error: SimulationError, remark: string): SimulationError {
  const { problem, failed } = origins.get(error)!;
  const shrink: Shrink = (same) => Promise.resolve(same);
  return new SimulationError(
    `${problem}\n\n${remark}`,
    error.options,
    { ...failed, shrink },
    error.cause,
  );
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
    origins.set(this, { problem, failed });
  }

  /** The options that reproduce the failure. */
  get options(): SimulationOptions {
    return this.#options;
  }

  /** The faults, notes and transactions, with their reads and writes. The message has a part. */
  get story(): readonly string[] {
    return this.#failed.story();
  }

  /** The run's fault events. Pass all or some as the option `schedule` to replay them. */
  get schedule(): Schedule {
    return this.#failed.schedule;
  }

  /**
   * Reproduces the failure with as few faults and non-default settings as possible, in at most
   * `runs` runs (default 200). Keeps the report, and says so, if the failure does not repeat.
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
  /**
   * The faults, commits and notes with their times. A trace also has the idle timers of libraries.
   */
  readonly log: string;
  readonly text: string;
  readonly story: () => readonly string[];
  readonly schedule: Schedule;
  readonly shrink: Shrink;
  readonly rerun: () => Promise<unknown>;
}

type Shrink = (error: SimulationError, runs: number) => Promise<SimulationError>;

/** Describes the options' schedule, if any. */
function decided({ seed, schedule }: Options): readonly string[] {
  if (schedule === undefined) return [];
  // The log shows the faults at calls.
  const { strikes, fates, settings = {}, drawn } = schedule;
  const isUsual =
    Object.keys(settings).length === 0 || SEEDED_KINDS.every((kind) => drawn.includes(kind));
  if (isUsual && fates.length === 0 && strikes.every(({ strike }) => isRequestFault(strike)))
    return [];
  const file = { scenario: "simulation", seed: String(seed), check: "", text: "", schedule };
  return [tellSchedule(file).trimEnd()];
}
