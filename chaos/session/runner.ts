/** Makes the runs of one command, and shows those in progress. */
import type { Size } from "../cluster/cluster.ts";
import { hasKeyspaces, readSettings } from "../cluster/settings.ts";
import { RunFailure } from "../failure.ts";
import type { Acted, Draw } from "../faults/injection.ts";
import { variablesOf } from "../processes/environment.ts";
import type { OutputMode } from "../processes/program.ts";
import { describeProgress, describeStart, explanation, seconds } from "../report.ts";
import { type Plan, type Result, Run, type Subject } from "../run.ts";
import { Bootstrap } from "../tidb/bootstrap.ts";
import type { Options } from "./options.ts";
import type { Terminal } from "./terminal.ts";

export class Runner {
  readonly options: Options;
  readonly terminal: Terminal;
  /** Once the program has failed, that is the status, whatever becomes of later runs. */
  hasFailed = false;
  readonly #subject: Subject;
  readonly #outputMode: OutputMode;
  /** The runs in progress, with their names. */
  readonly #runs = new Map<Run, string>();

  constructor(options: Options, terminal: Terminal) {
    const { program, setup, check, timeoutMs, env = [], kinds, verbose } = options;
    const settings = readSettings(options);
    this.options = options;
    this.terminal = terminal;
    const variables = variablesOf(env, settings.tidb !== undefined);
    // With API version 2, TiDB's keys lie outside all keyspaces, where no client can copy them.
    const bootstrap = hasKeyspaces(settings) ? undefined : new Bootstrap();
    this.#subject = { program, setup, check, timeoutMs, settings, variables, bootstrap };
    const onlyProvidesCluster = kinds.length === 0 || program.length === 0;
    this.#outputMode = onlyProvidesCluster ? "shown" : verbose ? "both" : "kept";
    // The line of progress would overwrite output that does not end a line.
    if (this.#outputMode === "kept") terminal.showProgress(() => this.#describeRuns());
  }

  /**
   * Makes a run with the faults of `newDraw`. A suspension fails the program's requests, so a run
   * that fails after one is made once more.
   */
  async run(name: string, size: Size, newDraw: () => Draw | undefined): Promise<Result> {
    const prefix = (this.options.jobs ?? 1) > 1 ? `${name}:` : "";
    const sayActed = (acted: Acted): void => this.terminal.say(prefix + describeStart(acted));
    const onActed = this.options.verbose && sayActed;
    for (let isRepeat = false; ; isRepeat = true) {
      const result = await this.perform(name, { size, draw: newDraw(), onActed });
      if (result.failure === undefined || result.suspendedMs === 0) return result;
      const cause = `rutile chaos was suspended or got no processor for ${seconds(result.suspendedMs)}`;
      if (isRepeat) throw new RunFailure(`${cause}, so the run says nothing about the program`);
      this.terminal.say(`${name}: ${cause}, so the run is repeated`);
    }
  }

  async perform(name: string, plan: Omit<Plan, "outputMode">): Promise<Result> {
    const run = new Run(this.#subject, { ...plan, outputMode: this.#outputMode });
    this.#runs.set(run, name);
    try {
      return await run.perform();
    } finally {
      this.#runs.delete(run);
    }
  }

  cancelAll(): void {
    for (const run of this.#runs.keys()) run.cancel();
  }

  /** The details of a run, without output that the user has seen already. */
  explain(result: Result, knownTests?: ReadonlySet<string>): string {
    return explanation(result, this.#outputMode === "kept", knownTests);
  }

  #describeRuns(): string {
    const isShort = this.#runs.size > 1;
    const describe = ([run, name]: [Run, string]): string =>
      describeProgress(name, run.progress, isShort);
    return [...this.#runs].map(describe).join(" | ");
  }
}
