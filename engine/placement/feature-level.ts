/**
 * The leader raises the cluster's feature level when every member and every store that is not a
 * tombstone supports the higher one. Each member records the level in its own log.
 *
 * The catalog of a new cluster, or of a release before 0.11.0, is below `OLDEST_LEVEL`. Its leader
 * raises it ahead of all its other commands, whose effects depend on the level. It need not ask the
 * nodes: a member starts on such a directory only while no older node runs
 * (`server/node/older-nodes.ts`).
 */
import {
  type FeatureLevel,
  LATEST_LEVEL,
  OLDEST_LEVEL,
  type PeerLevels,
} from "../base/features.ts";
import { nextTicket, type PeerId } from "../base/ids.ts";
import { withLevel } from "../storage/state.ts";
import { supportedLevels } from "./answer.ts";
import type { Purpose } from "./leadership.ts";
import { tellStorage } from "./replica.ts";
import type { PlacementState } from "./state.ts";
import type { Turn } from "./turn.ts";
import { maxLevelOf } from "./config.ts";

export { supportedLevels };

/** What this member announces to the others. */
export const levelsOf = ({ storage, config }: PlacementState): PeerLevels => ({
  active: storage.log.level,
  supported: maxLevelOf(config),
});

/** Call before the member's message is handled: it may use the features of its sender's level. */
export function onMemberLevels(turn: Turn, member: PeerId, levels: PeerLevels): void {
  const { draft, now } = turn;
  recordLevel(turn, levels.active);
  // A leader whose own `maxLevel` holds the level back still lists what the others support.
  if (draft.catalog.level >= LATEST_LEVEL) return;
  const report = { supported: levels.supported, atMs: now.monotonicMs };
  draft.memberLevels = new Map(draft.memberLevels).set(member, report);
}

export function recordLevel(turn: Turn, level: FeatureLevel): void {
  const { draft } = turn;
  if (level <= draft.storage.log.level) return;
  draft.storage = withLevel(draft.storage, level);
  turn.effects.push({
    type: "log",
    level: "info",
    message: "the feature level has risen",
    fields: { feature_level: level },
  });
  if (draft.storage.identity === undefined) return;
  draft.ticket = nextTicket(draft.ticket);
  tellStorage(turn, { type: "log", ticket: draft.ticket, records: [] });
}

/** Call just before the turn's commands are proposed. */
export function proposeLevel(turn: Turn): void {
  const { draft, now, proposals } = turn;
  const { catalog, config, leadership } = draft;
  if (catalog.level >= maxLevelOf(config) || leadership?.ready !== true) return;
  if (turn.dropped && proposals.length === 0) return;
  const pending = [...leadership.waiters, ...proposals];
  if (pending.some(({ purpose }) => purpose.type === "level")) return;
  // An entry that is not applied yet may add an older node, and a logged raise cannot be undone.
  const supported = pending.some(changesNodes)
    ? catalog.level
    : Math.min(...supportedLevels(draft, now.monotonicMs).map((node) => node.level));
  const level = Math.max(OLDEST_LEVEL, supported);
  if (level > catalog.level)
    proposals.unshift({ command: { type: "raise_level", level }, purpose: { type: "level" } });
}

const changesNodes = ({ purpose }: { readonly purpose: Purpose }): boolean =>
  purpose.type === "membership" ||
  (purpose.type === "call" && ["PutStore", "Bootstrap"].includes(purpose.call.method));
