/** Finds a whole key near a position that size estimates give only as a prefix. */
import { EMPTY_KEY, type Key } from "../../base/bytes.ts";
import type { KeyRange } from "../../base/range.ts";
import * as tree from "../../base/tree.ts";
import type { ReadView } from "../table/cache.ts";
import { COLUMN_FAMILIES } from "../types.ts";
import type { Run } from "./run.ts";
import { sourcesOf } from "./size-estimates.ts";
import type { Stack } from "./types.ts";

/**
 * The first key in `range` that has an entry in any column family. Deleted keys count until they
 * are compacted, as in size estimates. So it reads about one block of each run.
 */
export function firstKeyIn(stack: Stack, tables: ReadView, range: KeyRange): Key | undefined {
  let first: Key | undefined;
  for (const cf of COLUMN_FAMILIES) {
    for (const source of sourcesOf(stack, cf, range)) {
      const key =
        "arena" in source
          ? firstOfTree(source.entries[cf], range.start)
          : firstOfRun(source, tables, range.start);
      if (key !== undefined && (first === undefined || key < first)) first = key;
    }
  }
  return first !== undefined && (range.end === EMPTY_KEY || first < range.end) ? first : undefined;
}

function firstOfTree<T>(entries: tree.Tree<T>, from: Key): Key | undefined {
  const cursor = tree.seek(entries, from);
  return cursor.valid ? cursor.key : undefined;
}

function firstOfRun(run: Run, tables: ReadView, from: Key): Key | undefined {
  for (const [i, table] of run.entries()) {
    // A table may end with a range tombstone. After a pending read, later tables are not wanted
    // yet.
    if (i > 0 && tables.reads.hasMissed) return undefined;
    const found = tables.ceiling(table, from);
    if (found !== undefined) return found[0];
  }
  return undefined;
}
