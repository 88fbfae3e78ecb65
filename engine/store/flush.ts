/**
 * When the applied state is frozen to be flushed, with which apply states, and what may be
 * forgotten once it is durable.
 */
import type { LogIndex } from "../base/ids.ts";
import * as tree from "../base/tree.ts";
import { isInitialized } from "../region/descriptor.ts";
import { encodeTombstone } from "../region/meta.ts";
import { withReplica } from "../region/replica.ts";
import { applyStateOf } from "../region/snapshot/restore.ts";
import type { ApplyState } from "../storage/lsm/types.ts";
import { stackOf } from "../storage/state.ts";
import { limitLog } from "./space/log-limit.ts";
import { truncateLog, truncationIndex } from "./space/log-retention.ts";
import type { StoreTurn } from "./turn.ts";

/**
 * How far everything applied goes at this moment: an apply state for each replica with data, and
 * one with `applied` 0 for each tombstone.
 */
export function applyStatesOf(turn: StoreTurn): readonly ApplyState[] {
  const applyStates = turn.replicas
    .all()
    .filter(({ region }) => isInitialized(region))
    .map((replica) => applyStateOf(turn, replica));
  const here = new Set(applyStates.map(({ region }) => region));
  for (const [, tombstone] of tree.entries(turn.replicas.done().tombstones)) {
    // A region that is here again needs no tombstone: its own peer id is the newer one.
    if (here.has(tombstone.region)) continue;
    applyStates.push({
      region: tombstone.region,
      applied: 0 as LogIndex,
      appliedTerm: 0 as ApplyState["appliedTerm"],
      meta: encodeTombstone(tombstone, turn.wire),
    });
  }
  return applyStates.sort((a, b) => a.region - b.region);
}

/**
 * True if the memtable is full, or if no flush is running and one was requested or the log is too
 * long.
 */
export function isFreezeDue(turn: StoreTurn): boolean {
  if (turn.identity === undefined) return false;
  const { config } = turn.before;
  const { memtable, layers } = stackOf(turn.storage);
  if (memtable.bytes >= config.memtableBytes) return true;
  return (
    layers.length === 0 && (turn.wantsFreeze || turn.disk.loggedBytes >= config.freezeLogBytes)
  );
}

/** These apply states are durable: each group forgets what they hold. */
export function onFlushed(turn: StoreTurn, applyStates: readonly ApplyState[]): void {
  for (const { region, applied } of applyStates) {
    const replica = turn.replicas.get(region);
    if (replica === undefined || applied === 0) continue;
    const splitAt = replica.splitAt <= applied ? (0 as LogIndex) : replica.splitAt;
    const flushed = withReplica(replica, { splitAt, flushed: applied });
    turn.replicas.put(flushed);
    truncateLog(turn, flushed, truncationIndex(turn, replica, applied));
  }
  limitLog(turn);
}
