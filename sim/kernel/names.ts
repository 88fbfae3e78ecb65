/** The names of nodes, in logs and in names of decisions. */
import type { World } from "./world.ts";

/** The client that reads all data at the end of a run. */
export const AUDITOR = "auditor";

/** The client that measures the downtime of a deployment. No fault pauses it. */
export const PROBER = "prober";

export const isProber = (name: string): boolean => name.startsWith(PROBER);

/** The last node number belongs to the auditor. */
export function nameOf(
  { servers, clients }: Pick<World, "servers" | "clients">,
  node: number,
): string {
  return servers[node]?.name ?? clients[node - servers.length]?.name ?? AUDITOR;
}

/**
 * The engine names a store by the id that PD gave it, and the simulator by its machine. So `store
 * 4` becomes `store 2 (id 4)`, which a second call leaves as it is.
 */
export const withStoreNames = (world: World, text: string): string =>
  text
    .replaceAll(/\bstore (\d+)\b(?! \(id )/g, (_, id: string) => {
      const store = world.stores.find((one) => String(one.id) === id);
      return `${store?.name ?? "a store"} (id ${id})`;
    })
    .replaceAll(/\bstores (?=\d+, \d)/g, "the stores with the ids ");
