/**
 * What a cluster lives through, as data: its possible shapes, what clients do, what may go wrong
 * and how long. A seed draws everything that is left open.
 */
import { assert } from "../../engine/base/assert.ts";
import type { FaultRule } from "../faults/rules.ts";
import type { World } from "../kernel/world.ts";
import type { Plugins } from "../kernel/machines/plugins.ts";
import type { Workload } from "../workloads/spec.ts";
import type { Part } from "../parts/part.ts";
import type { Knobs, Timing } from "../kernel/knobs.ts";
import type { Fault } from "../faults/fault-event.ts";
import type { Deployment } from "../cluster/deployment.ts";

export interface Scenario {
  /** What it is called on the command line. */
  readonly name: string;
  /** One line for people. */
  readonly summary: string;
  /** Its shares of a campaign's time; 1 if absent. One that catches more bugs gets more. */
  readonly weight?: number;
  readonly cluster: ClusterShape;
  readonly workload: Workload;
  readonly faults: readonly Fault[];
  /** Which networks a seed may have: the calm one only, or any. */
  readonly network: "calm" | "any";
  /** How long faults and clients go on, and how long the cluster then has to converge. */
  readonly safetyMs: number;
  readonly livenessMs: number;
  /** Whether no seed, every other one or each has settings at their extremes (`knobs.ts`). */
  readonly settings: "usual" | "drawn" | "odd";
  /** Settings that are at one of their extremes in every seed. */
  readonly extreme: readonly (keyof Knobs)[];
  /** Settings that have this value in every seed. */
  readonly knobs?: Partial<Knobs>;
  /**
   * The reason for each difference from production's configuration that is not a size or a time, by
   * field, as in `store.space.checkMs`.
   */
  readonly deviations?: Readonly<Record<string, string>>;
  /** Each seed runs one of these (`variants.ts`). */
  readonly variants?: readonly Variant[] | undefined;
  /** Whether seeds draw the limits and periods of `small-limits.ts`. */
  readonly hasSmallLimits?: boolean;
  /** Features that each seed switches on or off independently. */
  readonly features?: readonly string[] | undefined;
  /** The chances of the features that add clients or faults are divided by it. */
  readonly featureRarity?: number;
  /**
   * Suspends the faults whenever they have stopped the clients (`safety-phase.ts`). After
   * `maxEvents` and half of `safetyMs`, the faults end early.
   */
  readonly bursts?: {
    readonly maxEvents: number;
    /** A seed has bursts of one of these lengths, and mild faults for as long after each. */
    readonly lengthsMs?: readonly number[];
    /** How many must succeed during a burst, or else before the next one. */
    readonly operations?: number;
  };
  /** By weight, the lengths that a run with `bursts` may have (`run-length.ts`). */
  readonly lengths?: readonly (readonly [weight: number, length: RunLength])[] | undefined;
  /** Set where a length other than `long` was drawn. */
  readonly length?: RunLength;
  /** The faults end neither early nor late. */
  readonly hasFixedDuration?: boolean;
  /** Whether a seed makes some of the sites of `kernel/buggify.ts` live. */
  readonly buggify?: boolean;
  /** The share of seeds whose calls take the request path (`service/`), in millionths. */
  readonly requestPath?: number;
  /** The share of seeds whose stores verify their tables within seconds, in millionths. */
  readonly verification?: number;
  /** Whether a run may end with one of the tests of `recovery-time/`. */
  readonly testsRecoveryTime?: boolean;
  /** Every run ends with the test `operator` of those. */
  readonly endsWithOperator?: boolean;
  /** Whether a placement rule gives every region a learner. It needs a store of its own. */
  readonly hasLearners?: boolean;
  /**
   * Gives PD's schedulers tight limits and checks the balance: alone, beside random commands of an
   * administrator, or in three data centres of which one fails.
   */
  readonly scheduling?: "balance" | "administrator" | "checked-administrator" | "data-centres";
  /** What is lost once in each run, and recovered by an operator. */
  readonly disaster?: "stores" | "placement" | "old-copies" | "lost-timestamps";
  /** Some seeds restore PD from an older copy. The workload must use no GC, etcd or keyspaces. */
  readonly restoresPlacement?: boolean;
  /** All servers encrypt their disks. */
  readonly encrypted?: boolean;
  /** Faults with a chosen time or target. */
  readonly faultRules?: readonly FaultRule[];
  /** A deployment without a duration runs on while its steps do. */
  readonly awaitsSteps?: boolean;
  /** An operator's own cluster, whose downtime is measured (`deployment/`). */
  readonly deployment?: Deployment;
  /** Replaces `name` in the random seed, so that a file's path does not change what seeds do. */
  readonly seedName?: string;
  /** Coprocessor plugins of all stores. */
  readonly plugins?: Plugins;
  /** Hash of the file that defines the scenario. */
  readonly digest?: string;
  /** Runs in place of a cluster, its clients and its faults. */
  readonly part?: Part;
  /** Replaces the timing that a seed draws. */
  readonly timing?: Timing;
  /** Replaces the usual checkers and the coverage points, which would be too slow on its data. */
  readonly checkers?: readonly ((world: World) => void)[];
  /** A run is so long that `all` leaves the scenario out. */
  readonly runsOnlyByName?: boolean;
  /** Where it differs from the defaults of `supportedOptions`. */
  readonly supports?: Partial<SupportedOptions>;
  /** Creates the driver of a user's workload, once per run. */
  readonly driver?: () => WorkloadDriver;
}

export interface SupportedOptions {
  /** The range of `--stores`, or false if the flag has no effect. */
  readonly stores: readonly [least: number, greatest: number] | false;
  /** Whether `--duration` has an effect. */
  readonly duration: boolean;
  /** The debugger steps through the events of the kernel's queue, which some parts do not use. */
  readonly debugger: boolean;
}

export interface Variant {
  readonly name: string;
  readonly weight: number;
  readonly change: (scenario: Scenario) => Scenario;
}

/** Runs a user's code in place of the built-in clients and their final audit. */
export interface WorkloadDriver {
  /** Network nodes that it needs. */
  readonly nodes: number;
  /** Replaces the host's `Drain`. */
  drain(): Promise<void>;
  /** Runs the setup and starts the clients. */
  start(world: World): Promise<void>;
  /** Whether the operations so far have had next to no answers. */
  isStalled(): boolean;
  /** Ends the faults, waits for recovery and runs the final checks. */
  finish(withinMs: number): Promise<void>;
  close(): void;
}

/** A seed has one number of each list. */
export interface ClusterShape {
  readonly stores: readonly number[];
  /** The hosts that the stores share, as with `tikv-server --stores`; 0 for one host each. */
  readonly hosts?: readonly number[];
  readonly members: readonly number[];
  readonly replicas: readonly number[];
  /** How many members found the cluster. The others, and all that lose a disk, use `--join`. */
  readonly founders?: readonly number[];
}

export function byName(scenarios: readonly Scenario[], name: string): Scenario {
  const scenario = scenarios.find((one) => one.name === name);
  assert(scenario !== undefined, `there is a scenario ${name}`);
  return scenario;
}

export type RunLength = "short" | "medium" | "long";
