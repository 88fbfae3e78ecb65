/** A view that counts the operations on it. */
import type { Key } from "../../../engine/base/bytes.ts";
import { RECORD_WORK, type VersionFilter } from "../../../engine/mvcc/read/version-filter.ts";
import { ENTRY_WORK } from "../../../engine/storage/read-budget.ts";
import type { ColumnFamily } from "../../../engine/storage/types.ts";
import type { Bounds, Entries, KvCursor, KvVersion, KvView } from "../../../engine/storage/view.ts";

/** What a read cost. */
export interface Cost {
  gets: number;
  seeks: number;
  steps: number;
}

export class CountingView implements KvView {
  readonly cost: Cost = { gets: 0, seeks: 0, steps: 0 };
  private readonly view: KvView;

  constructor(view: KvView) {
    this.view = view;
  }

  get(cf: ColumnFamily, key: Key): Uint8Array | undefined {
    this.cost.gets += 1;
    return this.view.get(cf, key);
  }

  first(
    cf: ColumnFamily,
    prefix: Key,
    rest: Key,
    settles?: (value: Uint8Array) => boolean,
  ): KvVersion | undefined {
    this.cost.seeks += 1;
    return this.view.first(cf, prefix, rest, settles);
  }

  entries(cf: ColumnFamily, bounds: Bounds): Entries {
    const { cost } = this;
    const entries = this.view.entries(cf, bounds);
    const counted =
      <Args extends unknown[]>(kind: keyof Cost, move: (...args: Args) => void) =>
      (...args: Args): void => {
        cost[kind] += 1;
        move(...args);
      };
    return {
      get valid() {
        return entries.valid;
      },
      get key() {
        return entries.key;
      },
      get entry() {
        return entries.entry;
      },
      seek: counted("seeks", (key: Key) => entries.seek(key)),
      seekBefore: counted("seeks", (key: Key) => entries.seekBefore(key)),
      next: counted("steps", () => entries.next()),
      previous: counted("steps", () => entries.previous()),
      drain(sink, bound) {
        const { records } = sink as VersionFilter;
        entries.drain(sink, bound);
        // A record that is read in place costs a fraction of a step.
        cost.steps += (((sink as VersionFilter).records - records) * RECORD_WORK) / ENTRY_WORK;
      },
    };
  }

  cursor(cf: ColumnFamily, bounds: Bounds): KvCursor {
    const { cost } = this;
    const cursor = this.view.cursor(cf, bounds);
    return {
      get valid() {
        return cursor.valid;
      },
      get key() {
        return cursor.key;
      },
      get value() {
        return cursor.value;
      },
      seek(key) {
        cost.seeks += 1;
        cursor.seek(key);
      },
      seekBefore(key) {
        cost.seeks += 1;
        cursor.seekBefore(key);
      },
      next() {
        cost.steps += 1;
        cursor.next();
      },
      previous() {
        cost.steps += 1;
        cursor.previous();
      },
    };
  }
}
