/**
 * Runs the seeds, `--jobs` of them at once. The first failure cancels the other runs, unless the
 * user has asked to keep going. The reruns of a failure begin when no seed runs any more.
 */
import type { Size } from "../cluster/cluster.ts";
import { RunFailure } from "../failure.ts";
import { type Draw, drawing, replaying, sparedBy } from "../faults/draws.ts";
import { type Mix, mixOf, sizeFor } from "../faults/kinds.ts";
import { NO_COVERAGE } from "../faults/traffic/coverage.ts";
import { describeStall, headline } from "../report.ts";
import type { Result } from "../run.ts";
import { failureAdvice, noFaultAdvice, noRequestAdvice } from "./advice.ts";
import { beside, keepOutput, keepSchedule, replayAdvice, schedulePathOf } from "./files.ts";
import { FAILED, NO_VERDICT, PASSED } from "./options.ts";
import { DEFAULT_REPEATS, type Finding, passesWithoutFaults, repeat, shrink } from "./reruns.ts";
import type { Runner } from "./runner.ts";
import { describeGroups, groupsOf, Summary } from "./summary.ts";

/** Unless the user asks for repeats, a failure is repeated only as often as fits into this time. */
const REPEATS_WITHIN_MS = 15_000;
/** A finding holds the output of its run, so only so many are kept for reruns. */
const MAX_FINDINGS = 20;

export class Search {
  readonly #runner: Runner;
  readonly #summary = new Summary();
  /** The failures that were the first of a group. */
  readonly #findings: Finding[] = [];
  #nextSeed: number;
  #isStopped = false;

  constructor(runner: Runner) {
    this.#runner = runner;
    this.#nextSeed = runner.options.seeds.first;
  }

