/** All runs of one command: the seeds or a replay, and the reruns that follow a failure. */
import { constants } from "node:os";
import { printable, printableLines } from "../runtime/printable.ts";
import { problemOf } from "../runtime/problem.ts";
import { shellWord } from "../runtime/system.ts";
import type { Seeds } from "../sim/frontends/campaign/plan.ts";
import { needed } from "../sim/frontends/shrink/ddmin.ts";
import type { Size } from "./cluster/cluster.ts";
import { RunFailure } from "./failure.ts";
import { type Draw, drawing, replaying } from "./faults/draws.ts";
import type { Acted } from "./faults/injector.ts";
import { type Kind, mixOf, sizeFor } from "./faults/kinds.ts";
import { Workspace } from "./processes/workspace.ts";
import { counted, describeCounts, describeStart, explanation, headline } from "./report.ts";
import { type Commands, type Result, run } from "./run.ts";
import { checkWritable, loadSchedule, saveSchedule, type Schedule } from "./schedule.ts";

export interface Options extends Commands {
  readonly seeds: Seeds;
  readonly kinds: readonly Kind[];
  readonly replay?: string;
  readonly shrink?: true;
  readonly repeats?: number;
  readonly out?: string;
  readonly verbose?: true;
}

const PASSED = 0;
const FAILED = 1;
const NOT_RUN = 2;
const REPEATS = 3;
/** Unless the user asks for repeats, a failure is repeated only as often as fits into this time. */
const REPEATS_WITHIN_MS = 15_000;
/** Timing is real, so shrinking gives a smaller schedule so many runs to fail. */
const SHRINK_RUNS = 2;

const say = (text: string): void => void process.stdout.write(`${text}\n`);
const sayStart = (acted: Acted): void => say(describeStart(acted));

/** Returns the command's exit status. */
export async function runSession(options: Options): Promise<number> {
  let session: Session | undefined;
  try {
    if (options.out !== undefined) checkWritable(options.out);
    const schedule = options.replay === undefined ? undefined : loadSchedule(options.replay);
    session = new Session(options);
    if (schedule !== undefined) return await session.replay(schedule);
    return await (options.program.length === 0 ? session.serve() : session.search());
  } catch (error) {
    const text = error instanceof RunFailure ? error.message : ((error as Error).stack ?? "");
    process.stderr.write(`error: ${printableLines(text)}\n`);
    return session?.hasFailed === true ? FAILED : NOT_RUN;
  }
}

class Session {
  /** Once the program has failed, that is the status, whatever becomes of the reruns. */
  hasFailed = false;
  readonly #options: Options;
  readonly #workspace = new Workspace();
  #isServing = false;

  constructor(options: Options) {
    this.#options = options;
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
      // The workspace cleans up at the exit.
      process.on(signal, () => {
        if (!this.#isServing)
          process.exit(this.hasFailed ? FAILED : 128 + constants.signals[signal]);
        this.#isServing = false;
      });
    }
  }

