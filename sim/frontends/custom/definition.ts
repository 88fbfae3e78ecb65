/** The public shape of a scenario file. See docs/simulate/scenarios.md. */
import type { FaultName } from "../proptest/faults.ts";
import type { CoprocessorPlugin } from "../../../client/core/raw/plugin-types.ts";
import type { SimulatedProcess } from "../proptest/first-process.ts";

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
  readonly target?: FaultTarget | readonly FaultTarget[] | undefined;
  /** Probability, from 0 to 1, that each occurrence happens. Default: 1. */
  readonly probability?: number | undefined;
} & (
    | { readonly at: DurationRange; readonly every?: undefined }
    | { readonly every?: DurationRange | undefined; readonly at?: undefined }
  );

type FaultKind =
  | {
      readonly type: "crash" | "power-loss" | "pause" | "partition" | "full-disk";
      readonly for?: DurationRange | undefined;
    }
  | {
      readonly type: "slow-disk";
      readonly for?: DurationRange | undefined;
      readonly factor?: number | undefined;
    }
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
  readonly clients?: number | undefined;
  /** Mean pause between two operations of one client. Default: `"200ms"`. */
  readonly interval?: Duration | undefined;
}

export interface CustomWorkload<State> extends ClientPool {
  /** Runs once on a healthy cluster, before clients and faults start. */
  readonly setup?: ScenarioFunction<State> | undefined;
  /** Each client repeatedly picks one. Any error but a `ClientError` fails the run. */
  readonly operations: Readonly<
    Record<
      string,
      ScenarioFunction<State> | { readonly weight: number; readonly run: ScenarioFunction<State> }
    >
  >;
  /** Whether `Date.now()`, timers and `Math.random()` fail the run (default) or are simulated. */
  readonly ambient?: "refuse" | "simulate" | undefined;
}

export interface ScenarioDefinition<State = undefined> {
  /** Part of the random seed, so changing it changes what each seed does. Default: `"custom"`. */
  readonly name?: string | undefined;
  readonly summary?: string | undefined;
  /** Defaults: 3 stores, 3 PD members, and 3 replicas or one per store. */
  readonly cluster?:
    | {
        readonly stores?: number | undefined;
        readonly members?: 1 | 3 | undefined;
        readonly replicas?: number | undefined;
      }
    | undefined;
  /** How long clients and faults run. Default: `"20s"`. */
  readonly duration?: Duration | undefined;
  /** How long the cluster may take to recover afterwards. Default: `"60s"`. */
  readonly recovery?: Duration | undefined;
  /**
   * `"drawn"` lets each seed pick a bad network and extreme engine settings. Default: `"usual"`.
   */
  readonly settings?: "usual" | "drawn" | undefined;
  readonly faults?: readonly (FaultName | FaultDefinition)[] | undefined;
  /** Coprocessor plugins of all stores, by name (docs/build/plugins.md). */
  readonly plugins?: Readonly<Record<string, CoprocessorPlugin>> | undefined;
  /** Creates the bookkeeping of one run. Module variables would leak into the next run. */
  readonly state?: (() => State) | undefined;
  /** Default: `"registers"`. */
  readonly workload?:
    | BuiltInWorkload
    | (ClientPool & { readonly type: BuiltInWorkload })
    | CustomWorkload<State>
    | undefined;
  /** Checked after recovery, and with `every` also during faults. Throw or return false to fail. */
  readonly invariants?:
    | Readonly<
        Record<
          string,
          | ScenarioFunction<State>
          | { readonly every: Duration; readonly check: ScenarioFunction<State> }
        >
      >
    | undefined;
}
