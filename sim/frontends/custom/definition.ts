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
  | "host"
  | "zone"
  | `${"store" | "pd" | "client"} ${number}`
  | `${"host" | "zone"} ${string}`;

/** A scripted fault starts once, `at` a time. A random fault repeats, `every` so often. */
export type FaultDefinition = FaultKind & {
  /**
   * A list affects all its nodes at once, and names the two zones of a link. Default: `"store"`.
   */
  readonly target?: FaultTarget | readonly FaultTarget[] | undefined;
  /** Probability, from 0 to 1, that each occurrence happens. Default: 1. */
  readonly probability?: number | undefined;
} & (
    | { readonly at: DurationRange; readonly every?: undefined }
    | { readonly every?: DurationRange | undefined; readonly at?: undefined }
  );

type FaultKind =
  | {
      readonly type: "crash" | "power-loss" | "pause" | "partition" | "full-disk" | "cut-link";
      /** `"forever"` needs a deployment, as the targets `host` and `zone` do. */
      readonly for?: DurationRange | "forever" | undefined;
    }
  | {
      readonly type: "slow-disk";
      readonly for?: DurationRange | "forever" | undefined;
      readonly factor?: number | undefined;
    }
  | {
      readonly type: "slow-link";
      readonly for?: DurationRange | "forever" | undefined;
      /** What a round trip takes more. */
      readonly delay?: Duration | undefined;
      /** The share of packets that are lost and sent again, from 0 to 0.5. */
      readonly loss?: number | undefined;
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

type Labels = Readonly<Record<string, string>>;

interface Servers {
  readonly stores?: number | undefined;
  /** Members of the placement driver. A cluster has from 1 to 7. */
  readonly members?: number | undefined;
}

interface Site extends Servers {
  /** The number of hosts that the servers share, or else each host by its name. */
  readonly hosts?:
    | number
    | Readonly<Record<string, Servers & { readonly labels?: Labels | undefined }>>
    | undefined;
}

interface Zone extends Site {
  readonly labels?: Labels | undefined;
  /** As `rutile ctl member leader-priority`, for the zone's members. Default: 0. */
  readonly leaderPriority?: number | undefined;
}

/** The path of a file for `rutile ctl rule set`, or the content of such a file. */
type Rules = string | object;

/**
 * Any field besides `stores`, `members` and `replicas` makes the scenario a deployment, which has
 * production's timers and reports its downtime. Paths are relative to the scenario's file.
 */
export interface ClusterDefinition extends Site {
  readonly replicas?: number | undefined;
  /** By name. A zone has one store and one member by default. */
  readonly zones?: Readonly<Record<string, Zone>> | undefined;
  /** Between any two zones, or for each pair, as in `{ a: { b: "2ms" } }`. */
  readonly roundTrips?:
    Duration | Readonly<Record<string, Readonly<Record<string, Duration>>>> | undefined;
  /** The zone of the clients, or the zones to which they are dealt in turn. Default: the first. */
  readonly clientZone?: string | readonly string[] | undefined;
  /** Default: two for each store. */
  readonly regions?: number | undefined;
  /** The TOML files of all stores, and of all members. */
  readonly config?:
    { readonly store?: string | undefined; readonly pd?: string | undefined } | undefined;
  readonly rules?: Rules | undefined;
}

/** As `--wait` and `--force` of `rutile ctl`. */
interface Checked {
  readonly wait?: Duration | undefined;
  readonly force?: boolean | undefined;
}

type Place = `store ${number}` | `${"host" | "zone"} ${string}`;

/** What an operator begins `at` a time. `for` is how long a restarted server stays down. */
export type StepDefinition = { readonly at: Duration } & (
  | {
      readonly type: "add-store";
      readonly zone?: string | undefined;
      readonly host?: string | undefined;
      readonly labels?: Labels | undefined;
    }
  | (Checked & {
      readonly type: "remove-store";
      readonly target: Place;
      readonly lost?: boolean | undefined;
    })
  | (Checked & {
      readonly type: "restart";
      readonly target: Place | `pd ${number}`;
      readonly for?: Duration | undefined;
    })
  | (Checked & { readonly type: "rolling-restart"; readonly for?: Duration | undefined })
  | (Checked & { readonly type: "set-rules"; readonly rules: Rules })
);

export interface ScenarioDefinition<State = undefined> {
  /** Part of the random seed, so changing it changes what each seed does. Default: `"custom"`. */
  readonly name?: string | undefined;
  readonly summary?: string | undefined;
  /** Defaults: 3 stores, 3 PD members, and 3 replicas or one per store. */
  readonly cluster?: ClusterDefinition | undefined;
  /** What the operator does. Steps make the scenario a deployment. */
  readonly steps?: readonly StepDefinition[] | undefined;
  /** The downtime beyond which a seed fails. Even `{}` makes the scenario a deployment. */
  readonly bounds?:
    | {
        readonly writesUnavailable?: Duration | undefined;
        readonly readsUnavailable?: Duration | undefined;
        readonly redundancyReduced?: Duration | undefined;
        readonly lostQuorums?: number | undefined;
        /**
         * The cluster must survive the loss of any `"node"`, `"host"` or `"zone"`, at both times.
         */
        readonly survives?:
          | string
          | { readonly start?: string | undefined; readonly end?: string | undefined }
          | undefined;
        /** How many steps may be refused or stay unfinished. Default: 0. */
        readonly failedSteps?: number | undefined;
      }
    | undefined;
  /** How long clients and faults run. Default: `"20s"`, or as long as the faults and steps need. */
  readonly duration?: Duration | undefined;
  /**
   * How long the cluster may take to recover afterwards. Default: `"60s"`, or `"10m"` in a
   * deployment.
   */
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
