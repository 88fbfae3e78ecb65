/** A job's input cursor over one run. It makes one forward pass, and skips harmless corruption. */
import { assert, fail } from "../../../base/assert.ts";
import { EMPTY_KEY } from "../../../base/bytes.ts";
import type { Key } from "../../../base/bytes.ts";
import type { KeyRange } from "../../../base/range.ts";
import type { TableCache } from "../../table/cache.ts";
import { ReadAhead } from "../../table/stream.ts";
import type { Entry, EntryCursor, TableDamage } from "../../table/types.ts";
import { coverAll } from "../range-tombstones.ts";
import { endsBefore, firstReaching } from "../run.ts";
import type { Run } from "../run.ts";

/**
 * Skips corrupt blocks that lie within `unseen`. Any other corruption ends the run and sets
 * `damage`. An entry is valid until the cursor moves.
 */
export class JobInput implements EntryCursor {
  /** The corruption that ended the run early. */
  damage: TableDamage | undefined;
  private readonly run: Run;
  private readonly tables: TableCache;
  private readonly unseen: readonly KeyRange[];
  private readonly ahead: ReadAhead = new ReadAhead();
  private at = -1;
  /** The cursor of table `at`, while it is valid. */
  private here: EntryCursor | undefined;

  /** `unseen` are the ranges under newer range tombstones, and those of quarantined replicas. */
  constructor(run: Run, tables: TableCache, unseen: readonly KeyRange[]) {
    this.run = run;
    this.tables = tables;
    this.unseen = unseen;
  }

  get valid(): boolean {
    return this.here !== undefined;
  }

  get key(): Key {
    return this.here!.key;
  }

  get entry(): Entry {
    return this.here!.entry;
  }

  seek(key: Key): void {
    if (this.damage === undefined) this.enter(firstReaching(this.run, key), key);
  }

  next(): void {
    const { here } = this;
    assert(here !== undefined, "only a valid cursor moves");
    here.next();
    if (!here.valid) this.leave(here);
  }

  seekBefore(): void {
    fail("a job reads forwards");
  }

  previous(): void {
    fail("a job reads forwards");
  }

  /** Seeks the first entry >= `key` in table `index` or a later one. */
  private enter(index: number, key: Key): void {
    this.here = undefined;
    const table = this.run[index];
    if (table === undefined) return;
    this.at = index;
    const cursor = this.tables.stream(table, this.ahead);
    cursor.seek(key);
    if (cursor.valid) this.here = cursor;
    else this.leave(cursor);
  }

  /** Continues after `cursor` became invalid, at the end of its table or at a corrupt block. */
  private leave(cursor: EntryCursor): void {
    this.here = undefined;
    for (;;) {
      const [damage] = this.tables.takeDamage();
      if (damage === undefined) {
        this.enter(this.at + 1, EMPTY_KEY);
        return;
      }
      if (!coverAll(this.unseen, damage)) {
        this.damage = damage;
        return;
      }
      // Do not seek past the last block: the seek would read the same corrupt block again.
      if (damage.end === EMPTY_KEY || endsBefore(this.run[this.at]!, damage.end)) continue;
      cursor.seek(damage.end);
      if (cursor.valid) {
        this.here = cursor;
        return;
      }
    }
  }
}
