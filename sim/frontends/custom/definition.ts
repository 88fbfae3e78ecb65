/** The public shape of a scenario file. See docs/simulate/scenarios.md. */
import type { FaultName } from "../simulation/faults.ts";
import type { SimulatedProcess } from "../simulation/process.ts";
import type { CoprocessorPlugin } from "../../../engine/plugin/types.ts";

/** Virtual time with a unit: `"250ms"`, `"2s"`, `"1.5m"`, `"1h"`. */
export type Duration = `${number}${"ms" | "s" | "m" | "h"}`;

/** A fixed duration, or a range from which each occurrence draws one. */
export type DurationRange = Duration | readonly [min: Duration, max: Duration];

/** A node by name, by its role when the fault starts, or a random node of a kind. */
export type FaultTarget =
  | "leader"
  | "follower"
  | "pd leader"
  | "store"
  | "pd"
  | "server"
  | "client"
  | `${"store" | "pd" | "client"} ${number}`;

/** A scripted fault starts once, `at` a time. A random fault repeats, `every` so often. */
export type FaultDefinition = FaultKind & {
  /** A list affects all its nodes at once. Default: `"store"`. */
  readonly target?: FaultTarget | readonly FaultTarget[];
  /** Probability, from 0 to 1, that each occurrence happens. Default: 1. */
  readonly probability?: number;
} & (
    | { readonly at: DurationRange; readonly every?: never }
    | { readonly every?: DurationRange; readonly at?: never }
  );

type FaultKind =
  | {
      readonly type: "crash" | "power-loss" | "pause" | "partition" | "full-disk";
      readonly for?: DurationRange;
    }
  | { readonly type: "slow-disk"; readonly for?: DurationRange; readonly factor?: number }
  | { readonly type: "clock-jump"; readonly by: Duration };

/** What setup, operations and invariants receive. */
export interface ScenarioContext<State> extends SimulatedProcess {
  /** The result of the scenario's `state()`: one value per run, shared by all clients. */
  readonly state: State;
  /** Adds a line to the run's log. */
  readonly note: (text: string) => void;
}

export type ScenarioFunction<State> = (context: ScenarioContext<State>) => unknown;

export type BuiltInWorkload = "registers" | "bank" | "isolation";

interface ClientPool {
  /** Default: 3. */
  readonly clients?: number;
  /** Mean pause between two operations of one client. Default: `"200ms"`. */
  readonly interval?: Duration;
}

export interface CustomWorkload<State> extends ClientPool {
  /** Runs once on a healthy cluster, before clients and faults start. */
  readonly setup?: ScenarioFunction<State>;
  /** Each client repeatedly picks one. Any error but a `ClientError` fails the run. */
  readonly operations: Readonly<
    Record<
      string,
      ScenarioFunction<State> | { readonly weight: number; readonly run: ScenarioFunction<State> }
    >
  >;
  /** Whether `Date.now()`, timers and `Math.random()` fail the run (default) or are simulated. */
  readonly ambient?: "refuse" | "simulate";
}

export interface ScenarioDefinition<State = undefined> {
  /** Part of the random seed, so changing it changes what each seed does. Default: `"custom"`. */
  readonly name?: string;
  readonly summary?: string;
  /** Defaults: 3 stores, 3 PD members, and 3 replicas or one per store. */
  readonly cluster?: {
    readonly stores?: number;
    readonly members?: 1 | 3;
    readonly replicas?: number;
  };
  /** How long clients and faults run. Default: `"20s"`. */
  readonly duration?: Duration;
  /** How long the cluster may take to recover afterwards. Default: `"60s"`. */
  readonly recovery?: Duration;
  /**
   * `"drawn"` lets each seed pick a bad network and extreme engine settings. Default: `"usual"`.
   */
  readonly settings?: "usual" | "drawn";
  readonly faults?: readonly (FaultName | FaultDefinition)[];
  /** Coprocessor plugins of all stores, by name (docs/build/plugins.md). */
  readonly plugins?: Readonly<Record<string, CoprocessorPlugin>>;
  /** Creates the bookkeeping of one run. Module variables would leak into the next run. */
  readonly state?: () => State;
  /** Default: `"registers"`. */
  readonly workload?:
    BuiltInWorkload | (ClientPool & { readonly type: BuiltInWorkload }) | CustomWorkload<State>;
  /** Checked after recovery, and with `every` also during faults. Throw or return false to fail. */
  readonly invariants?: Readonly<
    Record<
      string,
      | ScenarioFunction<State>
      | { readonly every: Duration; readonly check: ScenarioFunction<State> }
    >
  >;
}
