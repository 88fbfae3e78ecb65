/**
 * Shares the thread between a database and its application. In each turn of the event loop the
 * database gets a time slice in which calls are served without waiting for the next turn. After it
 * they wait, so an application's timers and sockets run even while it calls in a loop.
 */
import { nextTick } from "./real-timers.ts";

const SLICE_MS = 1;

export class TimeSlices {
  /** Undefined before the first work of a turn. */
  #endMs: number | undefined;
  #tasks: (() => void)[] = [];
  #nextTurn: Promise<void> | undefined;
  #beginTurn: (() => void) | undefined;

  /** Whether work may begin now. */
  hasTime(nowMs: number): boolean {
    if (this.#endMs !== undefined) return nowMs < this.#endMs;
    this.#endMs = nowMs + SLICE_MS;
    setImmediate(this.#endTurn);
    return true;
  }

  /** Call only after `hasTime`. */
  nextTurn(): Promise<void> {
    return (this.#nextTurn ??= new Promise((resolve) => (this.#beginTurn = resolve)));
  }

  /**
   * Runs `task` in this slice or at the next turn. Node's tick queue follows all promise jobs, so
   * the calls of concurrent transactions still share a step.
   */
  readonly schedule = (task: () => void): void => {
    if (this.#tasks.push(task) === 1 && this.hasTime(performance.now())) nextTick(this.#runTasks);
  };

  readonly #runTasks = (): void => {
    const tasks = this.#tasks;
    this.#tasks = [];
    for (const task of tasks) task();
  };

  readonly #endTurn = (): void => {
    this.#beginTurn?.();
    this.#endMs = this.#nextTurn = this.#beginTurn = undefined;
    this.#runTasks();
  };
}
