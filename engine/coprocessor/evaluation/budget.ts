/**
 * Counts the work of evaluation as it is done, in the units of `ReadBudget`: about 2 ns each. A
 * request can pause only between rows, so the work of one expression on one row has a limit. Work
 * is charged before it is done wherever its amount is known.
 */
import { invalid } from "../types/errors.ts";
import type { Columns, Value } from "../types/value.ts";

/** About half a second. Costly rows run on another thread (`executors/offload.ts`). */
export const MAX_ROW_WORK: number = 1 << 28;

/** A computation that pauses when its slice is over. */
export type Steps<Result = void> = Generator<undefined, Result, undefined>;

/** Ends an evaluation in `within`. It is no `SqlError`, so no function catches it. */
class Overrun extends Error {}

export class EvalBudget {
  /** The amount that this slice has spent. */
  spent = 0;
  /** The memory of the compiled patterns, and of what their searches have cached. */
  patternBytes = 0;
  patternCacheBytes = 0;
  #rowLimit = MAX_ROW_WORK;
  #sliceWork = MAX_ROW_WORK;
  #isWithin = false;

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
      if (this.#isWithin) throw new Overrun();
      throw invalid(
        `an expression needs more than ${MAX_ROW_WORK} units of work for one row: ` +
          "use smaller values or patterns, or add its functions to mysql.expr_pushdown_blacklist",
      );
    }
  }

  /** Evaluates a row, or returns undefined if that needs more than `work`. */
  within(
    work: number,
    at: (columns: Columns, row: number) => Value,
    columns: Columns,
    row: number,
  ): Value | undefined {
    const rowLimit = this.#rowLimit;
    this.#rowLimit = this.spent + work;
    this.#isWithin = true;
    try {
      return at(columns, row);
    } catch (error) {
      if (!(error instanceof Overrun)) throw error;
      // The last charge was for work that has not been done.
      this.spent = this.#rowLimit;
      return undefined;
    } finally {
      this.#rowLimit = rowLimit;
      this.#isWithin = false;
    }
  }

  /** Counts the slice as used up, before a pause. */
  endSlice(): void {
    this.spent = Math.max(this.spent, this.#sliceWork);
  }

  /** Adds the work that does not depend on values. True if the caller must pause. */
  endRow(work: number): boolean {
    const spent = (this.spent += work);
    this.#rowLimit = spent + MAX_ROW_WORK;
    return spent >= this.#sliceWork;
  }
}
