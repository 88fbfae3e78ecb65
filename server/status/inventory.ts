/** `/recovery/inventory` of a store's status port, which `rutile ctl recover-pd` reads. */
import type { StoreState } from "../../engine/store/state.ts";
import { StoreInventory } from "../../engine/protocol/gen/recoverypb.ts";
import type { TableCache } from "../../engine/storage/table/cache.ts";
import { inventoryPage } from "../../engine/store/inventory.ts";
import { readClocks } from "../../runtime/clock.ts";
import type { Page } from "../../runtime/http/server.ts";
import { json } from "../../runtime/http/server.ts";
import { hexKey } from "../pd-api/input.ts";

export const INVENTORY_PATH = "/recovery/inventory";

export function serveInventory(
  state: StoreState,
  tables: TableCache,
  query: URLSearchParams,
): Page {
  const position = hexKey(query.get("from"), "from");
  const page = inventoryPage(state, tables, readClocks(), position);
  if (page === undefined) return json("the store has never joined a cluster", 409);
  return json({ inventory: StoreInventory.encode(page).toBase64() });
}
