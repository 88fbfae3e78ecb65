/** What the directories named after releases hold. `make-fixtures.ts` wrote them. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { type Release, RELEASES } from "../../../bench/released.ts";

/**
 * A cluster of transactional data, of raw data with TTL, of API V2 (since 0.2.0), or of
 * transactional data on encrypted disks (since 0.3.0).
 */
export type Kind = "txn" | "ttl" | "keyspaces" | "encrypted";

export const KINDS: Readonly<Record<Release, readonly Kind[]>> = {
  "0.1.0": ["txn", "ttl"],
  "0.2.0": ["txn", "ttl", "keyspaces"],
  "0.3.0": ["txn", "ttl", "keyspaces", "encrypted"],
  "0.4.0": ["txn", "ttl", "keyspaces", "encrypted"],
  "0.5.0": ["txn", "ttl", "keyspaces", "encrypted"],
  "0.6.0": ["txn", "ttl", "keyspaces", "encrypted"],
  "0.7.0": ["txn", "ttl", "keyspaces", "encrypted"],
  "0.8.0": ["txn", "ttl", "keyspaces", "encrypted"],
  "0.9.0": ["txn", "ttl", "keyspaces", "encrypted"],
  "0.10.0": ["txn", "ttl", "keyspaces", "encrypted"],
  "0.11.0": ["txn", "ttl", "keyspaces", "encrypted"],
  "0.12.0": ["txn", "ttl", "keyspaces", "encrypted"],
  "0.13.0": ["txn", "ttl", "keyspaces", "encrypted"],
  "0.14.0": ["txn", "ttl", "keyspaces", "encrypted"],
  "0.15.0": ["txn", "ttl", "keyspaces", "encrypted"],
};

/**
 * `backups` are those of the cluster `txn`: `full` before its deletes, `incremental` after them,
 * and since 0.3.0 `followed` across them. `embedded` has the databases `closed` and `killed`.
 * Since 0.4.0, `export.jsonl` is an export of `txn` after its deletes. Since 0.12.0, `collections`
 * is the database of `collections.ts`. Since 0.13.0, `index-kinds` is that of `index-kinds.ts`.
 */
export const fixtureOf = (
  release: Release,
  name:
    | Kind
    | "backups"
    | "campaign"
    | "chaos"
    | "collections"
    | "embedded"
    | "export.jsonl"
    | "index-kinds",
): string =>
  fileURLToPath(new URL(`../../../../test/fixtures/releases/${release}/${name}`, import.meta.url));

/** `first` and all later releases. */
export function releasesSince(first: Release): Release[] {
  const releases = Object.keys(RELEASES) as Release[];
  return releases.slice(releases.indexOf(first));
}

/** The schedules that `rutile chaos` saved for `chaos-program.ts`, since 0.12.0. */
export const chaosSchedules = (): { name: string; path: string }[] =>
  releasesSince("0.12.0").flatMap((release) => {
    const folder = fixtureOf(release, "chaos");
    return readdirSync(folder).map((file) => ({
      name: `${release}/${file}`,
      path: join(folder, file),
    }));
  });

const STORAGE: Readonly<Record<Kind, string>> = {
  txn: "enable-ttl = false",
  ttl: "enable-ttl = true",
  keyspaces: "api-version = 2",
  encrypted: "enable-ttl = false",
};

const MASTER_KEY = fileURLToPath(
  new URL("../../../../test/fixtures/releases/master.key", import.meta.url),
);
const encryption = (kind: Kind): string =>
  kind === "encrypted"
    ? `[security.encryption]
data-encryption-method = "aes256-ctr"
master-key = { type = "file", path = ${JSON.stringify(MASTER_KEY)} }
`
    : "";

export const memberToml = (kind: Kind): string => `[gc]\nenable = false\n${encryption(kind)}`;
export const storeToml = (kind: Kind): string =>
  `[storage]\n${STORAGE[kind]}\n[rocksdb.defaultcf]\nwrite-buffer-size = "64KiB"\n${encryption(kind)}`;
export const KEYSPACE = "shop";

/** More than a memtable holds, so that some are in tables and the others only in the log. */
export const PAIRS: readonly (readonly [string, string])[] = Array.from({ length: 160 }, (_, i) => [
  `key/${1000 + i}`,
  `value ${i} `.repeat(i % 2 === 0 ? 1 : 70),
]);
/** The first so many pairs were deleted at the end. */
export const DELETED = 10;
export const TTL_SECONDS: number = 50 * 365 * 86_400;

/** When the transactional value of `key` expires. Since 0.4.0, every tenth of `PAIRS` does. */
export const expiryOf = (release: Release, key: string): number | undefined =>
  RELEASES[release].level >= 4 && key.endsWith("5") ? Date.UTC(2100, 0) : undefined;

/** `facts.json` */
export interface Facts {
  readonly clusterId: number;
  readonly writtenSeconds: number;
  /** Timestamps, in decimal. */
  readonly safePoint: string;
  readonly beforeDeletes: string;
  /** Since 0.3.0, a time that the log of the backup `followed` covers. */
  readonly afterDeletes?: string;
  /** Since 0.2.0, `placementOf` the cluster before it was killed. */
  readonly placement?: unknown;
}
