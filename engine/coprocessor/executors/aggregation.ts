/**
 * Hash and stream aggregation. Groups leave in the order of their first rows, and there is none
 * without input. TiDB merges the partial results of regions and pages.
 */
import type { Aggregation as Plan } from "../../protocol/gen/tipb.ts";
import { ENTRY_WORK } from "../../storage/read-budget.ts";
import type { Steps } from "../evaluation/budget.ts";
import { isUnhashed } from "../expression/ordering.ts";
import { type Meter, sizeOf } from "../meter.ts";
import type { FieldType } from "../types/field-type.ts";
import type { Column } from "../types/value.ts";
import { type Aggregate, aggregatesOf } from "./aggregates.ts";
import { Batch, BATCH_ROWS, type Executor } from "./batch.ts";
import { Grouping, type GroupKey, type Scope } from "./scope.ts";

/** The estimated size of a map entry, and of the state of one aggregate. */
const SLOT_BYTES = 48;

export class Aggregation implements Executor {
  readonly types: readonly FieldType[];
  readonly #aggregates: readonly Aggregate[];
  readonly #grouping: Grouping;
  readonly #meter: Meter;
  /** Undefined if the rows of a group are adjacent. */
  readonly #numbers: Map<GroupKey, number> | undefined;
  readonly #groupValues: Column[];
  /** The group of each row of the current batch. */
  readonly #groups: number[] = [];
  #lastKey: GroupKey | undefined;
  /** The total size of the keys in `numbers` that a look-up may have to compare. */
  #unhashedBytes = 0;
  #count = 0;
  #flushed = 0;

  constructor(scope: Scope, { aggFunc, groupBy }: Plan, isSorted: boolean) {
    this.#aggregates = aggFunc.flatMap((expr) => aggregatesOf(scope, expr));
    this.#grouping = new Grouping(scope, groupBy);
    this.#meter = scope.meter;
    this.#numbers = isSorted ? undefined : new Map();
    this.#groupValues = groupBy.map(() => []);
    this.types = [...this.#aggregates, ...this.#grouping.expressions].map(({ type }) => type);
  }

  get pendingRows(): number {
    return this.#numbers === undefined ? Math.max(this.#count - 1, 0) : 0;
  }

  *push(batch: Batch): Steps<undefined> {
    if (this.#groupValues.length > 0) yield* this.#assignGroups(batch);
    else {
      if (this.#count === 0) this.#addGroup(null);
      while (this.#groups.length < batch.count) this.#groups.push(0);
    }
    for (const aggregate of this.#aggregates) {
      batch.load(aggregate.reads);
      yield* aggregate.update(batch, this.#groups, this.#meter.budget, aggregate);
    }
  }

  *flush(): Steps<Batch | undefined> {
    const from = this.#flushed;
    const length = Math.min(this.#count - from, BATCH_ROWS);
    if (length === 0) return undefined;
    this.#flushed += length;
    const output = new Batch(0).reset(length);
    for (const aggregate of this.#aggregates) {
      output.columns.push(output.rows.map((row) => aggregate.result(from + row)));
      if (this.#meter.budget.endRow(8 * length)) yield;
    }
    for (const values of this.#groupValues) output.columns.push(values.slice(from, from + length));
    return output;
  }

  *#assignGroups(batch: Batch): Steps {
    const { columns, rows, count } = batch;
    const grouping = this.#grouping;
    const numbers = this.#numbers;
    const groups = this.#groups;
    const { budget } = this.#meter;
    batch.load(grouping.reads);
    for (let i = 0; i < count; i++) {
      if (grouping.ahead?.overruns(columns, rows[i]!) === true) yield* grouping.ahead.finish();
      const key = grouping.keyOf(columns, rows[i]!);
      if (isUnhashed(key)) budget.charge(this.#unhashedBytes >> 4);
      if (numbers !== undefined) groups[i] = numbers.get(key) ?? this.#addGroup(key);
      else groups[i] = key === this.#lastKey ? this.#count - 1 : this.#addGroup(key);
      if (budget.endRow(grouping.work)) yield;
    }
  }

  #addGroup(key: GroupKey): number {
    const meter = this.#meter;
    meter.work += ENTRY_WORK;
    meter.hold(sizeOf(key) + SLOT_BYTES * (1 + this.#aggregates.length));
    this.#numbers?.set(key, this.#count);
    if (this.#numbers !== undefined && isUnhashed(key)) this.#unhashedBytes += key.length;
    this.#lastKey = key;
    for (const aggregate of this.#aggregates) aggregate.addGroup();
    this.#grouping.values.forEach((value, i) => this.#groupValues[i]!.push(meter.retain(value)));
    return this.#count++;
  }
}
