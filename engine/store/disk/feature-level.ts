/** A store learns the cluster's feature level from the placement driver and from its peers. */
import { type FeatureLevel, LATEST_LEVEL } from "../../base/features.ts";
import type { Owns } from "../../region/turn.ts";
import { withLevel } from "../../storage/state.ts";
import { stepDisk } from "./io.ts";
import { takeTicket } from "../context.ts";
import type { DiskTurn } from "./turn.ts";
import type { StoreConfig } from "../types.ts";

/**
 * The level applies at once: the log records it before anything that is written after this call.
 */
export function adoptLevel(turn: DiskTurn, level: FeatureLevel): void {
  if (level <= turn.level) return;
  const supported = supportedLevel(turn.storeConfig);
  if (level > supported) {
    const reason = `the cluster is at feature level ${level} and this store supports only level ${supported}`;
    turn.effects.push({ type: "stop", reason });
    return;
  }
  const owner: Owns<"level"> = turn;
  owner.level = level;
  turn.storage = withLevel(turn.storage, level);
  stepDisk(turn, { type: "log", ticket: takeTicket(turn), records: [] });
  const fields = { feature_level: level };
  turn.effects.push({ type: "log", level: "info", message: "the feature level has risen", fields });
}

export const supportedLevel = ({ maxLevel }: StoreConfig): FeatureLevel => maxLevel ?? LATEST_LEVEL;
