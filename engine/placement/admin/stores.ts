/** An administrator's orders that change the state of a store. */
import type { Ticket } from "../../base/ids.ts";
import { StoreState } from "../../protocol/gen/metapb.ts";
import type { CallContext } from "../answer.ts";
import { loadOf } from "../catalog/registry.ts";
import { storeById } from "../catalog/stores.ts";
import { settingsOf } from "../schedule/cluster/view.ts";
import { type Turn, withContext } from "../turn.ts";
import type { AdminOrder } from "../types.ts";

const STATES = {
  up: StoreState.Up,
  offline: StoreState.Offline,
  tombstone: StoreState.Tombstone,
} as const;

export function onStoreStateOrder(
  turn: Turn,
  ticket: Ticket,
  { store, state, destroyed = false }: Extract<AdminOrder, { readonly type: "set_store_state" }>,
): void {
  const { peers } = withContext(turn, ({ leadership }) => loadOf(leadership.registry, store));
  if (state === "tombstone" && peers > 0) {
    const message = `store ${store} still has ${peers} peers`;
    turn.effects.push({ type: "admin_done", ticket, ok: false, message });
    return;
  }
  const warning = state === "offline" ? removalWarning(turn.draft, store) : undefined;
  if (warning !== undefined) {
    const message = "too few stores would remain";
    turn.effects.push({ type: "log", level: "warn", message, fields: { store, cause: warning } });
  }
  turn.proposals.push({
    command: { type: "set_store_state", store, state: STATES[state], destroyed },
    purpose: { type: "admin", ticket },
  });
}

/** PD refuses such a removal. Here it is accepted, and waits for a new store. */
export function removalWarning(
  context: Pick<CallContext, "config" | "catalog">,
  id: number,
): string | undefined {
  const { stores } = context.catalog;
  if (storeById(stores, id)?.state !== StoreState.Up) return undefined;
  const remaining = stores.filter((store) => store.id !== id && store.state === StoreState.Up);
  const wanted = settingsOf(context)["max-replicas"];
  if (remaining.length >= wanted) return undefined;
  return `store ${id} stays Offline until its replicas can move: max-replicas is ${wanted}, and the number of other stores is ${remaining.length}. Add a store, lower max-replicas, or run rutile ctl store cancel-removal ${id}`;
}
