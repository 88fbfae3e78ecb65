/** The state of a region at one instant, which a read may keep over many steps. */
import { allows } from "../../base/features.ts";
import type { KeyRange } from "../../base/range.ts";
import type { Tree } from "../../base/tree.ts";
import { withLocks } from "../../concurrency/overlay.ts";
import type { EmptyRange } from "../../mvcc/read/empty-ranges.ts";
import type { RawMode } from "../../raw/command.ts";
import type { Replica } from "../../region/replica.ts";
import type { TableReader } from "../../storage/lsm/memtable/stack.ts";
import { stackView } from "../../storage/lsm/reading/view.ts";
import type { Stack } from "../../storage/lsm/types.ts";
import type { ReadBudget } from "../../storage/read-budget.ts";
import type { KvView } from "../../storage/view.ts";
import { locksForRead } from "../locks/memory.ts";
import { oracleTimeMs } from "../timestamps/oracle.ts";
import type { ReadsTurn } from "./turn.ts";
import { assert } from "../../base/assert.ts";
import { isInitialized } from "../../region/descriptor.ts";
import { rawSeconds } from "../timestamps/raw-clock.ts";

/** A value. Beyond the step that took it, its tables must be pinned (`pins.ts`). */
export interface RegionSnapshot {
  readonly stack: Stack;
  /** In-memory pessimistic locks. */
  readonly locks: Tree<Uint8Array> | undefined;
  readonly emptyRanges?: readonly EmptyRange[];
  readonly bounds: KeyRange;
  readonly mode: RawMode;
  /** The time by which raw values expire. */
  readonly nowSeconds: number;
  /** The time by which transactional values expire for a read at `MAX_TIMESTAMP`. */
  readonly oracleMs: number;
  /** Whether the feature level lets a scan count its keys. */
  readonly mayCount?: boolean;
}

export function takeSnapshot(turn: ReadsTurn, replica: Replica, isMvcc: boolean): RegionSnapshot {
  assert(isInitialized(replica.region), "only an initialized replica is read");
  return {
    stack: turn.data.current(),
    locks: isMvcc ? locksForRead(turn, replica) : undefined,
    emptyRanges: turn.emptyRanges.ranges,
    bounds: { start: replica.region.startKey, end: replica.region.endKey },
    mode: turn.regionConfig.raw,
    nowSeconds: rawSeconds(turn),
    oracleMs: oracleTimeMs(turn),
    mayCount: allows(turn.level, "range_calls"),
  };
}

export function budgetedView(
  { stack, locks }: RegionSnapshot,
  tables: TableReader,
  budget: ReadBudget,
): KvView {
  const view = stackView(stack, tables, budget);
  return locks === undefined ? view : withLocks(view, locks);
}
