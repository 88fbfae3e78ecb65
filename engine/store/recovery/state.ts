/** A store's progress in a running unsafe recovery. None of it is stored. */
import type { Ticket } from "../../base/ids.ts";
import type { RecoveryPlan, ReplicaReport } from "../../protocol/gen/recoverypb.ts";
import type { Layer } from "../../storage/lsm/types.ts";
import type { TableMeta } from "../../storage/table/types.ts";

export type StoreRecovery =
  | {
      readonly type: "executing";
      readonly plan: RecoveryPlan;
      readonly unverified?: readonly TableMeta[];
      /** The memtable that replaces unreadable data. */
      readonly awaited?: Layer;
    }
  /** Waits for the log batches before `ticket`. */
  | { readonly type: "syncing"; readonly plan: RecoveryPlan; readonly ticket: Ticket }
  | {
      readonly type: "reporting";
      readonly round: number;
      readonly replicas: readonly ReplicaReport[];
      readonly offset: number;
      /** Monotonic time of the next call. */
      readonly dueMs: number;
    };
