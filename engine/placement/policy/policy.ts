/**
 * The part of the catalog that administrators set: settings, store options, schedulers and rules.
 */
import type { StoreLabel } from "../../protocol/gen/metapb.ts";
import { type LabelRule, type LabelRules, noLabelRules } from "./region-labels.ts";
import { defaultRules, type RuleEdit, type RuleSet } from "./rules.ts";
import type { SettingName, Settings, SettingValue } from "./settings.ts";

export type SchedulerName =
  | "balance-leader-scheduler"
  | "balance-region-scheduler"
  | "balance-hot-region-scheduler"
  | "evict-slow-store-scheduler"
  | "evict-leader-scheduler";

export const DEFAULT_SCHEDULERS: readonly SchedulerName[] = [
  "balance-leader-scheduler",
  "balance-region-scheduler",
  "balance-hot-region-scheduler",
  "evict-slow-store-scheduler",
];
export const SCHEDULER_NAMES: readonly SchedulerName[] = [
  ...DEFAULT_SCHEDULERS,
  "evict-leader-scheduler",
];

export interface SchedulerPolicy {
  /** Undefined leaves it to the member's configuration. */
  readonly enabled: boolean | undefined;
  /** Wall-clock time. */
  readonly pausedUntilMs: number;
}

export interface StorePolicy {
  readonly leaderWeight: number;
  readonly regionWeight: number;
  /** Regions a minute; 0 for the default. */
  readonly addPeerLimit: number;
  readonly removePeerLimit: number;
  readonly evictLeader: boolean;
  /** Labels that were set online. They are added to those that the store registers with. */
  readonly labels: readonly StoreLabel[];
}

/** A temporary value overrides the permanent one until the leader removes it. */
export interface TemporarySetting {
  readonly value: SettingValue;
  /** Wall-clock time. */
  readonly untilMs: number;
}

export interface Policy {
  /** Without `max-replicas`, which is the catalog's `maxPeerCount`. */
  readonly settings: Partial<Settings>;
  readonly stores: ReadonlyMap<number, StorePolicy>;
  readonly schedulers: ReadonlyMap<SchedulerName, SchedulerPolicy>;
  readonly rules: RuleSet;
  readonly labels: LabelRules;
  /** Absent while there are none. */
  readonly temporary?: ReadonlyMap<SettingName, TemporarySetting> | undefined;
  /** By the id of a member, unless it is 0. Absent while there are none. */
  readonly leaderPriorities?: ReadonlyMap<number, number> | undefined;
}

export type LimitType = "add-peer" | "remove-peer";

export type PolicyChange =
  | { readonly type: "set_settings"; readonly settings: Partial<Settings> }
  | {
      readonly type: "set_store_weight";
      readonly store: number;
      readonly leader: number;
      readonly region: number;
    }
  /** `rate` is regions a minute. Store 0 stands for all stores, future ones included. */
  | {
      readonly type: "set_store_limit";
      readonly store: number;
      readonly limit: LimitType;
      readonly rate: number;
    }
  /** An empty value deletes a label. `replace` deletes all that are not given. */
  | {
      readonly type: "set_store_labels";
      readonly store: number;
      readonly labels: readonly StoreLabel[];
      readonly replace: boolean;
    }
  | { readonly type: "remove_tombstones" }
  /** `evict-leader-scheduler` is added with `evict_leader`. Disabling it releases all stores. */
  | { readonly type: "set_scheduler"; readonly name: SchedulerName; readonly enabled: boolean }
  /** Until a wall-clock time; 0 resumes. */
  | { readonly type: "pause_scheduler"; readonly name: SchedulerName; readonly untilMs: number }
  | { readonly type: "evict_leader"; readonly store: number; readonly evict: boolean }
  | { readonly type: "edit_rules"; readonly edits: readonly RuleEdit[] }
  /** Deletes first. An unknown id is ignored. */
  | {
      readonly type: "edit_label_rules";
      readonly set: readonly LabelRule[];
      readonly remove: readonly string[];
    }
  /** Proposed by the leader itself. */
  | { readonly type: "expire_labels"; readonly wallMs: number }
  /** Until a wall-clock time; 0 removes the temporary values of these settings. */
  | {
      readonly type: "set_temporary_settings";
      readonly settings: Partial<Settings>;
      readonly untilMs: number;
    }
  /** Proposed by the leader itself. */
  | { readonly type: "expire_settings"; readonly wallMs: number }
  /** The running member of the highest priority leads the placement driver. */
  | { readonly type: "set_leader_priority"; readonly member: number; readonly priority: number };

export const DEFAULT_STORE_POLICY: StorePolicy = {
  leaderWeight: 1,
  regionWeight: 1,
  addPeerLimit: 0,
  removePeerLimit: 0,
  evictLeader: false,
  labels: [],
};

export const DEFAULT_POLICY: Policy = {
  settings: {},
  stores: new Map(),
  schedulers: new Map(),
  rules: defaultRules(),
  labels: noLabelRules(),
};

export const storePolicy = (policy: Policy, store: number): StorePolicy =>
  policy.stores.get(store) ?? DEFAULT_STORE_POLICY;

export const leaderPriority = ({ leaderPriorities }: Policy, member: number): number =>
  leaderPriorities?.get(member) ?? 0;

export const temporarySettings = ({ temporary }: Policy): Partial<Settings> =>
  Object.fromEntries([...(temporary ?? [])].map(([name, { value }]) => [name, value]));
