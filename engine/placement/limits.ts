/**
 * Limits on what the catalog stores, beside those of `etcd/`, `keyspaces/` and `policy/`.
 *
 * The leader checks these before it proposes, and applying never does. So a catalog above a limit
 * opens and can shrink, and all builds apply an entry alike. The stores, the unified barriers and
 * the policy travel in the first chunk of a snapshot: together with one page of every other
 * section they must fit a peer message of 64 MiB.
 */
import type { Store, StoreLabel } from "../protocol/gen/metapb.ts";
import { utf8Size } from "../protocol/utf8.ts";

export const MAX_BARRIER_ID_BYTES = 1024;
/** In one GC scope. The global barriers count towards the unified one. */
export const MAX_SCOPE_BARRIERS = 4096;
export const MAX_GLOBAL_BARRIERS = 256;
export const MAX_BARRIERS = 16_384;

/** Tombstones included. */
export const MAX_STORES = 4096;
/** Ids that are kept after their tombstones. Applying drops the oldest. */
export const MAX_REMOVED_STORES = 65_536;
/** The size is measured by `storeBytes`. */
export const MAX_STORE_BYTES: number = 32 << 10;
export const MAX_ALL_STORES_BYTES: number = 4 << 20;
/** Limits a store's version and its build. An upgrade changes them, so `storeBytes` omits them. */
export const MAX_VERSION_BYTES = 256;

/** Limits the total size of a member's name and URLs. */
export const MAX_MEMBER_BYTES = 4096;

export const MAX_POLICY_BYTES: number = 16 << 20;

export const MAX_REGIONS: number = 1 << 20;
export const MAX_REGION_PEERS = 100;
/**
 * Limits a region boundary that a store reports. The region has split already, so the limit is far
 * above any usual key.
 */
export const MAX_REGION_KEY_BYTES: number = 1 << 20;

/** Counted for each store, label, rule and range besides its texts and keys. */
export const ITEM_BYTES = 64;
const TEXT_OVERHEAD_BYTES = 8;

/** No less than the texts take when they are encoded. */
export const textBytes = (texts: readonly string[]): number =>
  texts.reduce((sum, text) => sum + utf8Size(text) + TEXT_OVERHEAD_BYTES, 0);

export const labelBytes = (labels: readonly StoreLabel[]): number =>
  labels.reduce((sum, { key, value }) => sum + ITEM_BYTES + textBytes([key, value]), 0);

export const storeBytes = (store: Store): number =>
  ITEM_BYTES +
  textBytes([store.address, store.peerAddress, store.statusAddress, store.deployPath]) +
  labelBytes(store.labels);

export const allStoresBytes = (stores: readonly Store[]): number =>
  stores.reduce((sum, store) => sum + storeBytes(store), 0);
