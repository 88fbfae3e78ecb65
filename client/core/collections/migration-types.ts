/** The options, plans and progress of `migrate`. */
import type { MaintenanceOptions } from "./types.ts";

/** The options of `migrate`. */
export interface MigrateOptions extends MaintenanceOptions {
  /** Only makes the plans. */
  readonly dryRun?: boolean | undefined;
  /** Also builds the indexes that are declared as `staged`. */
  readonly staged?: boolean | undefined;
  /** Drops each stored index that is not declared, and replaces one that is declared otherwise. */
  readonly drop?: boolean | undefined;
  /** Erases the fields that a migration's function returns, and that the schema does not know. */
  readonly dropFields?: boolean | undefined;
  /** Says that no process has an index's old function, so that a `changed` index is repaired. */
  readonly oldStopped?: boolean | undefined;
  /** Only repairs the indexes that a partial restore or import has marked. */
  readonly repairOnly?: boolean | undefined;
  /** Called once, and awaited, before anything is changed. If it throws, nothing is. */
  readonly onPlan?: ((plans: readonly MigrationPlan[]) => unknown) | undefined;
  /** Called at the start of each step, and after each of its batches. */
  readonly onProgress?: ((progress: MigrationProgress) => void) | undefined;
}

/** How a collection differs from its declaration, and what `migrate` does about it. */
export interface MigrationPlan {
  /** Names the collection in messages. */
  readonly collection: string;
  /** The declared version. */
  readonly version: number;
  /** The number of all records. */
  readonly records: number;
  /** The records that are stored in an earlier version. `repairOnly` counts none. */
  readonly oldRecords: number;
  /** Whether the old records are rewritten. */
  readonly rewrites: boolean;
  /** The declared indexes, and then those that are only stored. */
  readonly indexes: readonly IndexPlan[];
  /** What is left as it is, is erased, or is unavailable meanwhile. */
  readonly notes: readonly string[];
  /** Which running releases would fail afterwards. */
  readonly refused: readonly string[];
  /** Why the plan cannot be carried out. `migrate` then changes nothing. */
  readonly obstacles: readonly string[];
  /** Up to 20 values that several records have, for each unique index. `migrate` then fails. */
  readonly duplicates: readonly string[];
}

/** One index of a `MigrationPlan`. */
export interface IndexPlan {
  /** The name of the index. */
  readonly name: string;
  /**
   * An index is `outdated` if only an earlier version of the collection has built it, and `changed`
   * if its function gives other entries than the stored ones.
   */
  readonly state:
    | "ready"
    | "missing"
    | "building"
    | "dropping"
    | "marked"
    | "duplicates"
    | "outdated"
    | "changed"
    | "undeclared"
    | "different";
  /** During a `rebuild`, the index cannot be read. */
  readonly action: "none" | "build" | "repair" | "drop" | "rebuild";
}

/** How far one step of `migrate` has come. */
export interface MigrationProgress {
  /** As in the plan. */
  readonly collection: string;
  /** What is being done. */
  readonly step: "plan" | "drop" | "build" | "repair" | "rewrite";
  /** The name of the index, if the step concerns one. */
  readonly index?: string;
  /** The records that the step has done. */
  readonly done: number;
  /** The number of records that the step must do, if that is known. */
  readonly total: number | undefined;
}
