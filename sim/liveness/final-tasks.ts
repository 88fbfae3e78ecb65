/** Work that faults may have stopped, and that must succeed once the cluster has converged. */
import { type CheckName, passed, violated } from "../checkers/verdict.ts";
import { runUntil } from "../kernel/loop.ts";
import { type PerRun, perRun } from "../kernel/run-state.ts";
import type { World } from "../kernel/world.ts";
import { narrateNow } from "../base/trace/trace.ts";
import { precondition } from "../checkers/preconditions.ts";

export interface FinalTask {
  readonly client: string;
  readonly check: CheckName;
  readonly what: string;
  readonly run: () => Promise<void>;
}

const POLL_US = 100_000;

export const finalTasks: PerRun<FinalTask[]> = perRun(() => []);

/** `isDataLost` is asked again and again, because a task may be the first to read some damage. */
export async function runFinalTasks(
  world: World,
  withinMs: number,
  isDataLost: () => boolean,
): Promise<void> {
  const running = new Set(finalTasks(world));
  const isWhole = (): boolean =>
    precondition(world, "final tasks", "no region is lost", !isDataLost());
  if (running.size === 0 || !isWhole()) return;
  const fail = ({ client, check, what }: FinalTask, problem: string): void => {
    if (!isWhole()) return;
    violated(world, check, `${client}: after the faults, ${what} ${problem}`, { nodes: [client] });
  };
  for (const task of running) {
    narrateNow(world, "phase", `${task.what} of ${task.client} must succeed`);
    void task
      .run()
      .then(
        () => passed(world, task.check),
        (error: unknown) => fail(task, `fails: ${String(error)}`),
      )
      .finally(() => running.delete(task));
  }
  world.needsDrain = true;
  const deadlineUs = world.timeUs + withinMs * 1000;
  while (running.size > 0 && world.timeUs < deadlineUs && world.checks.violation === undefined) {
    await runUntil(world, world.timeUs + POLL_US);
    if (!isWhole()) return;
  }
  for (const task of running) fail(task, `does not end in ${withinMs / 1000} s`);
}
