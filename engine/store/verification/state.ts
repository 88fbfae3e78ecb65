/** The volatile state of the verification of tables and of its repairs. Times are monotonic. */
import type { RegionId, Term } from "../../base/ids.ts";
import type { TablePosition } from "../../storage/table/verify-slice.ts";

export interface VerifierState {
  /** When the next slice may be read. */
  readonly dueAt: number;
  /** Undefined between two tables. */
  readonly position: TablePosition | undefined;
  /** Undefined without latent damage. */
  readonly repairs: Repairs | undefined;
}

/** A round tries each damaged replica once, in the order of region ids. */
export interface Repairs {
  /** Rounds since the last success. */
  readonly round: number;
  /** The region of the last attempt; 0 at the start of a round. */
  readonly region: RegionId;
  readonly stage: "done" | "transferring" | "receiving";
  /** The term in which the snapshot was requested. */
  readonly term?: Term;
  /** When the stage ends. */
  readonly dueAt: number;
}
