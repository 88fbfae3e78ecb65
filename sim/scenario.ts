/**
 * What a cluster lives through, as data: its possible shapes, what clients do, what may go wrong
 * and how long. A seed draws everything that is left open.
 */
import type { RetriedOperation } from "./faults/retries.ts";
import { assert } from "../engine/base/assert.ts";
import type { TriggerEffect, Moment } from "./faults/triggered.ts";
import type { Damage } from "./faults/rot.ts";
import type { FaultRule } from "./faults/rules.ts";
import type { World } from "./kernel/world.ts";
import type { Shape } from "./kernel/network/topology.ts";
import type { Plugins } from "./kernel/machines/plugins.ts";
import type { SwarmFeature } from "./swarm-features.ts";
import type { Workload } from "./workloads/spec.ts";
import type { Among } from "./cluster/targets.ts";
import type { Span } from "./random.ts";
import type { Knobs } from "./kernel/knobs.ts";

export interface Scenario {
  /** What it is called on the command line. */
  readonly name: string;
  /** One line for people. */
  readonly summary: string;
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
  /** Features that each seed switches on or off independently. */
  readonly features?: readonly SwarmFeature[];
  /**
   * Suspends the faults whenever they have stopped the clients (`safety-phase.ts`). After
   * `maxEvents` and half of `safetyMs`, the faults end early.
   */
  readonly bursts?: { readonly maxEvents: number };
  /** By weight, the lengths that a run with `bursts` may have (`search/run-length.ts`). */
  readonly lengths?: readonly (readonly [weight: number, length: RunLength])[] | undefined;
  /** Set where a length other than `long` was drawn. */
  readonly length?: RunLength;
  /** The faults end neither early nor late. */
  readonly hasFixedDuration?: boolean;
  /** Whether a seed makes some of the sites of `faults/buggify.ts` live. */
  readonly buggify?: boolean;
  /** Whether a run may end with one of the tests of `recovery-time/`. */
  readonly testsRecoveryTime?: boolean;
  /** Whether a placement rule gives every region a learner. It needs a store of its own. */
  readonly hasLearners?: boolean;
  /**
   * Gives PD's schedulers tight limits and checks the balance: alone, beside random commands of an
   * administrator, or in three data centres of which one fails.
   */
  readonly scheduling?: "balance" | "administrator" | "checked-administrator" | "data-centres";
  /** What is lost once in each run, and recovered by an operator. */
  readonly disaster?: "stores" | "placement" | "old-copies";
  /** Some seeds restore PD from an older copy. The workload must use no GC, etcd or keyspaces. */
  readonly restoresPlacement?: boolean;
  /** All servers encrypt their disks. */
  readonly encrypted?: boolean;
  /** Faults with a chosen time or target. */
  readonly faultRules?: readonly FaultRule[];
  /** Replaces `name` in the random seed, so that a file's path does not change what seeds do. */
  readonly seedName?: string;
  /** Coprocessor plugins of all stores. */
  readonly plugins?: Plugins;
  /** Hash of the file that defines the scenario. */
  readonly digest?: string;
  /** Creates the driver of a user's workload, once per run. */
  readonly driver?: () => WorkloadDriver;
}

