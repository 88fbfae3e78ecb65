/**
 * What a manifest shows of the time since it last had no quarantine. Releases before 0.9.0 let a
 * compaction leave out the unreadable blocks of a quarantined replica, and did not record that.
 */
import { EVERYWHERE, type KeyRange } from "../../../base/range.ts";
import * as tree from "../../../base/tree.ts";
import type { TableMeta } from "../../table/types.ts";
import { unite } from "../range-tombstones.ts";
import { hullOf, tableNumbered } from "../version.ts";
import type { Facts, ManifestEdit } from "./edit.ts";

export interface QuarantineHistory {
  /** The apply states before the first quarantine. */
  readonly applyStates: Facts["applyStates"];
  /** Ascending ranges in which a compaction may have left out entries since. */
  readonly compacted: readonly KeyRange[];
}

/**
 * The history after a manifest's first edit. That edit sums up the edits of earlier files, so any
 * range may have been compacted.
 */
export const UNKNOWN_HISTORY: QuarantineHistory = {
  applyStates: tree.empty(),
  compacted: [EVERYWHERE],
};

/** `edit` must apply to `before`. */
export function historyAfter(
  history: QuarantineHistory,
  before: Facts,
  edit: ManifestEdit,
): QuarantineHistory {
  // Blocks were left out only by jobs that began after the quarantine was durable.
  if (before.quarantined.size === 0) return { applyStates: before.applyStates, compacted: [] };
  const removed = edit.removed.map(({ number }) => tableNumbered(before.version, number)!);
  const added = edit.added.map(({ table }) => table);
  if (entriesOf(added) >= entriesOf(removed)) return history;
  const rewritten = removed.filter(({ number }) => !added.some((one) => one.number === number));
  const ranges = rewritten.map((table) => hullOf([table]));
  return { ...history, compacted: unite(history.compacted, ranges) };
}

const entriesOf = (tables: readonly TableMeta[]): number =>
  tables.reduce((sum, { entries }) => sum + entries, 0);
