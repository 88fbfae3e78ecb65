/** Asserts the invariants of `work.ts` on what the picker and `next-edit.ts` have chosen. */
import { assert } from "../../base/assert.ts";
import * as idMap from "../../base/id-map.ts";
import type { Merge } from "../lsm/compaction/choices.ts";
import { isBottom, LAST } from "../lsm/compaction/tiering.ts";
import type { ManifestEdit } from "../lsm/manifest/edit.ts";
import type { EditPurpose, TreeState } from "../lsm/state.ts";
import { sumAt } from "../lsm/version.ts";

/** Call before the job of `merge` starts. The job reads each input, which dwarfs these checks. */
export function assertPicked({ version, compactions, damaged }: TreeState, merge: Merge): void {
  const { cf, fromLevel, toLevel, hull, purge } = merge;
  assert(fromLevel <= toLevel && toLevel <= LAST, "a compaction never moves data up");
  assert(
    !merge.bottom || purge !== undefined || isBottom(version, cf, toLevel, hull),
    "tombstones are dropped only where nothing lies below",
  );
  for (const { level, number } of merge.leaving) {
    assert(
      idMap.has(sumAt(version, cf, level).byNumber, number),
      "a compaction reads tables of the current version",
    );
    assert(level >= fromLevel && level <= toLevel, "a compaction reads only between its levels");
    assert(!damaged.has(number), "a damaged table is not rewritten");
  }
  for (const { merge: other } of compactions) {
    assert(purge === undefined && other.purge === undefined, "a purge runs alone");
    assert(
      other.cf !== cf || !sharesInput(merge, other),
      "running compactions share no input table",
    );
  }
}

/** Call before `edit` is written. */
export function assertEdit(now: TreeState, edit: ManifestEdit, purpose: EditPurpose): void {
  assert(!now.stalled, "no edit is written after a failure until it is retried");
  assert(
    purpose.type !== "layer" || (now.layers.length > 0 && now.flush.type !== "running"),
    "a layer's edit is written after its flush has ended",
  );
  assert(
    purpose.type === "layer" || edit.applyStates.length === 0,
    "apply states enter the manifest only with their data",
  );
  for (const { table } of edit.added)
    assert(table.number < edit.nextNumber, "an edit reserves the numbers of its tables");
}

function sharesInput(a: Merge, b: Merge): boolean {
  for (const { number } of a.leaving)
    for (const other of b.leaving) if (other.number === number) return true;
  return false;
}
