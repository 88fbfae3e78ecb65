/** All runs of one command: the seeds or a replay, and the reruns that follow a failure. */
import { constants } from "node:os";
import { printable, printableLines } from "../runtime/printable.ts";
import { problemOf } from "../runtime/problem.ts";
import { shellWord } from "../runtime/system.ts";
import type { Seeds } from "../sim/frontends/campaign/plan.ts";
import { needed } from "../sim/frontends/shrink/ddmin.ts";
import { RunFailure } from "./failure.ts";
import { drawing, replaying } from "./faults/draws.ts";
import type { Acted } from "./faults/injector.ts";
import { type Kind, mixOf, sizeFor } from "./faults/kinds.ts";
import { Workspace } from "./processes/workspace.ts";
import { counted, describeCounts, describeStart, explanation, headline } from "./report.ts";
import { type Commands, type Plan, type Result, run } from "./run.ts";
import { loadSchedule, saveSchedule, type Schedule } from "./schedule.ts";

export interface Options extends Commands {
  readonly seeds: Seeds;
  readonly kinds: readonly Kind[];
  readonly replay: string | undefined;
  readonly shrink: boolean;
  readonly repeats: number | undefined;
  readonly out: string | undefined;
  readonly verbose: boolean;
}

const [PASSED, FAILED, NOT_RUN] = [0, 1, 2];
const REPEATS = 3;
/** Unless the user asks for repeats, a failure is repeated only as often as fits into this time. */
const REPEATS_WITHIN_MS = 15_000;
/** Timing is real, so shrinking gives a smaller schedule so many runs to fail. */
const SHRINK_RUNS = 2;

const say = (text: string): void => void process.stdout.write(`${text}\n`);
const sayStart = (acted: Acted): void => say(describeStart(acted));

/** Returns the command's exit status. */
export async function runSession(options: Options): Promise<number> {
  try {
    const schedule = options.replay === undefined ? undefined : loadSchedule(options.replay);
    const session = new Session(options);
    if (schedule !== undefined) return await session.replay(schedule);
    return await (options.program.length === 0 ? session.serve() : session.search());
  } catch (error) {
    const text = error instanceof RunFailure ? error.message : ((error as Error).stack ?? "");
    process.stderr.write(`error: ${printableLines(text)}\n`);
    return NOT_RUN;
  }
}

class Session {
  readonly #options: Options;
  readonly #workspace = new Workspace();
  #hasFailed = false;
  /** Set while the cluster serves. */
  #stopServing: (() => void) | undefined;

  constructor(options: Options) {
    this.#options = options;
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
      process.on(signal, () => {
        const stop = this.#stopServing;
        this.#stopServing = undefined;
        // The workspace cleans up at the exit.
        if (stop === undefined)
          process.exit(this.#hasFailed ? FAILED : 128 + constants.signals[signal]);
        stop();
      });
    }
  }

  async serve(): Promise<number> {
    const { seeds, kinds } = this.#options;
    const serve = (pd: string): Promise<void> => {
      const faults = kinds.length > 0 ? `with the faults of seed ${seeds.first}` : "without faults";
      say(`Serving at ${pd}, ${faults}. Ctrl-C stops.`);
      return new Promise((resolve) => (this.#stopServing = resolve));
    };
    const draw = kinds.length > 0 ? drawing(seeds.first, { kinds, round: 0 }) : undefined;
    const result = await this.#run({
      ...sizeFor(kinds),
      draw,
      showsOutput: true,
      onActed: sayStart,
      serve,
    });
    say(
      result.failure
        ? headline("Stopped", result) + explanation(result)
        : `Stopped (${describeCounts(result.counts)}).`,
    );
    return result.failure ? FAILED : PASSED;
  }

