/** Random versions and locks of some keys, spread over a memtable and two tables. */
import * as fc from "fast-check";
import { type Key, keyToBytes } from "../../../engine/base/bytes.ts";
import { composeTimestamp, type Timestamp } from "../../../engine/base/timestamp.ts";
import { encodeKey, versionKey } from "../../../engine/mvcc/keys.ts";
import { type LastChange, NO_CHANGE } from "../../../engine/mvcc/record/last-change.ts";
import { UNKNOWN_CHANGE } from "../../../engine/mvcc/record/last-change.ts";
import { encodeLock } from "../../../engine/mvcc/record/lock.ts";
import { encodeWrite } from "../../../engine/mvcc/record/write.ts";
import { emptyMemtable } from "../../../engine/storage/lsm/memtable/memtable.ts";
import type { Stack } from "../../../engine/storage/lsm/types.ts";
import { versionOf } from "../../../engine/storage/lsm/version.ts";
import { Workspace } from "../../../engine/storage/lsm/workspace.ts";
import { TableCache } from "../../../engine/storage/table/cache.ts";
import { type Entry, TOMBSTONE } from "../../../engine/storage/table/types.ts";
import type { ColumnFamily } from "../../../engine/storage/types.ts";
import { build, MemoryDisk, OPTIONS } from "../storage/table/tables.ts";
import { Store } from "./store.ts";

/** In order. Some end at the border of a memcomparable group, or begin with another. */
export const KEYS: readonly Key[] = [
  "a",
  "a\0",
  "abcdefgh",
  "abcdefgh\0",
  "b",
  "c".repeat(70),
  "d",
  "e",
] as Key[];
/** The millisecond of the last version. */
export const LAST_MS = 160;
export const at = (ms: number): Timestamp => composeTimestamp(ms, 0);

interface StoredVersion {
  readonly type: "put" | "long" | "delete" | "lock" | "rollback" | "tombstone";
  /** 0 is the memtable. */
  readonly source: number;
  /** The distance that a lock or rollback record states to the last change. */
  readonly distance: number | undefined;
  readonly expiresAtMs: number | undefined;
  readonly fenceMs: number | undefined;
}

/** For each of `KEYS`. */
export type History = readonly {
  /** Oldest first. Runs of equal versions make keys with more than a walk steps through. */
  readonly runs: readonly (readonly [version: StoredVersion, count: number])[];
  readonly lock: "put" | "delete" | "lock" | "tombstone" | undefined;
  readonly lockSource: number;
}[];

const anySource = fc.nat(2);
const rarely = <T>(value: fc.Arbitrary<T>): fc.Arbitrary<T | undefined> =>
  fc.oneof({ weight: 4, arbitrary: fc.constant(undefined) }, value);

const anyVersion = fc.record({
  type: fc.constantFrom("put", "put", "long", "delete", "lock", "rollback", "tombstone"),
  source: anySource,
  distance: fc.constantFrom(undefined, 1, 20),
  expiresAtMs: rarely(fc.integer({ min: 1, max: LAST_MS })),
  fenceMs: rarely(rarely(fc.nat(LAST_MS))),
});

const anyKeyHistory = fc.record({
  runs: fc.array(fc.tuple(anyVersion, fc.constantFrom(1, 1, 1, 2, 9, 36)), { maxLength: 4 }),
  lock: fc.constantFrom(undefined, undefined, "put", "delete", "lock", "tombstone"),
  lockSource: anySource,
});

export const anyHistory: fc.Arbitrary<History> = fc.array(anyKeyHistory, {
  minLength: KEYS.length,
  maxLength: KEYS.length,
});

/** The start of the transaction that may have a lock on key number `index`. */
export const lockTsOf = (index: number): Timestamp => composeTimestamp(20 * index, 1);