  async serve(): Promise<number> {
    const { seeds, kinds } = this.#options;
    const draw = kinds.length > 0 ? drawing(seeds.first, { kinds, round: 0 }) : undefined;
    const serve = (pd: string): (() => boolean) => {
      const faults = draw ? `with the faults of seed ${seeds.first}` : "without faults";
      say(`Serving at ${pd}, ${faults}. Ctrl-C stops.`);
      this.#isServing = true;
      return () => !this.#isServing;
    };
    const plan = { ...sizeFor(kinds), draw, showsOutput: true, onActed: sayStart, serve };
    const result = await run(this.#workspace, this.#options, plan);
    say(headline("Stopped", result) + explanation(result));
    return result.failure ? FAILED : PASSED;
  }

  async search(): Promise<number> {
    const { seeds, kinds, verbose, out } = this.#options;
    const totals = new Map<Kind, number>();
    for (let seed = seeds.first; seed <= seeds.last; seed++) {
      const mix = mixOf(seed, kinds);
      const size = sizeFor(mix.kinds);
      const result = await this.#run(size, kinds.length > 0 ? drawing(seed, mix) : undefined);
      const { failure, faults, counts } = result;
      say(headline(`seed ${seed}`, result) + (verbose || failure ? explanation(result) : ""));
      if (failure) return this.#examine({ ...size, faults }, result, out ?? `chaos-${seed}.json`);
      for (const [kind, count] of counts) totals.set(kind, (totals.get(kind) ?? 0) + count);
    }
    const count = seeds.last - seeds.first + 1;
    if (count > 1) say(`All ${count} runs passed (${describeCounts(totals)}).`);
    return PASSED;
  }

  async replay(schedule: Schedule): Promise<number> {
    const { replay = "", repeats = REPEATS, shrink, out } = this.#options;
    const failed = await this.#repeat(schedule, repeats, true);
    if (failed === undefined) return PASSED;
    if (failed.faults.length === 0) say(`The ${failed.failure!.step} fails without faults.`);
    else if (shrink && (await this.#needsFaults(schedule)))
      await this.#shrink(schedule, failed, out ?? shrunkPath(replay));
    return FAILED;
  }

  /** Saves a failed run, and finds out whether it needs its faults and how often it repeats. */
  async #examine(schedule: Schedule, result: Result, path: string): Promise<number> {
    const { repeats, shrink, kinds } = this.#options;
    this.hasFailed = true;
    if (schedule.faults.length === 0) {
      if (kinds.length > 0) say(`\nThe ${result.failure!.step} fails without faults.`);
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

  async #needsFaults(size: Size): Promise<boolean> {
    const result = await this.#run(size, replaying([]));
    const { failure } = result;
    if (failure === undefined) say("A run without faults passed.");
    else
      say(
        `The ${failure.step} also fails without faults: it ${failure.problem}.${explanation(result)}`,
      );
    return failure === undefined;
  }

  /** Returns the first run that has failed. */
  async #repeat(
    schedule: Schedule,
    count: number,
    tellsEach: boolean,
  ): Promise<Result | undefined> {
    let first: Result | undefined;
    let failures = 0;
    for (let i = 1; i <= count; i++) {
      const result = await this.#run(schedule, replaying(schedule.faults));
      if (result.failure !== undefined && failures++ === 0) first = result;
      this.hasFailed ||= failures > 0;
      const details = result === first || this.#options.verbose ? `${explanation(result)}\n` : "";
      if (tellsEach) say(headline(`replay ${i}`, result) + details);
    }
    say(`The schedule failed in ${failures} of ${counted(count, "replay")}.`);
    return first;
  }

  async #shrink(schedule: Schedule, first: Result, path: string): Promise<void> {
    let smallest = first;
    const symptom = ({ failure }: Result): string => `${failure?.step} ${failure?.problem}`;
    const faults = await needed(schedule.faults, async (candidates) => {
      for (const [index, fewer] of candidates.entries()) {
        for (let i = 0; i < SHRINK_RUNS && fewer.length > 0; i++) {
          const result = await this.#run(schedule, replaying(fewer));
          if (symptom(result) !== symptom(first)) continue;
          smallest = result;
          say(`It still fails with ${counted(fewer.length, "fault")}.`);
          return index;
        }
      }
      return -1;
    });
    const name = `shrunk to ${faults.length} of ${counted(schedule.faults.length, "fault")}`;
    say(`${headline(name, smallest)}${explanation(smallest)}\n`);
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
    const words = ["--replay", path, "--timeout", String(timeoutMs / 1000)];
    if (setup !== undefined) words.push("--setup", setup);
    if (check !== undefined) words.push("--check", check);
    words.push("--", ...program);
    say("The faults are saved. This applies them again, and with --shrink it looks for fewer:");
    return say(`  rutile chaos ${printableLines(words.map((word) => shellWord(word)).join(" "))}`);
  }

  #run({ stores, members }: Size, draw: Draw | undefined): Promise<Result> {
    const { verbose } = this.#options;
    const shown = { showsOutput: verbose ?? !draw, onActed: verbose ? sayStart : undefined };
    return run(this.#workspace, this.#options, { stores, members, draw, ...shown });
  }
}

const shrunkPath = (path: string): string => `${path.replace(/\.json$/, "")}.shrunk.json`;
