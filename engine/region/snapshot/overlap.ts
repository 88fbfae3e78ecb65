/** Decides whether a snapshot's range is available on this store. Ranges must stay disjoint. */
import type { Region } from "../../protocol/gen/metapb.ts";
import { epochOf } from "../descriptor.ts";
import { isReservedFor } from "../merge-state.ts";
import type { Replica } from "../replica.ts";
import type { Turn } from "../turn.ts";

/** The replicas of other regions that share a key with `region`. */
export const overlappedBy = (turn: Turn, region: Region): readonly Replica[] =>
  turn.replicas
    .overlapping(region.startKey, region.endKey)
    .filter((other) => other.region.id !== region.id);

/**
 * A region that still covers part of the range must first apply its split. The exception is the
 * source of a merge that `replica` has missed: the snapshot replaces both.
 */
export const isRangeAvailable = (turn: Turn, replica: Replica, region: Region): boolean =>
  overlappedBy(turn, region).every(
    (other) =>
      isReservedFor(replica, other.region) &&
      epochOf(region).version > epochOf(other.region).version,
  );
