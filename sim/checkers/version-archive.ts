/**
 * What was committed, by key and timestamp. It is taken from each Raft entry when the first replica
 * applies it, and GC removes nothing from it. Reads, safe timestamps, feeds and backups are
 * compared with it; `record-audit.ts` compares it with the stored records, and those with the
 * clients' calls.
 */
import { EMPTY_KEY, equalBytes, inRange, type Key, keyAfter } from "../../engine/base/bytes.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import { encodeKey, versionKey } from "../../engine/mvcc/keys.ts";
import { decodeLock } from "../../engine/mvcc/record/lock.ts";
import type { Write } from "../../engine/mvcc/record/write.ts";
import { firstOf } from "../base/collections.ts";
import { type EventType, eventType, type PerRun, perRun } from "../kernel/run-state.ts";
import { unlessExpired } from "./expiry.ts";

/** The greatest timestamp that PD had issued when something happened. */
export type OracleTime = bigint;

export const NEVER: OracleTime = 1n << 64n;

export interface ArchivedVersion {
  readonly key: Key;
  readonly encoded: Key;
  readonly type: "put" | "delete" | "lock";
  /** Equal to `commitTs` if it was imported. */
  readonly startTs: bigint;
  readonly commitTs: bigint;
  readonly value: Uint8Array | undefined;
  /** 0 for never. */
  readonly expiresAtMs: number;
  readonly addedAt: OracleTime;
  /** By a range deletion, or by an import with the same timestamp. */
  removedAt: OracleTime;
}

/** A put or a delete. `commitTs` is 0 for that of a lock. */
export type Change = Pick<ArchivedVersion, "value" | "expiresAtMs" | "commitTs">;

export interface KeyHistory {
  readonly key: Key;
  readonly encoded: Key;
  /** The versions, by ascending commit timestamp. */
  readonly versions: ArchivedVersion[];
}

/** An ingestion or a range deletion, of encoded keys. */
export interface ArchivedGap extends KeyRange {
  readonly atUs: number;
  readonly addedAt: OracleTime;
  /** False if it may have changed no version. */
  readonly isCertain: boolean;
  /** Whether its entry adds it to the region's list of gaps. */
  readonly isRecorded: boolean;
}

/** Mutable. */
export interface ArchivedRegion {
  /** The last entry in the archive, and the region's version after it. */
  applied: number;
  version: number;
  /** The region's encoded range, by version. */
  readonly ranges: Map<number, KeyRange>;
  /** By index, how many `commits` came before that entry. */
  readonly commitsBefore: Map<number, number>;
}

/**
 * A read at `ts`. Imports and range deletions from `from` on and before `until` may show or not.
 */
export interface ReadWindow {
  readonly ts: bigint;
  readonly from: OracleTime;
  readonly until: OracleTime;
  /** The transactions whose commits it may miss in the same way. By default none. */
  readonly mayMiss?: (startTs: bigint) => boolean;
}

type VersionEvent = EventType<[version: ArchivedVersion, store: string, region: number]>;

/** A transaction has put or deleted a key. */
export const COMMIT_ARCHIVED: VersionEvent = eventType();
export const IMPORT_ARCHIVED: VersionEvent = eventType();

export class VersionArchive {
  /** The history of each user key. */
  readonly keys: Map<string, KeyHistory> = new Map();
  readonly regions: Map<number, ArchivedRegion> = new Map();
  /** The puts and deletes of transactions, in the order in which they were applied. */
  readonly commits: ArchivedVersion[] = [];
  /** The same by ascending commit timestamp. */
  readonly commitsByTs: ArchivedVersion[] = [];
  readonly expiring: ArchivedVersion[] = [];
  readonly gaps: ArchivedGap[] = [];
  /** Encoded ranges that may have versions which the archive lacks, or has wrongly. */
  readonly unknown: KeyRange[] = [];
  /** Every lock record that was written, by encoded key. */
  readonly locks: Map<Key, Uint8Array[]> = new Map();
  /** The lock records that are certain to be there still, by encoded key. */
  readonly heldLocks: Map<Key, { readonly record: Uint8Array; readonly addedAt: OracleTime }> =
    new Map();
  /** The long values, by their key in the default family. */
  readonly longValues: Map<Key, Uint8Array> = new Map();
  readonly #sorted: KeyHistory[] = [];

  /** False if it is there already. */
  add(version: ArchivedVersion): boolean {
    const { key, encoded, commitTs, startTs, type } = version;
    let history = this.keys.get(key);
    if (history === undefined) {
      this.keys.set(key, (history = { key, encoded, versions: [] }));
      this.#sorted.splice(this.#keysBefore(encoded), 0, history);
    }
    const at = countUpTo(history.versions, commitTs);
    const old = history.versions[at - 1];
    if (old?.commitTs === commitTs && old.removedAt === NEVER) {
      if (startTs !== commitTs || (old.type === type && isSamePut(old, version))) return false;
      old.removedAt = version.addedAt;
    }
    history.versions.splice(at, 0, version);
    if (version.expiresAtMs !== 0) this.expiring.push(version);
    if (type === "lock" || startTs === commitTs) return true;
    this.commits.push(version);
    this.commitsByTs.splice(countUpTo(this.commitsByTs, commitTs), 0, version);
    return true;
  }

