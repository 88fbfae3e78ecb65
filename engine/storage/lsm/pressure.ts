/** How far flushes and compactions are behind. The store's flow control uses it to stall writes. */
import { isRefused } from "../log/state.ts";
import type { StorageState } from "../state.ts";
import { NO_DEBT } from "./compaction/debt.ts";

export interface Pressure {
  /** Immutable memtables and ingested tables that are not in the version yet. */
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
  const blocked = tree.damaged.size === 0 ? NO_DEBT : tree.blockedDebt;
  return {
    layers: tree.layers.length,
    memtableBytes: memtable.bytes,
    frozenBytes,
    levelZero: Math.max(0, tree.debt.levelZero - blocked.levelZero),
    debtBytes: Math.max(0, tree.debt.bytes - blocked.bytes),
    stalled: tree.stalled,
    blocked: isRefused(log),
  };
}

/** Whether a failed write or deletion is waiting for a `retry` input. */
export function awaitsRetry(state: StorageState): boolean {
  const { stalled, blocked } = pressure(state);
  return stalled || blocked || state.tree.undeleted.length > 0;
}