/** Runs a user's code in place of the built-in clients and their final audit. */
export interface WorkloadDriver {
  /** Network nodes that it needs. */
  readonly nodes: number;
  /** Replaces the host's `Drain`. */
  drain(): Promise<void>;
  /** Runs the setup and starts the clients. */
  start(world: World): Promise<void>;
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

/** What may go wrong, again and again: after `every`, for as long as `lasts`. */
export type Fault = FaultTiming &
  (
    | { readonly type: "partition"; readonly shapes: readonly Shape[]; readonly among: Among }
    /** Random single directed links. */
    | { readonly type: "links"; readonly among: Among }
    /**
     * Links stall at once and deliver everything at the end, each at a time of its own.
     */
    | { readonly type: "clog"; readonly among: Among }
    /** Links are cut and whole in turn, from faster than heartbeats to slower than elections. */
    | { readonly type: "flap"; readonly among: Among }
    /** Links stall one after another, and are freed in another order. */
    | { readonly type: "swizzle"; readonly among: Among }
    /** A rack of servers, or a host if stores share them, loses power or network at once. */
    | { readonly type: "rack" }
    /** A server crashes between two effects of one step. */
    | { readonly type: "trap"; readonly of: Among }
    /** A server is restarted with other settings. */
    | { readonly type: "reconfigure"; readonly of: Among }
    /**
     * One type of message, any or one of `types`, is held for long, then delivered up to three
     * times or never.
     */
    | { readonly type: "hold"; readonly types?: readonly string[] }
    /**
     * One kind of transactional call, or its answer, is held for longer than its locks live: any
     * kind, or one of `kinds`.
     */
    | { readonly type: "hold_transactions"; readonly kinds?: readonly string[] }
    | {
        readonly type: "crash";
        readonly of: Among;
        readonly power: "never" | "sometimes" | "always";
      }
    /**
     * A store loses its disk and comes back as another one, where the atlas lets it, or
     * `regardless` of what is lost by it.
     */
    | { readonly type: "wipe"; readonly regardless: boolean }
    /**
     * A member of the placement driver loses its disk for good and is started with an empty one, as
     * long as a majority keeps its disks.
     */
    | { readonly type: "wipe_member" }
    /** All nodes start with the old build. One is upgraded or rolled back. */
    | { readonly type: "upgrade" }
    /**
     * A store's log or manifest rots, so that it refuses to start, and comes back as another one,
     * where the atlas lets it.
     */
    | { readonly type: "log_rot" }
    /** Every server loses power within a moment. */
    | { readonly type: "blackout" }
    | { readonly type: "pause"; readonly of: Among }
    /** A client stands still, with whatever it has begun. */
    | { readonly type: "pause_client" }
    /** A process of a user's program crashes, and stays down if nobody starts it again. */
    | { readonly type: "crash_client" }
    /**
     * Whoever asks for votes or begins to lead (`elections`), or has another configuration in force
     * (`changes`), is struck soon after: `every` is how long after, at most.
     */
    | {
        readonly type: "ambush";
        readonly at: Moment;
        readonly triggerEffects: readonly TriggerEffect[];
      }
    /** Whoever is told to lead stands still before it can, and then the leader who told it. */
    | { readonly type: "detain" }
    /**
     * A leader is cut off from some followers, and later from the others, which are restarted at
     * that moment.
     */
    | { readonly type: "betray" }
    /**
     * An operator hands the leadership of a random region, or of the placement driver, to somebody
     * else.
     */
    | { readonly type: "transfer_leader" }
    /**
     * An operator moves several peers of a region at once, so that it goes through a configuration
     * of two majorities.
     */
    | { readonly type: "rearrange_region" }
    /** An operator merges two regions. In a scenario with this fault, PD merges sooner too. */
    | { readonly type: "merge_region" }
    /** An operator drains a store, then takes that back or replaces it if it is a tombstone. */
    | { readonly type: "drain_store" }
    | { readonly type: "clock_drift" }
    | { readonly type: "clock_step" }
    | { readonly type: "clock_freeze" }
    /** Everything a disk does takes so many times as long, reads too. */
    | { readonly type: "slow_disk"; readonly of: Disks; readonly times: readonly number[] }
    /** Some operations of a disk take far longer than the others. */
    | { readonly type: "sticking_disk"; readonly of: Disks }
    /** The next log writes of a region's or PD's leader stall, perhaps during a split. */
    | { readonly type: "lagging_leader" }
    /** More requests than the servers can handle. Needs raw, bank or recorded clients. */
    | { readonly type: "overload" }
    /** Steps of one server or of all take far longer; all may also restart. */
    | { readonly type: "slow_cpu" }
    /** An operation is aborted and repeated while one replica is still at the first attempt. */
    | { readonly type: "retry"; readonly operation: RetriedOperation }
    /** Syncs fail, and what they should have made durable is lost. The process stops. */
    | { readonly type: "failing_disk"; readonly of: Disks }
    /** There is hardly any room left, or none at moments, whatever is asked for. */
    | { readonly type: "full_disk"; readonly of: Disks }
    /**
     * Bytes of tables are damaged at rest, as far as the atlas lets them be (`faults/atlas.ts`), or
     * `regardless` of what is lost by it.
     */
    | {
        readonly type: "damage";
        readonly kinds: readonly Damage[];
        readonly regardless?: boolean;
      }
  );

/** Those that strike by the clock. */
export type TimedFault = Exclude<Fault, { type: "ambush" | "detain" }>;

/** Whose disk: another server's each time, or always the same store's. */
export type Disks = "any" | "one";

interface FaultTiming {
  /** Chance of a seed to have this fault at all, in millionths. */
  readonly chance: number;
  readonly every: Span;
  readonly lasts: Span;
  /**
   * Strikes as often as `every` says in all seeds, and for the first time after any order of
   * magnitude of it: short runs meet it too, and long ones get on.
   */
  readonly steady?: boolean;
}

export function byName(scenarios: readonly Scenario[], name: string): Scenario {
  const scenario = scenarios.find((one) => one.name === name);
  assert(scenario !== undefined, `there is a scenario ${name}`);
  return scenario;
}

export type RunLength = "short" | "medium" | "long";
