/** Work in processes of their own: the modules of a copy that has a bug are not ours. */
import { fork } from "node:child_process";
import { WORKER_FLAGS } from "../../../cli/sim/workers.ts";

/** A process that does one task after another. It does not outlive this one. */
export interface Helper<Task extends object, Answer> {
  ask(task: Task): Promise<Answer>;
  end(): void;
}

/** Starts a script that calls `answer`. By default it runs as the simulator's own workers do. */
export function startHelper<Task extends object, Answer>(
  script: string,
  flags: readonly string[] = WORKER_FLAGS,
): Helper<Task, Answer> {
  const child = fork(script, { serialization: "advanced", execArgv: [...flags] });
  /** Who has asked. */
  let resolve: (made: Answer) => void = () => undefined;
  let reject: (error: Error) => void = () => undefined;
  child.on("message", (made) => resolve(made as Answer));
  child.on("error", (error) => reject(error));
  child.on("disconnect", () => reject(new Error(`${script} has ended without an answer`)));
  return {
    ask: (task) =>
      new Promise((...waiting) => {
        [resolve, reject] = waiting;
        child.send(task);
      }),
    end() {
      if (child.connected) child.disconnect();
    },
  };
}

/** Does the tasks that this process was made for, and answers with what comes of each. */
export function answer(work: (task: never) => Promise<object>): void {
  process.once("disconnect", () => process.exit());
  process.on("message", (task) => void work(task as never).then((made) => process.send?.(made)));
}

/** Does all of `work`, `jobs` at a time; gives what came of each, in order. */
export async function inTurns<T>(
  work: readonly (() => Promise<T>)[],
  jobs: number,
): Promise<readonly T[]> {
  const done: T[] = [];
  let next = 0;
  const worker = async (): Promise<void> => {
    for (let i = next++; i < work.length; i = next++) done[i] = await work[i]!();
  };
  await Promise.all(Array.from({ length: jobs }, worker));
  return done;
}
