/** A store in the shape of PD's `StoreInfo`. */
import { idKey } from "../../engine/base/big-endian.ts";
import * as tree from "../../engine/base/tree.ts";
import { loadOf } from "../../engine/placement/catalog/registry.ts";
import type { PlacementState } from "../../engine/placement/index.ts";
import { StoreState } from "../../engine/protocol/gen/metapb.ts";
import type { Store } from "../../engine/protocol/gen/metapb.ts";
import { registryOf } from "./context.ts";
import { byteSize, duration, time, wallMsOf } from "./format.ts";

export function stateName(_state: PlacementState, store: Store): string {
  return Object.entries(StoreState).find(([, value]) => value === store.state)?.[0] ?? "";
}

export function storeJson(state: PlacementState, store: Store): object {
  const load = loadOf(registryOf(state), store.id);
  const contact = state.leadership && tree.get(state.leadership.lastContact, idKey(store.id));
  const stats = contact?.stats;
  const heartbeatMs = contact && wallMsOf(contact.atMs);
  const startMs = store.startTimestamp * 1000;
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
      last_heartbeat: heartbeatMs && BigInt(heartbeatMs) * 1_000_000n,
      physically_destroyed: store.physicallyDestroyed || undefined,
      node_state: store.nodeState,
      state_name: stateName(state, store),
    },
    status: {
      capacity: byteSize(stats?.capacity ?? 0),
      available: byteSize(stats?.available ?? 0),
      used_size: byteSize(stats?.usedSize ?? 0),
      leader_count: load.leaders,
      region_count: load.peers,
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
