/** What the directories in `0.1.0/` hold. `make-fixtures.ts` wrote them with that release. */
import { fileURLToPath } from "node:url";

export const FIXTURES: string = fileURLToPath(
  new URL("../../../test/upgrade/0.1.0/", import.meta.url),
);

export const MEMBER_TOML = "[gc]\nenable = false\n";
export const storeToml = (ttl: boolean): string =>
  `[storage]\nenable-ttl = ${ttl}\n[rocksdb.defaultcf]\nwrite-buffer-size = "64KiB"\n`;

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
}
