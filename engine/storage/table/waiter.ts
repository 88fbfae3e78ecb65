/** The readers that wait for the disk (`disk-reads.ts`). */
import type { Extent } from "./extents.ts";

/** The kinds of reader. `store/read-completions.ts` resumes each kind. */
export type WaiterKind =
  | "read"
  | "write"
  | "apply"
  | "lock_scan"
  | "gc"
  | "sampling"
  | "ttl"
  | "region_size"
  | "split_keys"
  | "import"
  | "feed_scan"
  | "feed_values"
  | "snapshot_piece"
  | "ingest_piece"
  /** Gives up if it has to wait. */
  | "optional";

export interface WaiterName {
  readonly kind: WaiterKind;
  readonly id: number;
}

export interface Waiter extends WaiterName {
  /** Each extent, and whether a sequential read has yet to reach its end. */
  readonly held: Map<Extent<Waiter>, boolean>;
  /** The reads in flight that its last attempt has lacked. */
  readonly awaited: Set<Extent<Waiter>>;
  /** Monotonic time since which it has not waited; undefined until a tick sees that. */
  idleSince: number | undefined;
}