  async search(): Promise<number> {
    const { seeds, kinds, verbose, out } = this.#options;
    const totals = new Map<Kind, number>();
    for (let seed = seeds.first; seed <= seeds.last; seed++) {
      const mix = mixOf(seed, kinds);
      const size = sizeFor(mix.kinds);
      const draw = kinds.length > 0 ? drawing(seed, mix) : undefined;
      const showsOutput = verbose || draw === undefined;
      const result = await this.#run({
        ...size,
        draw,
        showsOutput,
        ...(verbose && { onActed: sayStart }),
      });
      say(
        headline(`seed ${seed}`, result) + (verbose || result.failure ? explanation(result) : ""),
      );
      if (result.failure !== undefined)
        return this.#examine(
          { ...size, faults: result.faults },
          result,
          out ?? `chaos-${seed}.json`,
        );
      for (const [kind, count] of result.counts) totals.set(kind, (totals.get(kind) ?? 0) + count);
    }
    if (seeds.last > seeds.first)
      say(`All ${seeds.last - seeds.first + 1} runs passed (${describeCounts(totals)}).`);
    return PASSED;
  }

  async replay(schedule: Schedule): Promise<number> {
    const { replay = "", repeats = REPEATS, shrink, out } = this.#options;
    const failures = await this.#repeat(schedule, repeats, true);
    if (failures.length === 0) return PASSED;
    if (shrink && (await this.#needsFaults(schedule)))
      await this.#shrink(schedule, failures[0]!, out ?? shrunkPath(replay));
    return FAILED;
  }

  /** Saves a failed run, and finds out whether it needs its faults and how often it repeats. */
  async #examine(schedule: Schedule, result: Result, path: string): Promise<number> {
    const { repeats, shrink, kinds } = this.#options;
    this.#hasFailed = true;
    if (schedule.faults.length === 0) {
      if (kinds.length > 0)
        say(`\nThe ${result.failure!.step} fails without faults: none had acted.`);
      return FAILED;
    }
    say("");
    this.#save(path, schedule);
    if (!(await this.#needsFaults(schedule))) return FAILED;
    const count = repeats ?? Math.min(REPEATS, Math.floor(REPEATS_WITHIN_MS / result.ms));
    if (shrink) await this.#shrink(schedule, result, shrunkPath(path));
    else if (count > 0) await this.#repeat(schedule, count, false);
    else say("Timing is real, so the failure may not repeat. A replay tells how often it does.");
    return FAILED;
  }

  async #needsFaults(schedule: Schedule): Promise<boolean> {
    const result = await this.#rerun({ ...schedule, faults: [] });
    if (result.failure === undefined) say("A run without faults passed.");
    else
      say(
        `The ${result.failure.step} also fails without faults: it ${result.failure.problem}.${explanation(result)}`,
      );
    return result.failure === undefined;
  }

  /** Returns the runs that have failed. */
  async #repeat(schedule: Schedule, count: number, tellsEach: boolean): Promise<readonly Result[]> {
    const failures: Result[] = [];
    for (let i = 1; i <= count; i++) {
      const result = await this.#rerun(schedule);
      if (result.failure !== undefined) failures.push(result);
      this.#hasFailed ||= failures.length > 0;
      if (tellsEach)
        say(
          headline(`replay ${i}`, result) +
            (failures[0] === result ? `${explanation(result)}\n` : ""),
        );
    }
    say(`The schedule failed in ${failures.length} of ${counted(count, "replay")}.`);
    return failures;
  }

  async #shrink(schedule: Schedule, first: Result, path: string): Promise<void> {
    let smallest = first;
    const fails = async (faults: Schedule["faults"]): Promise<boolean> => {
      for (let i = 0; i < SHRINK_RUNS && faults.length > 0; i++) {
        const result = await this.#rerun({ ...schedule, faults });
        if (
          result.failure?.step !== first.failure!.step ||
          result.failure.problem !== first.failure!.problem
        )
          continue;
        smallest = result;
        say(`It still fails with ${counted(faults.length, "fault")}.`);
        return true;
      }
      return false;
    };
    const faults = await needed(schedule.faults, async (candidates) => {
      for (const [i, candidate] of candidates.entries()) if (await fails(candidate)) return i;
      return -1;
    });
    say(
      `${headline(`shrunk to ${faults.length} of ${counted(schedule.faults.length, "fault")}`, smallest)}${explanation(smallest)}\n`,
    );
    this.#save(path, { ...schedule, faults });
    await this.#repeat({ ...schedule, faults }, this.#options.repeats ?? REPEATS, false);
  }

  #save(path: string, schedule: Schedule): void {
    const { setup, check, timeoutMs, program } = this.#options;
    try {
      saveSchedule(path, schedule);
    } catch (error) {
      return say(`The faults cannot be saved in ${printable(path)}: ${problemOf(error)}`);
    }
    const words = [
      ...["--replay", path, "--timeout", String(timeoutMs / 1000)],
      ...(setup === undefined ? [] : ["--setup", setup]),
      ...(check === undefined ? [] : ["--check", check]),
      ...["--", ...program],
    ];
    say("The faults are saved. This applies them again, and with --shrink it looks for fewer:");
    return say(`  rutile chaos ${printableLines(words.map((word) => shellWord(word)).join(" "))}`);
  }

  #rerun({ stores, members, faults }: Schedule): Promise<Result> {
    const { verbose } = this.#options;
    return this.#run({
      stores,
      members,
      draw: replaying(faults),
      showsOutput: verbose,
      ...(verbose && { onActed: sayStart }),
    });
  }

  #run(plan: Plan): Promise<Result> {
    return run(this.#workspace, this.#options, plan);
  }
}

const shrunkPath = (path: string): string => `${path.replace(/\.json$/, "")}.shrunk.json`;
