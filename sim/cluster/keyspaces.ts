/** API version 2 in a simulated cluster. */
import type { World } from "../kernel/world.ts";

/** Call before the servers start. The placement driver creates the keyspaces `names`. */
export function useKeyspaces({ stores, members }: World, names: readonly string[]): void {
  for (const store of stores) {
    const region = { ...store.config.region, raw: { ttlEnabled: true, apiV2: true } };
    store.config = { ...store.config, region };
  }
  for (const member of members) member.config = { ...member.config, keyspaces: names };
}

export const firstKeyspace = ({ members }: World): string | undefined =>
  members[0]?.config.keyspaces?.[0];

/** With API version 2, a client without a keyspace may use only TiDB's keys. */
export const tidbPrefix = (world: World): string => (firstKeyspace(world) === undefined ? "" : "m");
