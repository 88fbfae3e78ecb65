/**
 * What collections keep for one connection, beside its leases. Each copy of the package attaches
 * its own state, because the connection may come from a copy of another release.
 */
import type { Cluster } from "../routing/cluster.ts";
import type { Layout } from "./layout.ts";

const STATE: unique symbol = Symbol("collections");

export class ConnectionState {
  /** The calls that wait for a definition to be read or created. */
  readonly waiting: Set<{ readonly layout: Layout }> = new Set();
}

export function stateOf(cluster: Cluster & { [STATE]?: ConnectionState }): ConnectionState {
  return (cluster[STATE] ??= new ConnectionState());
}