  /** Returns the command's status. */
  async run(): Promise<number> {
    const { options, terminal } = this.#runner;
    const jobs = await Promise.allSettled(
      Array.from({ length: options.jobs ?? 1 }, () => this.#takeSeeds()),
    );
    for (const job of jobs) if (job.status === "rejected") throw job.reason;
    const hasTested =
      options.kinds.length === 0 || this.#summary.hasFaults || this.#runner.hasFailed;
    try {
      await this.#examine(this.#findings);
    } finally {
      if (!this.#isStopped) for (const line of this.#summary.lines(hasTested)) terminal.say(line);
    }
    if (this.#runner.hasFailed) return FAILED;
    if (!hasTested) throw new RunFailure(noFaultAdvice(options));
    return this.#summary.lacksVerdict ? NO_VERDICT : PASSED;
  }

  async #takeSeeds(): Promise<void> {
    const { options, terminal } = this.#runner;
    while (!this.#isStopped && this.#nextSeed <= options.seeds.last) {
      const seed = this.#nextSeed++;
      try {
        await this.#runSeed(seed);
      } catch (error) {
        // The run was cancelled.
        if (this.#isStopped) return;
        // Before the first verdict the cause is probably in the command, and would fail all seeds.
        if (!(error instanceof RunFailure && options.keepGoing && this.#summary.verdicts > 0)) {
          this.#stop();
          throw error;
        }
        terminal.sayError(`seed ${seed}: ${error.message}`);
        this.#summary.addWithoutVerdict(seed);
      }
    }
  }

  async #runSeed(seed: number): Promise<void> {
    const runner = this.#runner;
    const { kinds, verbose, keepGoing } = runner.options;
    const name = `seed ${seed}`;
    const mix = mixOf(seed, kinds);
    const size = sizeFor(mix.kinds);
    const result = await this.#runMix(name, seed, mix);
    if (this.#isStopped) return;
    const { failure, faults, wasUnused } = result;
    const [groups, known] = [groupsOf(result), this.#summary.groups];
    const isNewFailure = failure !== undefined && groups.some((group) => !known.has(group));
    const details = verbose || wasUnused || isNewFailure ? runner.explain(result, known) : "";
    runner.terminal.say(headline(name, result) + details + (details && failure ? "\n" : ""));
    if (details === "" && failure?.tests.length)
      runner.terminal.say(`  Failed again: ${describeGroups(groups)}`);
    if (details === "" && failure?.stall)
      runner.terminal.say(`  ${describeStall(failure.stall)[0]}`);
    const path = schedulePathOf(runner.options, seed);
    if (failure !== undefined) keepOutput(runner, beside(path, ".output.log"), result);
    if (wasUnused) throw new RunFailure(noRequestAdvice(runner.options, result));
    this.#summary.add(seed, result);
    if (failure === undefined) return;
    runner.hasFailed = true;
    this.#keep({ result, schedule: { ...size, faults }, path }, isNewFailure);
    if (!keepGoing) this.#stop();
  }

  /** A seed may spare all requests of a short program. It then runs again, and spares none. */
  async #runMix(name: string, seed: number, mix: Mix): Promise<Result> {
    const size = sizeFor(mix.kinds);
    if (mix.kinds.length === 0) return this.#runWithoutFaults(name, size);
    const result = await this.#runner.run(name, size, () => this.#drawing(seed, mix));
    const { failure, faults, wasUnused } = result;
    const passedWithoutFault = failure === undefined && !wasUnused && faults.length === 0;
    if (this.#isStopped || !passedWithoutFault || sparedBy(seed, mix) === 0) return result;
    return this.#runner.run(name, size, () => this.#drawing(seed, mix, 0));
  }

  /** With TiDB, relays only watch whether a statement arrives. */
  async #runWithoutFaults(name: string, size: Size): Promise<Result> {
    const draw = this.#runner.options.tidb === undefined ? undefined : replaying([]);
    const result = await this.#runner.run(name, size, () => draw);
    return { ...result, coverage: NO_COVERAGE, lateRequests: 0 };
  }

  #drawing(seed: number, mix: Mix, spared?: number): Draw {
    const draw = drawing(seed, mix, spared);
    return (place) => {
      this.#summary.omissions.note(place.target, mix);
      return draw(place);
    };
  }

  #keep(finding: Finding, isNew: boolean): void {
    const { options, terminal } = this.#runner;
    const { result, schedule, path } = finding;
    if (isNew && this.#findings.length < MAX_FINDINGS) this.#findings.push(finding);
    if (schedule.faults.length === 0) {
      if (options.kinds.length > 0)
        terminal.say(`The ${result.failure!.step} fails without faults.`);
    } else if (keepSchedule(this.#runner, path, schedule) && isNew)
      terminal.say(replayAdvice(options, path));
    if (options.keepGoing && isNew) terminal.say("");
  }

  #stop(): void {
    this.#isStopped = true;
    this.#runner.cancelAll();
  }

  /** Finds out whether the failures need their faults, and then repeats or shrinks them. */
  async #examine(findings: readonly Finding[]): Promise<void> {
    const runner = this.#runner;
    const { options, terminal } = runner;
    const [first] = findings;
    if (first === undefined) return;
    // A run without faults has failed already. With --jobs, another run may have caused that.
    const needsNoFault = findings.some(({ schedule }) => schedule.faults.length === 0);
    if (needsNoFault && (options.jobs ?? 1) === 1) return;
    if (options.kinds.length === 0 || !(await passesWithoutFaults(runner, first))) return;
    for (const finding of findings)
      if (finding.schedule.faults.length > 0) await this.#rerun(finding);
    const results = findings.map(({ result }) => result);
    for (const line of failureAdvice(options, results)) terminal.say(line);
  }

  async #rerun(finding: Finding): Promise<void> {
    const runner = this.#runner;
    const { options, terminal } = runner;
    const { result, schedule, path } = finding;
    if (options.keepGoing) {
      if (options.shrink === undefined && options.repeats === undefined) return;
      terminal.say(
        `\nThe failure ${result.failure!.tests.length > 0 ? "of" : "with"} ${describeGroups(groupsOf(result))}:`,
      );
    }
    const affordable = Math.min(DEFAULT_REPEATS, Math.floor(REPEATS_WITHIN_MS / result.ms));
    const count = options.repeats ?? affordable;
    if (options.shrink) await shrink(runner, finding, beside(path, ".shrunk.json"));
    else if (count > 0) await repeat(runner, schedule, count);
    else
      terminal.say(
        "Timing is real, so the failure may not repeat. A replay tells how often it does.",
      );
  }
}
