/** The fields of a step that are visible to the disk. */
import type { BaseTurn, Mutable } from "../context.ts";
import type { StorageState } from "../../storage/state.ts";
import type { DiskState } from "./state.ts";

export interface DiskTurn extends BaseTurn {
  storage: StorageState;
  readonly disk: Mutable<DiskState>;
  /** Deleted tables, to be evicted from the cache when the step ends. */
  readonly evictions: { readonly tables: number[] };
}
