/** Routes messages from other stores to subsystems and replicas. */
import type { StoreId } from "../base/ids.ts";
import { isDetached } from "../region/detached.ts";
import { onChunk } from "../region/snapshot/receive.ts";
import { onAck } from "../region/snapshot/send.ts";
import type { StoreMessage } from "../region/types.ts";
import { onDestroyRangeMessage } from "./scheduler/destroying.ts";
import { onSafeTimestamps } from "./resolved-ts/safe-ts.ts";
import { onSharedTs, onSharedTsGap } from "./resolved-ts/shared.ts";
import { onDetectorMessage } from "./deadlock/reporting.ts";
import { applySendResult } from "./replicas/snapshots.ts";
import type { StoreTurn } from "./turn.ts";
import { onMergeReady } from "./replicas/merges.ts";
import { lacksSpaceFor, onDiskFull } from "./flow/disk-full.ts";
import { wake } from "../region/wake.ts";
import { onLeaseMessage } from "./leases/polls.ts";
import { onIngestChunk, onIngestRelease } from "./import/receive.ts";
import { withAppendableEntries } from "./import/missing-tables.ts";
import { onIngestAck } from "./import/send.ts";
import { onEnvelope, onRemoved } from "./replicas/raft-messages.ts";
import { onRepairRefused } from "./verification/repair.ts";
import { onSnapshotRefused } from "./replicas/pending-splits.ts";

export function onMessage(turn: StoreTurn, from: StoreId, message: StoreMessage): void {
  // The message is for a store that had this address before.
  if (turn.identity === undefined) return;
  if (message.type === "detector") {
    onDetectorMessage(turn, from, message.message);
    return;
  }
  if (message.type === "disk_full") {
    onDiskFull(turn, from);
    return;
  }
  if (message.type === "hibernate_request" || message.type === "hibernate_response") {
    onLeaseMessage(turn, from, message);
    return;
  }
  if (message.type === "destroy_range_request" || message.type === "destroy_range_response") {
    onDestroyRangeMessage(turn, from, message);
    return;
  }
  if (message.type === "safe_timestamps") {
    onSafeTimestamps(turn, message.regions);
    return;
  }
  if (message.type === "shared_ts") return onSharedTs(turn, from, message);
  if (message.type === "shared_ts_gap") return onSharedTsGap(turn, message);
  if (message.type === "ingest_ack") return onIngestAck(turn, from, message);
  if (message.type === "ingest_chunk") return onIngestChunk(turn, from, message);
  if (message.type === "ingest_release") return onIngestRelease(turn, message);
  const replica = turn.replicas.get(message.region);
  if (replica !== undefined && isDetached(replica)) return;
  if (replica !== undefined && lacksSpaceFor(turn, from, message, replica)) return;
  if (message.type === "raft") {
    const isReceiver = replica?.peer.id === message.to;
    const envelope = isReceiver ? withAppendableEntries(turn, from, message, replica) : message;
    if (envelope !== undefined) onEnvelope(turn, from, envelope, replica);
    return;
  }
  if (replica === undefined || replica.peer.id !== message.to) return;
  switch (message.type) {
    case "snapshot_chunk":
      turn.replicas.put(onChunk(turn, wake(turn, replica), message, from));
      return;
    case "snapshot_ack":
      if (message.status === "refused") onSnapshotRefused(turn, replica);
      if (message.status === "unavailable") onRepairRefused(turn, replica);
      else applySendResult(turn, onAck(turn, replica, message));
      return;
    case "merge_ready":
      onMergeReady(turn, replica, message.from, message.version);
      return;
    case "peer_removed":
      onRemoved(turn, replica, message);
      return;
  }
}
