/**
 * One run: a new cluster, TiDB if the user asks for it, the setup, the program under faults, and
 * the check.
 */
import { awakeMs, suspendedMs } from "./clock.ts";
import { Cluster, type Size } from "./cluster/cluster.ts";
import { resolveLocks } from "./cluster/locks.ts";
import type { Protection } from "./cluster/protections.ts";
import type { Settings } from "./cluster/settings.ts";
import { RunFailure } from "./failure.ts";
import { type Acted, type Draw, type Injected, Injection } from "./faults/injection.ts";
import type { Silence } from "./faults/traffic/activity.ts";
import type { Addresses, Variables } from "./processes/environment.ts";
import { type FailedTest, failedTests } from "./processes/failed-tests.ts";
import { lastLines } from "./processes/output.ts";
import { type Launch, type OutputMode, runProgram } from "./processes/program.ts";
import { Workspace } from "./processes/workspace.ts";
import type { Bootstrap } from "./tidb/bootstrap.ts";

/** What all runs of one command have in common. */
export interface Subject {
  /** Empty if the cluster only serves. */
  readonly program: readonly string[];
  readonly setup: string | undefined;
  readonly check: string | undefined;
  readonly timeoutMs: number;
  readonly variables: Variables;
  readonly settings: Settings;
  /** Without it, TiDB creates its system tables in each run. */
  readonly bootstrap?: Bootstrap | undefined;
}

export interface Plan {
  readonly size: Size;
  /** Without it the run has no relay. */
  readonly draw: Draw | undefined;
  readonly outputMode: OutputMode;
  readonly onActed: ((acted: Acted) => void) | undefined;
  /** Takes the place of the program. Returns a test of whether the cluster is to stop. */
  readonly serve?: ((addresses: Addresses) => () => boolean) | undefined;
}

export type Step = "setup" | "program" | "check";

export interface Failure {
  readonly step: Step;
  /** Such as `exited with status 1`. */
  readonly problem: string;
  readonly isTimeout: boolean;
  readonly tests: readonly FailedTest[];
  /** What the step was doing when the timeout came. */
  readonly stall?: Stall | undefined;
}

export interface Stall {
  readonly timeoutMs: number;
  /** Undefined unless the relays have watched the step. */
  readonly requests: Silence | undefined;
  /** The time since the step last printed. Infinite if none of its output is known. */
  readonly outputMs: number;
}

export interface Result extends Injected {
  /** Undefined if the run has passed. */
  readonly failure: Failure | undefined;
  /** What each step has printed, in order, unless the output was only shown. */
  readonly outputs: ReadonlyMap<Step, Buffer>;
  /** Whether a relay was there and has seen no request of the program. */
  readonly wasUnused: boolean;
  readonly protections: ReadonlySet<Protection>;
  /** For how long this process has stood still during the run. */
  readonly suspendedMs: number;
  readonly ms: number;
}

export interface Progress {
  readonly stage: Step | "starting" | "starting TiDB" | "recovering";
  readonly ms: number;
  readonly requests: number;
  readonly faults: number;
}

/** The shell has not found a command. */
const NOT_FOUND = "exited with status 127";

export class Run {
  readonly #subject: Subject;
  readonly #plan: Plan;
  readonly #workspace = new Workspace();
  readonly #cluster: Cluster;
  readonly #injection: Injection;
  readonly #outputs = new Map<Step, Buffer>();
  readonly #startMs = awakeMs();
  #stage: Progress["stage"] = "starting";

  constructor(subject: Subject, plan: Plan) {
    const { draw, onActed, serve } = plan;
    const timeoutMs = serve ? Infinity : subject.timeoutMs;
    this.#subject = subject;
    this.#plan = plan;
    this.#cluster = new Cluster(this.#workspace, subject.settings);
    this.#injection = new Injection(this.#cluster, { draw, timeoutMs, onActed });
  }

