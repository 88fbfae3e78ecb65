/** What PD, its built-in collector and the stores agree on beyond kvproto. */
import { Timestamp } from "../base/timestamp.ts";

/** The `caller_component` by which PD tells its own collector from that of a client. */
export const BUILT_IN_COLLECTOR = "rutile-gc";

/**
 * The point at which versions are collected: the GC safe point, as far as the built-in collector
 * has resolved the locks below it. Only a recovery of PD lowers it.
 */
export const checkedSafePoint = (gcSafePoint: bigint, uncheckedFrom: bigint = 0n): Timestamp =>
  Timestamp(uncheckedFrom === 0n ? gcSafePoint : uncheckedFrom - 1n);

/** What a round collects: one keyspace, or all keys outside the `excluded` keyspaces. */
export interface GcScope {
  readonly keyspace?: number;
  readonly excluded?: ReadonlySet<number>;
  /** A GC safe point that a client has set. It is the round's target, whatever the life time. */
  readonly requested?: Timestamp;
  /** The round resolves locks as usual, but moves no safe point beyond this. */
  readonly limit?: Timestamp;
}
