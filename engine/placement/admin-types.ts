/** The scheduling commands of an administrator. Each is answered by one `admin_done`. */
import type { Key } from "../base/bytes.ts";
import type { KeyRange } from "../base/range.ts";
import type { CheckerName } from "./policy/checkers.ts";
import type { PolicyChange } from "./policy/policy.ts";

export type ScheduleOrder =
  /** Replicated. All changes are applied, or none. */
  | { readonly type: "change_policy"; readonly changes: readonly PolicyChange[] }
  | { readonly type: "pause_checker"; readonly checker: CheckerName; readonly ms: number }
  /** Replaces a running operator of a lower priority. */
  | { readonly type: "add_operator"; readonly region: number; readonly request: OperatorRequest }
  /** Region 0 stands for all regions. */
  | { readonly type: "cancel_operator"; readonly region: number }
  /** Answered with `scattered` when every region has been tried. */
  | {
      readonly type: "scatter_regions";
      readonly regions: readonly number[] | KeyRange;
      readonly group: string;
    }
  /** Answered when a region starts at each key, or refused after a minute. */
  | { readonly type: "split_regions"; readonly keys: readonly Key[] };

export interface Scattered {
  /** The percentage of the regions that have got an operator. */
  readonly percentage: number;
  /** Why the first of the others has not. */
  readonly problem: string | undefined;
}

/** Named as in `pd-ctl operator add`. */
export type OperatorRequest =
  | {
      readonly type: "transfer-leader" | "add-peer" | "add-learner" | "remove-peer";
      readonly store: number;
    }
  | { readonly type: "transfer-peer"; readonly from: number; readonly to: number }
  | {
      readonly type: "transfer-region";
      readonly voters: readonly number[];
      readonly learners: readonly number[];
      /** One of `voters`. */
      readonly leader?: number | undefined;
    }
  /** Without keys, the region is split in half. */
  | { readonly type: "split-region"; readonly keys: readonly Key[] }
  | { readonly type: "merge-region"; readonly target: number }
  | { readonly type: "scatter-region"; readonly group: string };