  get progress(): Progress {
    const { requests, acted: faults } = this.#injection;
    return { stage: this.#stage, ms: awakeMs() - this.#startMs, requests, faults };
  }

  /** Rejects with a `RunFailure` if the run says nothing about the program. */
  async perform(): Promise<Result> {
    const { size, draw } = this.#plan;
    const suspendedBeforeMs = suspendedMs();
    try {
      await this.#cluster.open(size, draw && this.#injection.intercept);
      await this.#startTidb();
      await this.#setUp();
      let failure = await this.#runProgram();
      const wasUnused = draw !== undefined && this.#injection.requests === 0;
      await this.#recover(failure);
      failure ??= await this.#check();
      if (failure !== undefined) await this.#cluster.verifyFitness();
      // The search for a cycle or for failed tests can keep this process busy, which the clock
      // takes for a suspension.
      const stoodStillMs = suspendedMs() - suspendedBeforeMs;
      return {
        ...this.#injection.result(failure !== undefined),
        failure: failure && { ...failure, tests: failedTests(this.#outputs.get(failure.step)) },
        wasUnused,
        protections: await this.#cluster.protections(),
        outputs: this.#outputs,
        suspendedMs: stoodStillMs,
        ms: this.progress.ms,
      };
    } finally {
      await this.#cluster.close();
      void this.#injection.heal();
      this.#workspace.clear();
    }
  }

  /** Makes `perform` end its processes and reject. */
  cancel(): void {
    this.#cluster.problem ??= "the run was cancelled";
  }

  async #startTidb(): Promise<void> {
    const { tidb } = this.#subject.settings;
    if (tidb === undefined) return;
    this.#stage = "starting TiDB";
    const { bootstrap } = this.#subject;
    const start = (): Promise<void> => this.#cluster.startTidb(tidb);
    await (bootstrap === undefined ? start() : bootstrap.around(this.#cluster.pd, start));
  }

  async #setUp(): Promise<void> {
    const { setup } = this.#subject;
    if (setup === undefined) return;
    const failure = await this.#launch("setup", setup, this.#newDeadline());
    if (failure !== undefined) {
      await this.#cluster.verifyFitness();
      throw this.#unusable(failure);
    }
    await resolveLocks(this.#cluster.pd, []);
  }

  async #runProgram(): Promise<Failure | undefined> {
    const { serve } = this.#plan;
    this.#injection.start();
    if (serve === undefined)
      return this.#launch("program", this.#subject.program, () => this.#injection.isOverdue());
    await this.#cluster.waitFor(serve(this.#cluster.addresses), Infinity);
    return undefined;
  }

  /** Ends the faults and resolves the locks, if the check or a report needs that. */
  async #recover(failure: Failure | undefined): Promise<void> {
    const hasCheck = this.#subject.check !== undefined;
    const isReported = failure !== undefined || this.#plan.outputMode !== "kept";
    if (!hasCheck && !isReported) return;
    this.#stage = "recovering";
    // A change of a region is recorded only when it is complete, and its client may not wait.
    await this.#injection.heal();
    if (!hasCheck && this.#injection.acted === 0) return;
    await this.#cluster.ready();
    await resolveLocks(this.#cluster.pd, this.#injection.undecided());
  }

  async #check(): Promise<Failure | undefined> {
    const { check } = this.#subject;
    if (check === undefined) return undefined;
    const failure = await this.#launch("check", check, this.#newDeadline());
    if (failure?.problem === NOT_FOUND) throw this.#unusable(failure);
    return failure;
  }

  async #launch(
    step: Step,
    command: Launch["command"],
    isOverdue: () => boolean,
  ): Promise<Failure | undefined> {
    const cluster = this.#cluster;
    const { variables, timeoutMs } = this.#subject;
    const overdue = `was ended after the timeout of ${timeoutMs / 1000} s, which --timeout sets`;
    this.#stage = step;
    const isWatched = step === "program" && this.#plan.draw !== undefined;
    let stall: Stall | undefined;
    const { problem, output } = await runProgram(this.#workspace, {
      command,
      variables,
      addresses: cluster.addresses,
      outputMode: this.#plan.outputMode,
      mustEnd: (outputMs) => {
        if (cluster.problem !== undefined || !isOverdue()) return cluster.problem;
        stall ??= {
          timeoutMs,
          outputMs,
          requests: isWatched ? this.#injection.silence : undefined,
        };
        return overdue;
      },
    });
    if (cluster.problem !== undefined) throw new RunFailure(cluster.problem);
    this.#outputs.set(step, output);
    if (problem === undefined) return undefined;
    return { step, problem, isTimeout: problem === overdue, tests: [], stall };
  }

  /** Returns a test of whether the timeout has passed since this call. */
  #newDeadline(): () => boolean {
    const endMs = awakeMs() + this.#subject.timeoutMs;
    return () => awakeMs() > endMs;
  }

  /** The error for a setup or a check that does not work. */
  #unusable({ step, problem }: Failure): RunFailure {
    const lines = lastLines(this.#outputs.get(step));
    return new RunFailure([`the ${step} ${problem}`, ...lines].join("\n"));
  }
}
