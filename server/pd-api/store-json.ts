/** A store in the shape of PD's `StoreInfo`. */
import type { StoreStatus } from "../../engine/placement/admin/queries.ts";
import { byteSize, duration, time } from "./format.ts";

export function storeJson(status: StoreStatus): object {
  const { store, load, stats, lastHeartbeatMs: heartbeatMs } = status;
  const startMs = store.startTimestamp * 1000;
  const ifKnown = (value: number): number | null => (status.isLoadKnown ? value : null);
  return {
    store: {
      id: store.id,
      address: store.address,
      state: store.state,
      labels: store.labels,
      version: store.version,
      peer_address: store.peerAddress,
      status_address: store.statusAddress,
      start_timestamp: store.startTimestamp,
      last_heartbeat: heartbeatMs && BigInt(Math.round(heartbeatMs)) * 1_000_000n,
      physically_destroyed: store.physicallyDestroyed || undefined,
      node_state: store.nodeState,
      state_name: status.stateName,
    },
    status: {
      capacity: byteSize(stats?.capacity ?? 0),
      available: byteSize(stats?.available ?? 0),
      used_size: byteSize(stats?.usedSize ?? 0),
      leader_count: ifKnown(load.leaders),
      leader_weight: status.leaderWeight,
      leader_score: ifKnown(status.leaderScore),
      leader_size: ifKnown(load.leaderSize),
      region_count: load.peers,
      region_weight: status.regionWeight,
      region_score: status.regionScore,
      region_size: load.size,
      pending_peer_count: ifKnown(load.pendingPeers),
      slow_score: stats?.slowScore,
      sending_snap_count: stats?.sendingSnapCount,
      receiving_snap_count: stats?.receivingSnapCount,
      is_busy: stats?.isBusy,
      start_ts: time(startMs),
      last_heartbeat_ts: heartbeatMs && time(heartbeatMs),
      uptime: heartbeatMs && duration(heartbeatMs - startMs),
    },
  };
}
