/** The identity, version and liveness of the cluster. */
import { byKey } from "../../engine/placement/catalog/registry.ts";
import { EMPTY_KEY } from "../../engine/base/bytes.ts";
import * as engine from "../../engine/placement/index.ts";
import type { PlacementState } from "../../engine/placement/index.ts";
import { json, text } from "../../runtime/http/server.ts";
import type { Page } from "../../runtime/http/server.ts";
import { RUTILE_VERSION } from "../../runtime/version.ts";
import { registryOf } from "./context.ts";
import type { ApiContext, Resource } from "./context.ts";

export function clusterRoutes({ driver }: ApiContext): Resource {
  const version = `v${RUTILE_VERSION}`;
  const startedAt = Math.floor(Date.now() / 1000);
  return {
    "GET /ping": () => text(""),
    // Tools choose what they call by PD's version.
    "GET /version": () => json({ version: driver.state.config.version, rutile_version: version }),
    "GET /status": () => json({ version, start_timestamp: startedAt, name: "Rutile" }),
    "GET /cluster": () =>
      json({ id: driver.state.catalog.clusterId ?? 0n, max_peer_count: maxReplicas(driver.state) }),
    "GET /cluster/status": () =>
      json({ is_initialized: isInitialized(driver.state), replication_status: "" }),
  };
}

/** A member is healthy if it knows a leader to which it can send clients. */
export function healthPage(state: PlacementState): Page {
  const health = engine.leaderOf(state) !== undefined && !state.stopped;
  return json({ health: String(health) }, health ? 200 : 503);
}

/** PD's readiness, which a rolling restart waits for. As in PD, its failure is a 500. */
export function readyPage(state: PlacementState, isVerbose: boolean): Page {
  const ready = engine.isCaughtUp(state);
  return json(isVerbose ? { region_loaded: ready } : null, ready ? 200 : 500);
}

const maxReplicas = ({ catalog, config }: PlacementState): number =>
  catalog.maxPeerCount || config.maxReplicas;

/** As in PD: the first region has split or is fully replicated. */
function isInitialized(state: PlacementState): boolean {
  const first = byKey(registryOf(state), EMPTY_KEY)?.region;
  if (first === undefined) return false;
  return first.endKey !== EMPTY_KEY || first.peers.length >= maxReplicas(state);
}
