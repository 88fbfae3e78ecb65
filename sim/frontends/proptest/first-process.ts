/** What a user's code is given. */
import type { Held, History } from "./history.ts";
import type { SimulatedProcess } from "./process.ts";
import type { ProcessOptions, RunningProcess } from "./supervisor.ts";

/** The first process of a user's program, and what it may do to the world around it. */
export interface Simulation extends SimulatedProcess {
  readonly process: StartProcess;
  /**
   * Ends all faults and waits until the cluster has recovered from them. Then every store is up,
   * every region has a leader, and replicas differ only by writes in progress. In `setup`, which
   * has no faults yet, it only waits.
   */
  readonly heal: () => Promise<void>;
  /** Starts a history of the operations on one of your services, so that it can be checked. */
  readonly history: <V extends Held = string>() => History<V>;
  /** Adds a line to the log that a failure report shows. */
  readonly note: (text: string) => void;
  /**
   * Names a condition that should hold at least once in some run of the test. `Coverage` reports
   * those that never did. Without `condition`, it holds when this line is reached.
   */
  readonly sometimes: (name: string, condition?: unknown) => void;
}

/**
 * Runs `body` as another process of the program, on a node of its own. Use `Promise.all` to run
 * several at once. Rejects if `body` throws. Resolves to undefined if the process has crashed and
 * is not restarted, or has called `process.exit(0)`. Another status restarts it, or else rejects.
 */
export interface StartProcess {
  <T>(
    body: (process: SimulatedProcess) => Promise<T>,
    options: ProcessOptions & { readonly restart: true },
  ): RunningProcess<T>;
  <T>(
    body: (process: SimulatedProcess) => Promise<T>,
    options?: ProcessOptions,
  ): RunningProcess<T | undefined>;
}
