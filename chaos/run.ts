/** One run: a new cluster, the setup, the program under faults, and the check. */
import { Cluster, type Size } from "./cluster/cluster.ts";
import { resolveLocks } from "./cluster/locks.ts";
import { RunFailure } from "./failure.ts";
import { type Acted, type Draw, type Injected, Injection } from "./faults/injection.ts";
import { type Ending, type Launch, runProgram } from "./processes/program.ts";
import type { Workspace } from "./processes/workspace.ts";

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

export interface Result extends Injected {
  /** Undefined if the run has passed. */
  readonly failure: (Ending & { readonly step: "program" | "check" }) | undefined;
  /** Whether a relay was there and has seen no request. */
  readonly wasUnused: boolean;
  readonly ms: number;
}

/** The shell has not found a command. */
const NOT_FOUND = "exited with status 127";

export async function run(workspace: Workspace, commands: Commands, plan: Plan): Promise<Result> {
  const { program, setup, check, timeoutMs } = commands;
  const { draw, serve, showsOutput, onActed } = plan;
  const startMs = performance.now();
  const cluster = new Cluster(workspace);
  const ownMs = serve ? Infinity : timeoutMs;
  const injection = new Injection(cluster, { draw, timeoutMs: ownMs, onActed });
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
    await cluster.open(plan, draw && injection.intercept);
    if (setup !== undefined) {
      const { problem, output } = await launch(setup);
      if (problem !== undefined) throw new RunFailure(`the setup ${problem}\n${output}`.trim());
      await resolveLocks(cluster.pd, []);
    }
    injection.start();
    if (serve) await cluster.waitFor(serve(cluster.pd), Infinity);
    const ending = serve ? undefined : await launch(program, () => injection.isOverdue());
    let failure: Result["failure"] = ending?.problem ? { ...ending, step: "program" } : undefined;
    const isReported = failure !== undefined || showsOutput;
    // A change of a region is recorded only when it is complete, and its client may not wait.
    if (check !== undefined || isReported) await injection.heal();
    if (check !== undefined || (isReported && injection.acted > 0)) {
      await cluster.ready();
      await resolveLocks(cluster.pd, injection.undecided());
    }
    const checked = failure === undefined && check !== undefined ? await launch(check) : undefined;
    if (checked?.problem === NOT_FOUND)
      throw new RunFailure(`the check ${NOT_FOUND}\n${checked.output}`.trim());
    if (checked?.problem !== undefined) failure = { ...checked, step: "check" };
    const wasUnused = draw !== undefined && injection.requests === 0;
    const ms = performance.now() - startMs;
    return { ...injection.result(failure !== undefined), failure, wasUnused, ms };
  } finally {
    await cluster.close();
    void injection.heal();
    workspace.clear();
  }
}
