/** The latches and the in-memory pessimistic locks of a store. */
import * as idMap from "../../base/id-map.ts";
import type { HeldLocks } from "../../concurrency/held.ts";
import { type Latches, noLatches } from "../../concurrency/latches.ts";

export interface Locks {
  readonly latches: Latches;
  readonly held: MemoryLocks;
}

export interface MemoryLocks {
  /** By region; no empty ones. */
  readonly tables: idMap.IdMap<HeldLocks>;
  /** The total size of all tables. */
  readonly bytes: number;
}

export const noLocks = (): Locks => ({
  latches: noLatches(),
  held: { tables: idMap.empty(), bytes: 0 },
});
