/** The size of a node's placeholder file (`files/placeholder.ts`). */
import { pressure } from "../../engine/storage/lsm/pressure.ts";
import type { StoreState } from "../../engine/store/index.ts";

const MIB = 1 << 20;

/** A placement member needs room only for log entries and a checkpoint. */
export const MEMBER_RESERVE_BYTES: number = 4 * MIB;

/** What a store needs to free space: room to log deletes, to flush, and to purge a table. */
export function recoveryBytes({ storage }: StoreState): number {
  const { memtableBytes, frozenBytes } = pressure(storage);
  const levels = Object.values(storage.tree.version.sums).flat();
  const tableBytes = levels.reduce((sum, { bytes }) => sum + bytes, 0);
  return (
    MIB + memtableBytes + frozenBytes + Math.min(tableBytes, 2 * storage.config.lsm.tableBytes)
  );
}
