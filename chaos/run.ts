/** One run: a new cluster, the setup, the program under faults, and the check. */
import { Cluster, type Size } from "./cluster/cluster.ts";
import { resolveLocks } from "./cluster/locks.ts";
import { RunFailure } from "./failure.ts";
import type { Fault } from "./faults/choices.ts";
import type { Draw } from "./faults/draws.ts";
import { type Acted, Injector } from "./faults/injector.ts";
import type { Kind } from "./faults/kinds.ts";
import { describeTarget, fateOf, keyText } from "./faults/text.ts";
import { type Ending, type Launch, runProgram } from "./processes/program.ts";
import type { Workspace } from "./processes/workspace.ts";
import { MAX_FAULTS } from "./schedule.ts";

export interface Commands {
  /** Empty if the cluster only serves. */
  readonly program: readonly string[];
  readonly setup?: string | undefined;
  readonly check?: string | undefined;
  readonly timeoutMs: number;
}

export interface Plan extends Size {
  /** Without it the run has no relay. */
  readonly draw: Draw | undefined;
  readonly showsOutput: boolean;
  readonly onActed: ((acted: Acted) => void) | undefined;
  /** Takes the place of the program. Returns a test of whether the cluster is to stop. */
  readonly serve?: (pd: string) => () => boolean;
}

export interface Result {
  /** Undefined if the run has passed. */
  readonly failure: (Ending & { readonly step: "program" | "check" }) | undefined;
  readonly faults: readonly Fault[];
  readonly counts: ReadonlyMap<Kind, number>;
  readonly last: readonly Acted[];
  /** Lines about commits that have failed without a fault of their own, and about a cycle. */
  readonly others: readonly string[];
  readonly anomaly: readonly string[];
  /** Whether a relay was there and has seen no request. */
  readonly wasUnused: boolean;
  readonly ms: number;
}

const MAX_LISTED = 30;
const MAX_OTHERS = 5;
/** The shell has not found a command. */
const NOT_FOUND = "exited with status 127";
/** A program counts as hung only after so long without a fault. Locks live for up to 20 s. */
const CALM_MS = 30_000;

export async function run(workspace: Workspace, commands: Commands, plan: Plan): Promise<Result> {
  const { program, setup, check, timeoutMs } = commands;
  const { draw, serve, showsOutput } = plan;
  const startMs = performance.now();
  const cluster = new Cluster(workspace);
  const faults: Fault[] = [];
  const last: Acted[] = [];
  const counts = new Map<Kind, number>();
  const injector = new Injector(cluster, (acted) => {
    const { fault } = acted;
    if (faults.length < MAX_FAULTS) faults.push(fault);
    if (last.push(acted) > MAX_LISTED) last.shift();
    counts.set(fault.kind, (counts.get(fault.kind) ?? 0) + 1);
    plan.onActed?.(acted);
  });
  const launch = async (command: Launch["command"], isOverdue?: () => boolean): Promise<Ending> => {
    const endMs = performance.now() + timeoutMs;
    const overdue = `was ended after the timeout of ${timeoutMs / 1000} s, which --timeout sets`;
    const mustEnd = (): string | undefined =>
      cluster.problem ?? ((isOverdue?.() ?? performance.now() > endMs) ? overdue : undefined);
    const ending = await runProgram(workspace, { command, pd: cluster.pd, showsOutput, mustEnd });
    if (cluster.problem !== undefined) throw new RunFailure(cluster.problem);
    return ending;
  };
  try {
    await cluster.open(plan, draw && injector.intercept);
    if (setup !== undefined) {
      const { problem, output } = await launch(setup);
      if (problem !== undefined) throw new RunFailure(`the setup ${problem}\n${output}`.trim());
      await resolveLocks(cluster.pd, []);
    }
    const calmMs = Math.min(CALM_MS, timeoutMs / 2);
    const ownMs = (): number => injector.time.elapsedMs - injector.time.spentMs;
    injector.start((place) => (serve || ownMs() < timeoutMs - calmMs ? draw?.(place) : undefined));
    const isHung = (): boolean => ownMs() > timeoutMs && injector.time.quietMs > calmMs;
    if (serve) await cluster.waitFor(serve(cluster.pd), Infinity);
    const ending = serve ? undefined : await launch(program, isHung);
    let failure: Result["failure"] = ending?.problem ? { ...ending, step: "program" } : undefined;
    const unanswered = injector.transactions
      .unanswered()
      .filter((one) => !last.some(({ txn, commits }) => commits && txn === one))
      .slice(-MAX_OTHERS);
    const isReported = failure !== undefined || showsOutput;
    // A change of a region is recorded only when it is complete, and its client may not wait.
    if (check !== undefined || isReported) await injector.heal();
    if (check !== undefined || (isReported && last.length > 0)) {
      await cluster.ready();
      await resolveLocks(cluster.pd, [...unanswered, ...last.flatMap(({ txn }) => txn ?? [])]);
    }
    const checked = failure === undefined && check !== undefined ? await launch(check) : undefined;
    if (checked?.problem === NOT_FOUND)
      throw new RunFailure(`the check ${NOT_FOUND}\n${checked.output}`.trim());
    if (checked?.problem !== undefined) failure = { ...checked, step: "check" };
    const request = { kind: "commit", keys: [], tables: [] } as const;
    const others = unanswered.map((txn) => `  ${describeTarget({ txn, request })}: ${fateOf(txn)}`);
    const anomaly = failure === undefined ? [] : injector.transactions.explain(keyText);
    const wasUnused = draw !== undefined && injector.requests === 0;
    const ms = performance.now() - startMs;
    return { failure, faults, counts, last, others, anomaly, wasUnused, ms };
  } finally {
    await cluster.close();
    void injector.heal();
    workspace.clear();
  }
}
