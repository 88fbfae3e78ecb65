/** The latches and the in-memory pessimistic locks of a store. */
import * as tree from "../../base/tree.ts";
import type { Tree } from "../../base/tree.ts";
import type { HeldLocks } from "../../concurrency/held.ts";
import { type Latches, noLatches } from "../../concurrency/latches.ts";

export interface Locks {
  readonly latches: Latches;
  readonly held: MemoryLocks;
}

export interface MemoryLocks {
  /** By `idKey` of the region; no empty ones. */
  readonly tables: Tree<HeldLocks>;
  /** The total size of all tables. */
  readonly bytes: number;
}

export const noLocks = (): Locks => ({
  latches: noLatches(),
  held: { tables: tree.empty(), bytes: 0 },
});