  versionsOf(key: string): readonly ArchivedVersion[] {
    return this.keys.get(key)?.versions ?? [];
  }

  /** The keys of an encoded range, in ascending order. */
  within({ start, end }: KeyRange): readonly KeyHistory[] {
    const last = end === EMPTY_KEY ? Infinity : this.#keysBefore(end);
    return this.#sorted.slice(this.#keysBefore(start), last);
  }

  /** As `within`, for a reader that may stop early. */
  *scan({ start, end }: KeyRange, reverse: boolean): Generator<KeyHistory> {
    const first = this.#keysBefore(start);
    const last = (end === EMPTY_KEY ? this.#sorted.length : this.#keysBefore(end)) - 1;
    for (let i = 0; i <= last - first; i++) yield this.#sorted[reverse ? last - i : first + i]!;
  }

  isUnknown(key: Key): boolean {
    return this.unknown.some(({ start, end }) => inRange(encodeKey(key), start, end));
  }

  /** Whether a change that the read may find as the newest one, or none, satisfies `accepts`. */
  allows(
    key: Key,
    { ts, from, until, mayMiss }: ReadWindow,
    accepts: (change: ArchivedVersion | undefined) => boolean,
  ): boolean {
    const versions = this.versionsOf(key);
    for (let at = countUpTo(versions, ts) - 1; at >= 0; at--) {
      const version = versions[at]!;
      const { type, startTs, commitTs, addedAt, removedAt } = version;
      const dependsOnTime = startTs === commitTs || mayMiss?.(startTs) === true;
      if (type === "lock" || removedAt < from || (dependsOnTime && addedAt >= until)) continue;
      if (accepts(version)) return true;
      if (removedAt >= until && (!dependsOnTime || addedAt < from)) return false;
    }
    return accepts(undefined);
  }

  /** What the locks of a key would write. A reader that knows of their commit may take that. */
  prewrites(key: Key, isCommitted: (startTs: bigint) => boolean): Change[] {
    const encoded = encodeKey(key);
    return (this.locks.get(encoded) ?? []).flatMap((record) => {
      const decoded = decodeLock(record);
      if (!decoded.ok || !isCommitted(decoded.lock.startTs)) return [];
      const { type, shortValue, expiresAtMs, startTs: ts } = decoded.lock;
      const value =
        type === "put" ? (shortValue ?? this.longValues.get(versionKey(encoded, ts))) : undefined;
      return type === "put" || type === "delete" ? { value, expiresAtMs, commitTs: 0n } : [];
    });
  }

  #keysBefore(encoded: Key): number {
    const sorted = this.#sorted;
    return firstOf(sorted.length, (at) => sorted[at]!.encoded >= encoded);
  }
}

export const archiveOf: PerRun<VersionArchive> = perRun(() => new VersionArchive());

/** Counts the versions at or below `ts`. They must be in ascending order of commit timestamp. */
export const countUpTo = (versions: readonly ArchivedVersion[], ts: bigint): number =>
  firstOf(versions.length, (at) => versions[at]!.commitTs > ts);

export const rangeOfKey = (encoded: Key): KeyRange => ({ start: encoded, end: keyAfter(encoded) });

/** Undefined for a delete, and once it has expired. */
export const valueAt = (change: Change | undefined, ts: bigint): Uint8Array | undefined =>
  unlessExpired(change, ts)?.value;

export const isSame = (a: Uint8Array | undefined, b: Uint8Array | undefined): boolean =>
  a === undefined || b === undefined ? a === b : equalBytes(a, b);

type Put = { readonly value: Uint8Array | undefined; readonly expiresAtMs?: number | undefined };

export const isSamePut = (a: Put, b: Put): boolean =>
  isSame(a.value, b.value) && (a.expiresAtMs ?? 0) === (b.expiresAtMs ?? 0);

export type StoredChange = Pick<Write, "gcFence">;

/** A change of one key that no replica may lack when it collects at `safePoint`, if one does. */
export function missingChange(
  archived: readonly ArchivedVersion[],
  storedAt: (commitTs: bigint) => StoredChange | undefined,
  safePoint: bigint,
): ArchivedVersion | undefined {
  const changes = archived.filter(({ type, removedAt }) => type !== "lock" && removedAt === NEVER);
  const old = changes.slice(0, countUpTo(changes, safePoint));
  // A rollback or an import may write a collected put again. Its GC fence then hides it.
  const isReadable = (change: ArchivedVersion): boolean => {
    const stored = storedAt(change.commitTs);
    if (stored === undefined || valueAt(change, safePoint) === undefined) return false;
    const { gcFence = 0n } = stored;
    return gcFence === 0n || gcFence > safePoint;
  };
  // The newest of those may go only if it hides the key, and only with the puts that it hides.
  const isNeeded = valueAt(old.at(-1), safePoint) !== undefined || old.some(isReadable);
  return changes
    .slice(old.length - Number(isNeeded))
    .find(({ commitTs }) => storedAt(commitTs) === undefined);
}
