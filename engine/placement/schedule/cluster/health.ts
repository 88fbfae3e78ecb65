/** The health of stores and peers, by their heartbeats to this leader. */
import * as idMap from "../../../base/id-map.ts";
import type { IdMap } from "../../../base/id-map.ts";
import { Peer, StoreState, type Store } from "../../../protocol/gen/metapb.ts";
import type { StoreStats } from "../../../protocol/gen/pdpb.ts";
import type { Registry, RegionInfo } from "../../catalog/registry.ts";
import type { PlacementConfig } from "../../config.ts";

/** What stores and regions have reported to this leader. */
export interface Reports {
  /** The monotonic time of its election. A store that has not reported is silent since then. */
  readonly sinceMs: number;
  readonly registry: Registry;
  /** The last heartbeat of each store, with its monotonic time. */
  readonly lastContact: IdMap<{ readonly atMs: number; readonly stats: StoreStats }>;
}

/**
 * `up`: takes new peers. `disconnected`: silent for a moment,
 * keeps what it has. `down`: silent for longer than the configured time. `offline`: being drained.
 * `gone`: a tombstone.
 */
export type StoreHealth = "up" | "disconnected" | "down" | "offline" | "gone";

export function healthOf(
  leadership: Reports,
  store: Store,
  config: Pick<PlacementConfig, "storeDisconnectedMs" | "storeDownMs">,
  nowMs: number,
): StoreHealth {
  if (store.state === StoreState.Tombstone) return "gone";
  if (store.state === StoreState.Offline) return "offline";
  const contact = idMap.get(leadership.lastContact, store.id)?.atMs ?? leadership.sinceMs;
  const silentMs = nowMs - contact;
  if (silentMs >= config.storeDownMs) return "down";
  return silentMs >= config.storeDisconnectedMs ? "disconnected" : "up";
}

/** Whether a peer on a store of this health counts as a lasting replica. */
export function stays(health: StoreHealth | undefined): boolean {
  return health === "up" || health === "disconnected";
}

export const isPending = (info: RegionInfo, peer: Peer): boolean =>
  info.pendingPeers.some((other) => other.id === peer.id);

export const isDown = (info: RegionInfo, peer: Peer): boolean =>
  info.downPeers.some((stats) => stats.peer?.id === peer.id);

/** Whether the peer has its data and answers its leader. */
export const isLive = (info: RegionInfo, peer: Peer): boolean =>
  !isPending(info, peer) && !isDown(info, peer);
