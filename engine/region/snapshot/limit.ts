/** Bounds the snapshots that a store sends, and those that it receives, at one time. */
import { LEVELS } from "../../storage/lsm/version.ts";
import type { Replica } from "../replica.ts";
import type { Turn } from "../turn.ts";

/** As `concurrent-send-snap-limit` and `concurrent-recv-snap-limit` in TiKV. */
export const DEFAULT_MAX_SNAPSHOTS = 32;

const limitOf = ({ regionConfig }: Turn): number =>
  regionConfig.maxSnapshots ?? DEFAULT_MAX_SNAPSHOTS;

/** The runs of a region that a snapshot does not merge. The receiver gives each a level. */
export const OLDER_RUNS: number = LEVELS - 2;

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
