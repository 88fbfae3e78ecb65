/**
 * Shares the thread between a database and its application. In each turn of the event loop the
 * database gets a time slice in which calls are served without waiting for the next turn. After it
 * they wait, so an application's timers and sockets run even while it calls in a loop.
 */
import { nextTick } from "./real-timers.ts";

const SLICE_MS = 1;
/** One turn of the event loop serves this many of the waiting direct calls. */
const CALLS_PER_TURN = 128;
const MAX_TURNS = 1024;

export class TimeSlices {
  /** Undefined before the first work of a turn. */
  #endMs: number | undefined;
  #tasks: (() => void)[] = [];
  /** One for each of the next turns. */
  readonly #groups: (() => void)[][] = [];

  /** Whether work may begin now. */
  hasTime(nowMs: number): boolean {
    if (this.#endMs !== undefined) return nowMs < this.#endMs;
    this.#begin(nowMs);
    return true;
  }

  /** After `hasTime` was false: waits in order for a later turn. Undefined if too many do. */
  wait(): Promise<void> | undefined {
    const groups = this.#groups;
    if ((groups.at(-1)?.length ?? CALLS_PER_TURN) === CALLS_PER_TURN) {
      if (groups.length === MAX_TURNS) return undefined;
      groups.push([]);
    }
    return new Promise((resolve) => groups.at(-1)!.push(resolve));
  }

  /**
   * Runs `task` in this slice or at the next turn. Node's tick queue follows all promise jobs, so
   * the calls of concurrent transactions still share a step.
   */
  readonly schedule = (task: () => void): void => {
    if (this.#tasks.push(task) === 1 && this.hasTime(performance.now())) nextTick(this.#runTasks);
  };

  #begin(nowMs: number): void {
    this.#endMs = nowMs + SLICE_MS;
    setImmediate(this.#endTurn);
  }

  readonly #runTasks = (): void => {
    const tasks = this.#tasks;
    this.#tasks = [];
    for (const task of tasks) task();
  };

  readonly #endTurn = (): void => {
    this.#endMs = undefined;
    for (const resume of this.#groups.shift() ?? []) resume();
    if (this.#groups.length > 0) this.#begin(performance.now());
    this.#runTasks();
  };
}
