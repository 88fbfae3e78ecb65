/** The state of disaster recovery in PD: the catalog's part, and the leader's. */
import { type Store, StoreState } from "../../protocol/gen/metapb.ts";
import type {
  AffectedRange,
  CatalogFloor,
  RebuiltCatalog,
  RecoveryPlan,
  RecoveryReport,
  RecoveryRun,
} from "../../protocol/gen/recoverypb.ts";
import type { KeyRange } from "../../base/range.ts";
import type { Now } from "../../base/time.ts";

/** What the previous round has found. */
export interface Observations {
  /** For how long each region that could elect a leader has had none. */
  readonly waitedMs: ReadonlyMap<number, number>;
  readonly gaps: readonly KeyRange[];
  /** No Raft group was left in the gaps. */
  readonly isStopped: boolean;
}

export interface RecoveryRecord {
  /**
   * The cluster id that the members drew before `recover-pd` replaced it. Their transport keeps it,
   * so a lagging member is still accepted, and a member of the lost PD is not.
   */
  readonly groupId: bigint | undefined;
  /** The last run of unsafe recovery. */
  readonly run: RecoveryRun | undefined;
  /** The ranges that were affected by that run, or by the failed runs directly before it. */
  readonly affected: readonly AffectedRange[];
}

export const NO_RECOVERY: RecoveryRecord = { groupId: undefined, run: undefined, affected: [] };

export type RecoveryCommand =
  | { readonly type: "rebuild"; readonly rebuilt: RebuiltCatalog; readonly nowSeconds: number }
  /** Starts or ends a run. */
  | { readonly type: "set_run"; readonly run: RecoveryRun }
  | { readonly type: "add_affected"; readonly ranges: readonly AffectedRange[] }
  /** The catalog comes from an older copy. */
  | { readonly type: "raise"; readonly floor: CatalogFloor }
  | {
      readonly type: "record_marks";
      readonly marks: readonly (readonly [store: number, mark: number])[];
    };

export type RecoveryOrder =
  | { readonly type: "rebuild_catalog"; readonly encoded: Uint8Array }
  /** Without `stores`, removes those that have not registered since `recover-pd`. */
  | {
      readonly type: "remove_failed_stores";
      readonly stores: readonly number[] | undefined;
      readonly timeoutMs: number;
    }
  | { readonly type: "abort_recovery" };

/** One exchange of plans and reports. A new leader begins with empty plans. Times are monotonic. */
export interface RecoveryRound {
  readonly run: number;
  readonly id: number;
  readonly startedMs: number;
  readonly deadlineMs: number;
  readonly observations: Observations;
  /** The plan for each surviving store. */
  readonly plans: ReadonlyMap<number, RecoveryPlan>;
  /** The pages received so far, joined. */
  readonly reports: ReadonlyMap<number, RecoveryReport>;
  /** The plans are withheld until the catalog lists their ranges as affected. */
  readonly isRecorded: boolean;
}

export const isRecovering = ({ recovery }: { readonly recovery: RecoveryRecord }): boolean =>
  recovery.run?.endedMs === 0;

export const isSurvivor = (store: Store): boolean =>
  store.state !== StoreState.Tombstone && !store.physicallyDestroyed;

/** `recover-pd` records a store without an address if it could not ask it. */
export const isUnregistered = (store: Store): boolean => store.address === "";

export const endRun = (run: RecoveryRun, now: Now, failure: string): RecoveryCommand => ({
  type: "set_run",
  run: { ...run, endedMs: wholeMs(now), failure },
});

export const wholeMs = ({ wallMs }: Now): number => Math.max(1, Math.floor(wallMs));
