/** Decides when the memtable is flushed, and truncates the Raft logs after a flush. */
import type { LogIndex } from "../../base/ids.ts";
import { withReplica } from "../../region/replica.ts";
import type { ApplyState, Layer } from "../../storage/lsm/types.ts";
import { stackOf } from "../../storage/state.ts";
import { limitLog } from "./log-limit.ts";
import { truncateFlushedLogs, truncateLog, truncationIndex } from "./log-retention.ts";
import type { SpaceTurn } from "./turn.ts";

/**
 * True if the memtable is full, or if no flush is running and one was requested or the log is too
 * long.
 */
export function isFreezeDue(turn: SpaceTurn): boolean {
  if (turn.identity === undefined) return false;
  const { storeConfig: config } = turn;
  const { memtable, layers } = stackOf(turn.storage);
  if (memtable.bytes >= config.memtableBytes) return true;
  const isWanted = turn.wantsFreeze || turn.storage.tree.toQuarantineWithFlush.length > 0;
  return layers.length === 0 && (isWanted || turn.disk.loggedBytes >= config.freezeLogBytes);
}

/** A flush has made `applyStates` durable, so each region truncates the log that they cover. */
export function onFlushed(
  turn: SpaceTurn,
  applyStates: readonly ApplyState[],
  isMemtable: boolean,
): void {
  // Regions that the flush does not list have become idle, and need not retain entries any longer.
  if (isMemtable) truncateFlushedLogs(turn, new Set(applyStates.map(({ region }) => region)));
  const { layers } = turn.storage.tree;
  for (const applyState of applyStates) {
    const { region, applied } = applyState;
    const replica = turn.replicas.get(region);
    if (replica === undefined || applied === 0) continue;
    // Truncating there would release the record of a snapshot whose tables are not durable yet.
    if (layers.some((layer) => repairsAt(layer, applyState))) continue;
    const splitAt = replica.splitAt <= applied ? (0 as LogIndex) : replica.splitAt;
    const flushed = withReplica(replica, { splitAt, flushed: applied });
    turn.replicas.put(flushed);
    truncateLog(turn, flushed, truncationIndex(turn, replica, applied));
  }
  limitLog(turn);
}

/** Whether the layer is a snapshot that replaces the data of this apply state by the same data. */
const repairsAt = (layer: Layer, { region, applied }: ApplyState): boolean =>
  layer.type === "ingested" &&
  layer.applyState.region === region &&
  layer.applyState.applied === applied;
