/** Proposes keyspace commands: an administrator's, and those for `keyspace.pre-alloc`. */
import type { Catalog } from "../catalog/catalog.ts";
import type { Ticket } from "../../base/ids.ts";
import { secondsOf } from "../answer.ts";
import type { Turn } from "../turn.ts";
import {
  applyKeyspace,
  idOfName,
  keyspaceByName,
  type KeyspaceCommand,
} from "../keyspaces/keyspaces.ts";

/** Why the command would be refused now. Applying it checks again. */
export function keyspaceProblem(catalog: Catalog, command: KeyspaceCommand): string | undefined {
  if (!catalog.bootstrapped) return "cluster is not bootstrapped";
  const result = applyKeyspace(catalog.keyspaces, catalog.safePoints, command);
  return typeof result === "string" ? result : undefined;
}

export function onKeyspaceOrder(turn: Turn, ticket: Ticket, command: KeyspaceCommand): void {
  const message = keyspaceProblem(turn.draft.catalog, command);
  if (message !== undefined) turn.effects.push({ type: "admin_done", ticket, ok: false, message });
  else
    turn.proposals.push({
      command: { type: "keyspace", command },
      purpose: { type: "admin", ticket },
    });
}

export const creationOf = (name: string, now: number): KeyspaceCommand => ({
  type: "create",
  id: idOfName(name),
  name,
  config: [],
  now,
});

/** Runs at every tick. */
export function preAllocate(turn: Turn): void {
  const { config, catalog, leadership } = turn.draft;
  if (config.keyspaces === undefined || leadership?.ready !== true) return;
  if (leadership.waiters.some(({ purpose }) => purpose.type === "pre_alloc")) return;
  for (const name of config.keyspaces) {
    if (keyspaceByName(catalog.keyspaces, name) !== undefined) continue;
    const command = creationOf(name, secondsOf(turn.now));
    if (keyspaceProblem(catalog, command) !== undefined) continue;
    turn.proposals.push({ command: { type: "keyspace", command }, purpose: { type: "pre_alloc" } });
  }
}
