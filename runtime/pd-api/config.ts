/** The cluster's configuration. */
import type { PlacementState } from "../../engine/placement/index.ts";
import { json } from "../http/server.ts";
import type { ApiContext, Resource } from "./context.ts";

export function configRoutes({ driver }: ApiContext): Resource {
  return { "GET /config": () => json(configOf(driver.state)) };
}

function configOf({ config }: PlacementState): object {
  return {
    "data-version": config.version,
    "tso-save-interval": `${config.windowMs}ms`,
    "election-interval": `${config.raft.electionMs}ms`,
    "tick-interval": `${config.raft.heartbeatMs}ms`,
    replication: { "max-replicas": config.maxReplicas },
    schedule: { "max-store-down-time": `${config.storeDownMs}ms` },
  };
}
