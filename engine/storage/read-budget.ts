/**
 * Meters the work of one slice of a read. Work is counted in bytes of values, plus a fixed cost for
 * each lookup and for each entry visited, tombstones and shadowed entries included.
 *
 * A cursor with a budget gives up in one of two ways:
 *
 * - A range cursor over `scanFamily` *stops* at any entry. What it returned is correct, and the
 *   next slice continues at `stoppedAt`.
 * - Any other cursor is *interrupted*, and only inside a long run of tombstones. What the reader
 *   derived from it is invalid. The next slice repeats the read and seeks past `skipped`.
 */
import type { Key } from "../base/bytes.ts";
import type { ColumnFamily } from "./types.ts";

export const ENTRY_WORK = 512;
export const LOOKUP_WORK = 1024;

/**
 * Runs of tombstones: family, direction and first key, mapped to the last key reached. Valid while
 * nothing is written inside them.
 */
export type TombstoneRuns = ReadonlyMap<string, Key>;

/** Mutable; lives for one slice. */
export class ReadBudget {
  readonly limit: number;
  readonly scanFamily: ColumnFamily | undefined;
  /** `skipped` of the previous slice. */
  readonly known: TombstoneRuns | undefined;
  used: number = 0;
  /** The first key that the scan did not visit. */
  stoppedAt: Key | undefined = undefined;
  interrupted: boolean = false;
  skipped: Map<string, Key> | undefined = undefined;

  constructor(limit: number, scanFamily?: ColumnFamily, known?: TombstoneRuns) {
    this.limit = limit;
    this.scanFamily = scanFamily;
    this.known = known;
  }

  /** Readers of many keys check this between keys. */
  get isExhausted(): boolean {
    return this.used >= this.limit;
  }
}
