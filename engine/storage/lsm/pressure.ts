/** How far flushes and compactions are behind. The store's flow control uses it to stall writes. */
import { isRefused } from "../log/state.ts";
import type { StorageState } from "../state.ts";
import { COLUMN_FAMILIES } from "../types.ts";
import type { TreeState } from "./state.ts";
import { tablesAt, totalBytes } from "./version.ts";

export interface Pressure {
  /** Immutable memtables and ingested tables that are not in level 0 yet. */
  readonly layers: number;
  /** Bytes of the memtable. */
  readonly memtableBytes: number;
  /** Bytes of the immutable memtables. */
  readonly frozenBytes: number;
  /** The maximum number of level 0 tables that overlap one key. */
  readonly levelZero: number;
  /** Bytes of levels 0 and 1 that are overdue for compaction. */
  readonly debtBytes: number;
  /** A table or manifest write has failed. Flushes and compactions wait for a retry. */
  readonly stalled: boolean;
  /** The disk has no space for the log, which waits for a retry. */
  readonly blocked: boolean;
}

export function pressure({ memtable, tree, log }: StorageState): Pressure {
  let frozenBytes = 0;
  for (const layer of tree.layers) {
    if (layer.type === "memtable") frozenBytes += layer.memtable.bytes;
  }
  return {
    layers: tree.layers.length,
    memtableBytes: memtable.bytes,
    frozenBytes,
    levelZero: tree.debt.levelZero,
    debtBytes: tree.debt.bytes,
    stalled: tree.stalled,
    blocked: isRefused(log),
  };
}

/**
 * The bytes of received tables that wait for their compaction out of level 0. Only such tables have
 * a CRC. They do not count while no compaction can run, because a snapshot may be the repair.
 */
export function receivedBytes(tree: TreeState): number {
  if (tree.stalled || (tree.settled && tree.compactions.length === 0)) return 0;
  return totalBytes([
    ...tree.layers.flatMap((layer) => (layer.type === "ingested" ? layer.tables : [])),
    ...COLUMN_FAMILIES.flatMap((cf) => tablesAt(tree.version, cf, 0).filter(({ crc32 }) => crc32)),
  ]);
}

/** Whether a failed write or deletion is waiting for a `retry` input. */
export function awaitsRetry(state: StorageState): boolean {
  const { stalled, blocked } = pressure(state);
  return stalled || blocked || state.tree.undeleted.length > 0;
}
