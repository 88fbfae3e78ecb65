/** Bounds the snapshots that a store sends, and those that it receives, at one time. */
import { allows } from "../../base/features.ts";
import { LEVELS } from "../../storage/lsm/version.ts";
import type { Replica } from "../replica.ts";
import type { Turn } from "../turn.ts";

/** As `concurrent-send-snap-limit` and `concurrent-recv-snap-limit` in TiKV. */
export const DEFAULT_MAX_SNAPSHOTS = 32;

const limitOf = ({ regionConfig }: Turn): number =>
  regionConfig.maxSnapshots ?? DEFAULT_MAX_SNAPSHOTS;

/**
 * Receivers below level 3 take one piece at a time, and need tables that range-delete the region.
 */
export const sendsWholeTables = ({ level }: Turn): boolean =>
  allows(level, "whole_table_snapshots");

/** The runs of a region that a snapshot does not merge. Older stores put them all into level 0. */
export function olderRunsOf(turn: Turn): number {
  if (allows(turn.level, "snapshots_by_run")) return LEVELS - 2;
  return sendsWholeTables(turn) ? 1 : 0;
}

/** How many more regions may have tables made for their followers. */
export const freeSendSlots = (turn: Turn): number => limitOf(turn) - turn.replicas.sendingCount;

/** A transfer does not count once it is complete, or silent for so long that its sender is gone. */
export function mayReceive(turn: Turn, replica: Replica): boolean {
  const sinceMs = turn.now.monotonicMs - turn.regionConfig.snapshotGiveUpMs;
  const others = turn.replicas
    .active()
    .filter(
      ({ region, incoming }) =>
        incoming?.complete === false &&
        incoming.pieceAt > sinceMs &&
        region.id !== replica.region.id,
    );
  return others.length < limitOf(turn);
}
