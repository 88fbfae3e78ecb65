/** Reads the inventories of stores for `recover-pd`: over the status port, or from a directory. */
import { existsSync } from "node:fs";
import { AssertionError } from "../../../engine/base/assert.ts";
import { idKey } from "../../../engine/base/big-endian.ts";
import * as tree from "../../../engine/base/tree.ts";
import { EMPTY_KEY, type Key, hex } from "../../../engine/base/bytes.ts";
import { joinPages, unregistered } from "../../../engine/placement/recovery/rebuild.ts";
import { GROUP } from "../../../engine/placement/state.ts";
import type { StoreState } from "../../../engine/store/state.ts";
import { StoreInventory } from "../../../engine/protocol/gen/recoverypb.ts";
import { TableCache } from "../../../engine/storage/table/cache.ts";
import { open } from "../../../engine/store/open.ts";
import { inventoryPage } from "../../../engine/store/inventory.ts";
import { readClocks } from "../../../runtime/clock.ts";
import { tikvSettings } from "../../../server/config/tikv.ts";
import { isApiV2Directory } from "../../../runtime/files/raw-ttl.ts";
import { openUnused } from "../../../runtime/files/unused-directory.ts";
import { formatAddress, parseAddress } from "../../../runtime/network/address.ts";
import { INVENTORY_PATH } from "../../../server/status/inventory.ts";
import { pdRequest } from "../../common/pd-http.ts";
import type { Connection } from "../../common/connection.ts";
import { CommandError, EXIT } from "../../common/failure.ts";
import { decrypted } from "./master-key.ts";

export interface InventorySource {
  readonly name: string;
  page(position: Key): Promise<StoreInventory>;
  close(): void;
}

const CACHE_BYTES = 8 << 20;

/** All pages from `start` on, joined. */
export async function readInventory(source: InventorySource, start: Key): Promise<StoreInventory> {
  let inventory = await source.page(start);
  while (inventory.next !== EMPTY_KEY)
    inventory = joinPages(inventory, await source.page(inventory.next));
  return inventory;
}

export function runningStore(connection: Connection, text: string): InventorySource {
  const address = parseAddress(text);
  if (address === undefined || address.port === 0)
    throw new CommandError(EXIT.usage, `--stores needs host:port, not "${text}"`);
  const name = formatAddress(address);
  const page = async (position: Key): Promise<StoreInventory> => {
    const path = `${INVENTORY_PATH}?from=${hex(position)}`;
    const reply = await pdRequest<{ inventory?: unknown } | null>(
      { ...connection, endpoints: [name] },
      path,
    ).catch((error: unknown) => {
      if (!(error instanceof CommandError)) throw error;
      // The hints of `pdRequest` are about PD.
      const cause = error.message
        .replace(/ \([^()]*--pd\)/, "")
        .replace("a placement member", "a status port");
      throw new CommandError(
        error.status,
        `store ${name}: ${cause}. --stores takes the status addresses of running stores`,
      );
    });
    const encoded = typeof reply?.inventory === "string" ? reply.inventory : "";
    const decoded = StoreInventory.decode(Buffer.from(encoded, "base64"));
    if (decoded.ok && decoded.value.store !== undefined) return decoded.value;
    throw new CommandError(EXIT.refused, `${name} is not the status address of a store`);
  };
  return { name, page, close: () => undefined };
}

/** Replays the log in memory, and changes none of the store's files. */
export function stoppedStore(directory: string, masterKey?: string): InventorySource {
  const refusal = (cause: string): CommandError =>
    new CommandError(EXIT.usage, `--data-dir ${directory}: ${cause}`);
  if (!existsSync(directory)) throw refusal("there is no such directory");
  const inUse = (cause: string): CommandError =>
    refusal(`${cause}; name a running store in --stores`);
  const unused = openUnused(directory);
  if (typeof unused === "string") throw inUse(unused);
  const close = (): void => unused.close();
  try {
    const files = decrypted(unused.reader, masterKey);
    if (typeof files === "string") throw new Error(files);
    const tables = new TableCache(files, CACHE_BYTES);
    const state = replay(directory, tables);
    const page = (position: Key): Promise<StoreInventory> => {
      const found = inventoryPage(state, tables, readClocks(), position);
      const change = unused.change();
      if (change !== undefined) return Promise.reject(inUse(change));
      if (found?.store === undefined) return Promise.reject(refusal("it holds no store"));
      return Promise.resolve({ ...found, store: unregistered(found.store) });
    };
    return { name: directory, page, close };
  } catch (error) {
    close();
    throw refusal(
      error instanceof AssertionError
        ? `it does not open as a store (${error.message})`
        : (error as Error).message,
    );
  }
}

function replay(dataDir: string, tables: TableCache): StoreState {
  const made = tikvSettings(
    { dataDir, pdEndpoints: ["unused:1"] },
    isApiV2Directory(dataDir) ? { "storage.api-version": 2 } : {},
    0,
  );
  if (!made.ok) throw new Error(made.detail);
  const { settings } = made;
  const opened = open(tables, settings.store(settings.addr, settings.statusAddr), readClocks());
  if (!opened.ok) throw new Error(`${opened.file} at byte ${opened.offset}: ${opened.detail}`);
  if (tree.has(opened.state.replicas.sleeping, idKey(GROUP)))
    throw new Error("it belongs to a placement member");
  return opened.state;
}
