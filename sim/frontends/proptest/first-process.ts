/**
 * What a user's code is given. The package has every declaration that this file reaches, so it
 * imports nothing of the simulator's world.
 */
import type { BytesLike } from "../../../client/core/bytes.ts";
import type { RawClient } from "../../../client/core/raw/raw-client.ts";
import type { TxnClient } from "../../../client/core/txn/txn-client.ts";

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

export interface SimulatedProcess {
  /** `process 1`, `process 2`, …: its name in the log of the run. */
  readonly name: string;
  /** A raw client. It does not see the keys of `txn`. */
  readonly raw: RawClient;
  readonly txn: TxnClient;
  /** New clients for one of the keyspaces that the option `keyspace` names. */
  readonly keyspace: (name: string) => Pick<SimulatedProcess, "raw" | "txn">;
  /**
   * The wall clock of its machine, as `Date.now()`: whole milliseconds since 1970. The fault
   * `clocks` makes it run wrong, jump and stand still, for each process by itself.
   */
  readonly nowMs: () => number;
  /** A clock of its machine that never jumps or goes back, in whole milliseconds from any start. */
  readonly monotonicMs: () => number;
  /**
   * Sleeps in virtual time. It counts against `limitMs`. While all processes sleep for 20 s or
   * more, most of that time is skipped. It treats a negative or invalid `ms` as `setTimeout` does.
   */
  readonly sleep: (ms: number) => Promise<void>;
  /** Uniform in [0, 1), from the seed and the process's name alone. */
  readonly random: () => number;
  /** An integer in [0, count), by `random`. */
  readonly below: (count: number) => number;
  /**
   * Splits a region at the transactional key `key`, so that the keys on its two sides are in
   * different regions. Rejects with a `ClientError` if that fails.
   */
  readonly split: (key: BytesLike) => Promise<void>;
  /**
   * Like `import()`, but the process gets its own copy of the module and of all that it imports,
   * and a new one after a restart. For types, pass `typeof import(…)` as `Exports`.
   */
  readonly load: <Exports = AnyExports>(
    specifier: string | { readonly href: string },
    options?: LoadOptions,
  ) => Promise<Exports>;
}

// oxlint-disable-next-line typescript/no-explicit-any
type AnyExports = any;

export interface LoadOptions {
  /** By specifier, the exports that the process uses in place of its own copy of a module. */
  readonly shared?: Readonly<Record<string, object>> | undefined;
}

export interface ProcessOptions {
  /**
   * Runs `body` again, with new clients, each time that the process has crashed or was killed.
   * Variables outside `body` survive the crash, although a real process would lose them.
   */
  readonly restart?: boolean | undefined;
}

export interface RunningProcess<T> extends Promise<T> {
  /** Ends it at once, whatever it is about to do, as `kill -9` does. */
  readonly kill: () => void;
}

/** A value of your service. Values are compared with `===`, and undefined means absent. */
export type Held = string | number | bigint | boolean;

/**
 * Records operations for `check`. Each method runs `act` and returns its result. If `act` rejects,
 * a write may or may not have happened, and a read is ignored.
 */
export interface History<V extends Held = string> {
  /** Records a read of `key`. `who` names the caller in reports. */
  read(who: string, key: string, act: () => Promise<V | undefined>): Promise<V | undefined>;
  /** Records a write of `value`, or a delete if it is undefined. */
  write<T>(who: string, key: string, value: V | undefined, act: () => Promise<T>): Promise<T>;
  /** Records a compare-and-swap from `expected` to `value`. `act` returns whether it succeeded. */
  swap(
    who: string,
    key: string,
    expected: V | undefined,
    value: V | undefined,
    act: () => Promise<boolean>,
  ): Promise<boolean>;
  /**
   * Throws if the history is not linearizable, and names the operations that contradict each other.
   * It assumes that no key had a value at the start.
   */
  check(): void;
}
