/** What the directories in `0.1.0/` and `0.2.0/` hold. `make-fixtures.ts` wrote them. */
import { fileURLToPath } from "node:url";
import type { Release } from "../../bench/released.ts";

/** A cluster of transactional data, of raw data with TTL, or of API V2 (since 0.2.0). */
export type Kind = "txn" | "ttl" | "keyspaces";

/** The backups are those of the cluster `txn` of 0.2.0, before and after its deletes. */
export const fixtureOf = (release: Release, name: Kind | "backups"): string =>
  fileURLToPath(new URL(`../../../test/upgrade/${release}/${name}`, import.meta.url));

const STORAGE: Readonly<Record<Kind, string>> = {
  txn: "enable-ttl = false",
  ttl: "enable-ttl = true",
  keyspaces: "api-version = 2",
};

export const MEMBER_TOML = "[gc]\nenable = false\n";
export const storeToml = (kind: Kind): string =>
  `[storage]\n${STORAGE[kind]}\n[rocksdb.defaultcf]\nwrite-buffer-size = "64KiB"\n`;
export const KEYSPACE = "shop";

/** More than a memtable holds, so that some are in tables and the others only in the log. */
export const PAIRS: readonly (readonly [string, string])[] = Array.from({ length: 160 }, (_, i) => [
  `key/${1000 + i}`,
  `value ${i} `.repeat(i % 2 === 0 ? 1 : 70),
]);
/** The first so many pairs were deleted at the end. */
export const DELETED = 10;
export const TTL_SECONDS: number = 50 * 365 * 86_400;

/** `facts.json` */
export interface Facts {
  readonly clusterId: number;
  readonly writtenSeconds: number;
  /** Timestamps, in decimal. */
  readonly safePoint: string;
  readonly beforeDeletes: string;
  /** Since 0.2.0, `placementOf` the cluster before it was killed. */
  readonly placement?: unknown;
}
