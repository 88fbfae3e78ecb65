/** The names of nodes, in logs and in names of decisions. */
import type { World } from "./world.ts";

/** The client that reads all data at the end of a run. */
export const AUDITOR = "auditor";

/** The last node number belongs to the auditor. */
export function nameOf(
  { servers, clients }: Pick<World, "servers" | "clients">,
  node: number,
): string {
  return servers[node]?.name ?? clients[node - servers.length]?.name ?? AUDITOR;
}
