/** Reads one key at a snapshot. */
import { assert } from "../../base/assert.ts";
import { EMPTY_BYTES, type Key } from "../../base/bytes.ts";
import { type Timestamp, ZERO_TIMESTAMP } from "../../base/timestamp.ts";
import { IsolationLevel } from "../../protocol/gen/kvrpcpb.ts";
import { encodeKey } from "../keys.ts";
import { type Outcome, done, refused } from "../outcome.ts";
import type { Lock } from "../record/lock.ts";
import type { MvccReader } from "./reader.ts";
import { type Snapshot, checksLocks, conflictOf, hasExpired, newerVersion } from "./snapshot.ts";

export interface Found {
  /** A view of the stored bytes; empty for a key-only read. */
  readonly value: Uint8Array;
  /** 0 if the value was read from a lock. */
  readonly commitTs: Timestamp;
  /** 0 for never. */
  readonly expiresAtMs: number;
}

export interface ReadOptions {
  readonly keyOnly: boolean;
  /** True if the caller needs the commit ts. A lock has none, so its value cannot be used. */
  readonly needCommitTs: boolean;
}

/** The value of the user key `user` at `snapshot`; undefined if it has none. */
export function readKey(
  reader: MvccReader,
  snapshot: Snapshot,
  user: Key,
  options: ReadOptions,
): Outcome<Found | undefined> {
  const key = encodeKey(user);
  const lock = checksLocks(snapshot) ? reader.lock(key) : undefined;
  const conflict = lock === undefined ? undefined : conflictOf(snapshot, user, lock);
  if (lock !== undefined && conflict !== undefined) {
    return isReadable(snapshot, lock, options)
      ? done(foundInLock(reader, snapshot, key, lock, options))
      : refused(conflict);
  }
  const { readTs } = snapshot;
  const versions = reader.versions(key);
  if (snapshot.isolation === IsolationLevel.RCCheckTS) {
    const newest = versions.newest();
    if (newest !== undefined && newest.commitTs > readTs) {
      return refused(newerVersion(snapshot, user, newest.commitTs));
    }
  }
  const version = versions.visibleAt(readTs, readTs);
  if (version === undefined || hasExpired(snapshot, version.write)) return done(undefined);
  assert(version.write.type === "put", "a read sees only a put");
  const { commitTs, write } = version;
  const value = options.keyOnly ? EMPTY_BYTES : reader.value(key, write);
  return done(
    value === undefined ? undefined : { value, commitTs, expiresAtMs: write.expiresAtMs },
  );
}

/** True if the client reported the lock's transaction as committed, so its value can be read. */
export const isReadable = (snapshot: Snapshot, lock: Lock, options: ReadOptions): boolean =>
  !options.needCommitTs && snapshot.committed.has(lock.startTs);

/** The value in the lock of a committed transaction; undefined unless it is an unexpired put. */
export function foundInLock(
  reader: MvccReader,
  snapshot: Snapshot,
  key: Key,
  lock: Lock,
  options: ReadOptions,
): Found | undefined {
  assert(
    isReadable(snapshot, lock, options),
    "only a committed transaction's value is read from its lock",
  );
  if (lock.type !== "put" || hasExpired(snapshot, lock)) return undefined;
  const value = options.keyOnly ? EMPTY_BYTES : reader.value(key, lock);
  if (value === undefined) return undefined;
  return { value, commitTs: ZERO_TIMESTAMP, expiresAtMs: lock.expiresAtMs };
}
