/**
 * Counts the work of evaluation as it is done, in the units of `ReadBudget`: about 2 ns each. A
 * request can pause only between rows, so the work of one expression on one row has a limit. Work
 * is charged before it is done wherever its amount is known.
 */
import { invalid } from "../types/errors.ts";

/** About half a second, which is half of an election timeout. */
export const MAX_ROW_WORK: number = 1 << 28;

/** A computation that pauses when its slice is over. */
export type Steps<Result = void> = Generator<undefined, Result, undefined>;

export class EvalBudget {
  /** In this slice. */
  spent = 0;
  /** The memory of the compiled patterns, and of what their searches have cached. */
  patternBytes = 0;
  patternCacheBytes = 0;
  #rowLimit = MAX_ROW_WORK;
  #sliceWork = MAX_ROW_WORK;

  /** What the current row may still spend. */
  get left(): number {
    return this.#rowLimit - this.spent;
  }

  startSlice(sliceWork: number): void {
    this.spent = 0;
    this.#rowLimit = MAX_ROW_WORK;
    this.#sliceWork = sliceWork;
  }

  /** Fails the request if the row exceeds its limit. */
  charge(work: number): void {
    this.spent += work;
    if (this.spent > this.#rowLimit) {
      throw invalid(
        `an expression needs more than ${MAX_ROW_WORK} units of work for one row: ` +
          "use smaller values or patterns, or add its functions to mysql.expr_pushdown_blacklist",
      );
    }
  }

  /** Adds the work that does not depend on values. True if the caller must pause. */
  endRow(work: number): boolean {
    const spent = (this.spent += work);
    this.#rowLimit = spent + MAX_ROW_WORK;
    return spent >= this.#sliceWork;
  }
}