export class Layered {
  /** The same data in one memtable, without tombstones. */
  readonly flat: Store = new Store();
  readonly tables: TableCache;
  readonly stack: Stack;
  readonly #sources = [0, 1, 2].map(() => ({
    default: new Map<Key, Entry>(),
    lock: new Map<Key, Entry>(),
    write: new Map<Key, Entry>(),
  }));

  /** Each of `rawKeys` is stored as it is in the families `write` and `lock`. */
  constructor(history: History, rawKeys: readonly Key[]) {
    for (const [index, one] of history.entries()) {
      this.#addVersions(encodeKey(KEYS[index]!), one);
      this.#addLock(index, one);
    }
    for (const key of rawKeys)
      for (const cf of ["write", "lock"] as const) this.#add(1, cf, key, Uint8Array.of(1));
    const disk = new MemoryDisk();
    let number = 0;
    const levelsOf = (cf: ColumnFamily) => [
      this.#sources.slice(1).flatMap((source) => {
        const entries = [...source[cf]].sort(([a], [b]) => (a < b ? -1 : 1));
        if (entries.length === 0) return [];
        return build(disk, ++number, { cf, entries, rangeTombstones: [] }, OPTIONS);
      }),
    ];
    const [write, lock] = [levelsOf("write"), levelsOf("lock")];
    const version = versionOf({ default: levelsOf("default"), write, lock });
    this.tables = new TableCache(disk, 1 << 20);
    const top = new Workspace({ memtable: emptyMemtable(), layers: [], version }, this.tables);
    for (const cf of ["default", "lock", "write"] as const) {
      for (const [key, value] of this.#sources[0]![cf])
        top.perform(
          value === TOMBSTONE ? { type: "delete", cf, key } : { type: "put", cf, key, value },
        );
    }
    this.stack = top.current();
  }

  #addVersions(key: Key, { runs }: History[number]): void {
    const versions = runs.flatMap(([version, count]) =>
      Array.from({ length: count }, () => version),
    );
    let last: LastChange = NO_CHANGE;
    for (const [i, { type, source, distance, expiresAtMs = 0, fenceMs }] of versions.entries()) {
      const commitTs = at(Math.floor(((i + 1) * LAST_MS) / versions.length));
      const stored = versionKey(key, commitTs);
      if (type === "tombstone") {
        this.#add(source, "write", stored, TOMBSTONE);
        continue;
      }
      const startTs = (commitTs - 1n) as Timestamp;
      const isPut = type === "put" || type === "long";
      const isChange = isPut || type === "delete";
      const value = keyToBytes(`${type} ${i}`.padEnd(type === "long" ? 300 : 0) as Key);
      if (type === "long") this.#add(source, "default", versionKey(key, startTs), value);
      const stated = last.type === "at" ? { ...last, versions: distance ?? 0 } : last;
      const write = encodeWrite({
        type: type === "long" ? "put" : type,
        startTs,
        shortValue: type === "put" ? value : undefined,
        overlappedRollback: isChange && fenceMs !== undefined,
        gcFence: isChange && fenceMs !== undefined ? at(fenceMs) : undefined,
        lastChange: isChange || distance === undefined ? UNKNOWN_CHANGE : stated,
        txnSource: 0n,
        expiresAtMs: isPut ? expiresAtMs : 0,
      });
      this.#add(source, "write", stored, write);
      if (isChange) last = isPut ? { type: "at", commitTs, versions: 0 } : NO_CHANGE;
    }
  }

  #addLock(index: number, { lock: type, lockSource }: History[number]): void {
    const key = encodeKey(KEYS[index]!);
    if (type === undefined) return;
    if (type === "tombstone") return this.#add(lockSource, "lock", key, TOMBSTONE);
    const lock = encodeLock({
      type,
      primary: "primary" as Key,
      startTs: lockTsOf(index),
      ttlMs: 1,
      shortValue: type === "put" ? keyToBytes("locked" as Key) : undefined,
      forUpdateTs: at(0),
      txnSize: 0n,
      minCommitTs: at(0),
      secondaries: undefined,
      rollbackTs: [],
      lastChange: UNKNOWN_CHANGE,
      txnSource: 0n,
      lockedWithConflict: false,
      generation: 0,
      expiresAtMs: 0,
    });
    this.#add(lockSource, "lock", key, lock);
  }

  /** An entry of a newer source also hides one in the oldest. */
  #add(source: number, cf: ColumnFamily, key: Key, value: Entry): void {
    if (source === 1 || value === TOMBSTONE) this.#sources[2]![cf].set(key, Uint8Array.of(0));
    this.#sources[source]![cf].set(key, value);
    if (value !== TOMBSTONE) this.flat.data.perform({ type: "put", cf, key, value });
  }
}
