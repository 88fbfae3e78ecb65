/** A store learns the cluster's feature level from the placement driver and from its peers. */
import { type FeatureLevel, LATEST_LEVEL, type PeerLevels } from "../base/features.ts";
import { withLevel } from "../storage/state.ts";
import { stepDisk } from "./disk.ts";
import type { StoreState } from "./state.ts";
import { type StoreTurn, takeTicket } from "./turn.ts";

/** What this store announces to the others. */
export const levelsOf = ({ storage, config }: StoreState): PeerLevels => ({
  active: storage.log.level,
  supported: config.maxLevel ?? LATEST_LEVEL,
});

/**
 * The level applies at once: the log records it before anything that is written after this call.
 */
export function adoptLevel(turn: StoreTurn, level: FeatureLevel): void {
  if (level <= turn.level || turn.identity === undefined) return;
  const { supported } = levelsOf(turn.before);
  if (level > supported) {
    const reason = `the cluster is at feature level ${level} and this store supports only level ${supported}`;
    turn.effects.push({ type: "stop", reason });
    return;
  }
  turn.level = level;
  turn.storage = withLevel(turn.storage, level);
  stepDisk(turn, { type: "log", ticket: takeTicket(turn), records: [] });
  const fields = { feature_level: level };
  turn.effects.push({ type: "log", level: "info", message: "the feature level has risen", fields });
}
