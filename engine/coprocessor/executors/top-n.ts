/** The first rows in an order. NULL is least, and of equal rows the earlier one comes first. */
import type { TopN as Plan } from "../../protocol/gen/tipb.ts";
import { ENTRY_WORK } from "../../storage/read-budget.ts";
import type { Steps } from "../evaluation/budget.ts";
import { comparatorOf } from "../expression/ordering.ts";
import type { Meter } from "../meter.ts";
import type { FieldType } from "../types/field-type.ts";
import type { Value } from "../types/value.ts";
import { Batch, BATCH_ROWS, type Executor } from "./batch.ts";
import { Least } from "./least.ts";
import { type Ahead, aheadOf, type RowExpression } from "./offload.ts";
import {
  binaryColumnOf,
  compileIn,
  fixedWorkOf,
  Grouping,
  type GroupKey,
  type Scope,
} from "./scope.ts";

/** The sort keys, the row's number, and the row's columns. */
type Entry = Value[];

export class TopN implements Executor {
  readonly types: readonly FieldType[];
  readonly isSatisfied: boolean;
  readonly #keys: readonly RowExpression[];
  readonly #ahead: Ahead | undefined;
  readonly #partitions: Grouping | undefined;
  readonly #heap: Least<Entry>;
  readonly #meter: Meter;
  readonly #output: Batch;
  readonly #rowWork: number;
  /** Set if the stored bytes of the first key can rule out a row. `sign` is -1 if it descends. */
  readonly #leading: { readonly column: number; readonly sign: number } | undefined;
  /** Taken from the heap, greatest first. */
  readonly #sorted: Entry[] = [];
  #partition: GroupKey | undefined;
  #seen = 0;

  constructor(scope: Scope, { orderBy, partitionBy, limit }: Plan) {
    this.types = scope.types;
    this.isSatisfied = limit === 0n;
    this.#meter = scope.meter;
    this.#output = new Batch(scope.types.length);
    this.#keys = orderBy.map(({ expr }) => compileIn(scope, expr));
    this.#partitions =
      partitionBy.length > 0
        ? new Grouping(
            scope,
            partitionBy.map(({ expr }) => expr),
          )
        : undefined;
    this.#ahead = aheadOf([...(this.#partitions?.expressions ?? []), ...this.#keys]);
    this.#rowWork = [...orderBy, ...partitionBy].reduce(
      (sum, { expr }) => sum + fixedWorkOf(expr),
      0,
    );
    const comparators = this.#keys.map(({ kind, type }) => comparatorOf(kind, type, scope.context));
    const [first] = this.#keys;
    // Other expressions must be evaluated for their errors and warnings.
    const isPlain =
      partitionBy.length === 0 && this.#keys.every(({ column }) => column !== undefined);
    const column = first && isPlain ? binaryColumnOf(scope, first, first.type) : undefined;
    this.#leading = column === undefined ? undefined : { column, sign: orderBy[0]!.desc ? -1 : 1 };
    this.#heap = new Least(Number(limit), (a, b) => {
      for (let i = 0; i < comparators.length; i++) {
        const x = a[i] ?? null;
        const y = b[i] ?? null;
        const order = x === y ? 0 : x === null ? -1 : y === null ? 1 : comparators[i]!(x, y);
        if (order !== 0) return orderBy[i]!.desc ? -order : order;
      }
      return (a[comparators.length] as number) - (b[comparators.length] as number);
    });
  }

  *push(batch: Batch): Steps<Batch> {
    if (this.#dropLate(batch)) yield;
    const { columns, rows, count } = batch;
    const keys = this.#keys;
    for (const { reads } of keys) batch.load(reads);
    batch.load(this.#partitions?.reads ?? []);
    this.#output.count = 0;
    const probe: Entry = [null];
    for (let i = 0; i < count; i++) {
      const row = rows[i]!;
      if (this.#ahead?.overruns(columns, row) === true) yield* this.#ahead.finish();
      const partition = this.#partitions?.keyOf(columns, row);
      if (partition !== this.#partition) yield* this.#emit(Number.POSITIVE_INFINITY);
      this.#partition = partition;
      for (let k = 0; k < keys.length; k++) probe[k] = keys[k]!.at(columns, row);
      probe[keys.length] = this.#seen++;
      if (this.#heap.admits(probe)) this.#add(probe, batch, row);
      if (this.#meter.budget.endRow(this.#rowWork)) yield;
    }
    return this.#output.reset(this.#output.count);
  }

  *flush(): Steps<Batch | undefined> {
    if (this.#heap.items.length + this.#sorted.length === 0) return undefined;
    this.#output.count = 0;
    yield* this.#emit(BATCH_ROWS);
    return this.#output.reset(this.#output.count);
  }

  /**
   * Drops rows that come after all of a full heap, before their keys become strings. True if the
   * caller must pause.
   */
  #dropLate(batch: Batch): boolean {
    const { source, rows, count } = batch;
    const bound = this.#heap.bound?.[0];
    if (
      this.#leading === undefined ||
      typeof bound !== "string" ||
      source?.compareBytes === undefined
    )
      return false;
    const { column, sign } = this.#leading;
    batch.count = 0;
    for (let i = 0; i < count; i++)
      if (source.compareBytes(column, rows[i]!, bound) !== sign) rows[batch.count++] = rows[i]!;
    return this.#meter.budget.endRow((count - batch.count) * this.#rowWork);
  }

  #add(probe: Entry, batch: Batch, row: number): void {
    const meter = this.#meter;
    const entry = probe.map((value) => meter.retain(value));
    for (let offset = 0; offset < this.types.length; offset++)
      entry.push(meter.retain(batch.loadOne(offset, row)));
    for (const value of this.#heap.add(entry) ?? []) meter.release(value);
    meter.budget.charge(ENTRY_WORK + entry.length);
  }

  /** Does `steps` of emptying the heap and then appending its rows to the output. */
  *#emit(steps: number): Steps {
    const output = this.#output;
    let left = steps;
    for (; left > 0 && this.#heap.items.length > 0; left--) {
      this.#sorted.push(this.#heap.popGreatest());
      if (this.#meter.budget.endRow(ENTRY_WORK + this.#rowWork)) yield;
    }
    for (; left > 0 && this.#sorted.length > 0; left--, output.count++) {
      const entry = this.#sorted.pop()!;
      for (const [offset, column] of output.columns.entries())
        column[output.count] = entry[this.#keys.length + 1 + offset]!;
      for (const value of entry) this.#meter.release(value);
      if (this.#meter.budget.endRow(entry.length)) yield;
    }
  }
}
