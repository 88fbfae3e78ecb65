/** A cursor over live entries that charges a `ReadBudget` and gives up when it is spent. */
import { assert } from "../../../base/assert.ts";
import { EMPTY_BYTES, EMPTY_KEY, type Key } from "../../../base/bytes.ts";
import { ENTRY_WORK, LOOKUP_WORK, type ReadBudget } from "../../read-budget.ts";
import { TOMBSTONE } from "../../table/types.ts";
import type { ColumnFamily } from "../../types.ts";
import type { Bounds, KvCursor } from "../../view.ts";
import { MergeCursor, type MergeInput } from "./merge.ts";

export class BudgetedCursor implements KvCursor {
  valid = false;
  key: Key = EMPTY_KEY;
  value: Uint8Array = EMPTY_BYTES;
  stoppedAt: Key | undefined = undefined;
  readonly #merge: MergeCursor;
  readonly #cf: ColumnFamily;
  readonly #bounds: Bounds;
  readonly #budget: ReadBudget;
  readonly #isScan: boolean;
  /** The `used` at which a scan stops. Set at its first entry, so that every slice advances. */
  #stopAt: number | undefined = undefined;

  constructor(inputs: readonly MergeInput[], cf: ColumnFamily, bounds: Bounds, budget: ReadBudget) {
    this.#merge = new MergeCursor(inputs, budget);
    this.#cf = cf;
    this.#bounds = bounds;
    this.#budget = budget;
    this.#isScan = cf === budget.scanFamily && bounds.filterKey === undefined;
  }

  seek(key: Key): void {
    const { lower } = this.#bounds;
    this.#budget.used += LOOKUP_WORK;
    this.#merge.seek(key < lower ? lower : key);
    this.#findLive(true);
  }

  seekBefore(key: Key): void {
    const { upper } = this.#bounds;
    const isInside = key !== EMPTY_KEY && (upper === EMPTY_KEY || key < upper);
    this.#budget.used += LOOKUP_WORK;
    this.#merge.seekBefore(isInside ? key : upper);
    this.#findLive(false);
  }

  next(): void {
    assert(this.valid, "only a valid cursor moves");
    this.#merge.next();
    this.#findLive(true);
  }

  previous(): void {
    assert(this.valid, "only a valid cursor moves");
    this.#merge.previous();
    this.#findLive(false);
  }

  #findLive(forward: boolean): void {
    const merge = this.#merge;
    const budget = this.#budget;
    this.valid = false;
    while (this.#isInBounds(forward)) {
      if (this.#isScan && budget.used >= (this.#stopAt ??= budget.used + budget.limit)) {
        this.stoppedAt = budget.stoppedAt = merge.key;
        return;
      }
      const { entry } = merge;
      if (entry !== TOMBSTONE) {
        budget.used += ENTRY_WORK + entry.length;
        this.valid = true;
        this.key = merge.key;
        this.value = entry;
        return;
      }
      if (this.#isScan) this.#skipOne(forward);
      else if (!this.#skipRun(forward)) return;
    }
  }

  /** Skips consecutive tombstones. False if interrupted. */
  #skipRun(forward: boolean): boolean {
    const merge = this.#merge;
    const budget = this.#budget;
    if (budget.interrupted) return false;
    const run = `${this.#cf}${forward ? ">" : "<"}${merge.key}`;
    let last = budget.known?.get(run);
    const isKnown = last !== undefined;
    if (last !== undefined && forward) merge.seek(last);
    else if (last !== undefined) merge.seekBefore(last);
    // A repeated read may spend the budget before it gets here. It must advance all the same.
    const longFrom = budget.used + budget.limit / 2;
    for (let count = 0; this.#isInBounds(forward) && merge.entry === TOMBSTONE; count++) {
      if (count > 1 && budget.used >= longFrom && budget.isExhausted) {
        budget.interrupted = true;
        break;
      }
      // To `seekBefore` the empty key means no bound.
      if (merge.key !== EMPTY_KEY) last = merge.key;
      this.#skipOne(forward);
    }
    if (last !== undefined && (isKnown || budget.used >= longFrom)) {
      (budget.skipped ??= new Map()).set(run, last);
    }
    return !budget.interrupted;
  }

  #skipOne(forward: boolean): void {
    this.#budget.used += ENTRY_WORK;
    if (forward) this.#merge.next();
    else this.#merge.previous();
  }

  #isInBounds(forward: boolean): boolean {
    const merge = this.#merge;
    const { lower, upper } = this.#bounds;
    if (!merge.valid) return false;
    return forward ? upper === EMPTY_KEY || merge.key < upper : merge.key >= lower;
  }
}
