/**
 * Lock checks for follower reads. The leader records each read and checks its in-memory locks
 * for it. The checks and their results travel as the note of the read index messages:
 *
 *   checks  [check, …], one for each read of the follower; nil where a read has none
 *   check   [timestamp, 0, [key, …]]  or  [timestamp, 1, start, end]
 *   locks   [lock or nil, …] in the same order; a lock is a `LockInfo` in its bytes
 *
 * Timestamps are bigints, keys encoded ones as one-byte strings. No bytes at all are a list of
 * nothing but nil.
 */
import { EMPTY_BYTES } from "../base/bytes.ts";
import type { Timestamp } from "../base/timestamp.ts";
import {
  expectBytes,
  expectKeyText,
  expectList,
  expectOptional,
  expectTimestamp,
  malformed,
  type Wire,
} from "../base/wire.ts";
import type { Footprint } from "../mvcc/calls.ts";
import type { Snapshot } from "../mvcc/read/snapshot.ts";
import { IsolationLevel, LockInfo } from "../protocol/gen/kvrpcpb.ts";
import { MAX_REQUEST_FIELDS } from "../protocol/reader.ts";
import { type Concurrency, conflictWith } from "./concurrency.ts";

/** A read that a follower is about to answer. */
export interface LockCheck {
  readonly readTs: Timestamp;
  readonly footprint: Footprint;
}

type LockChecks = readonly (LockCheck | undefined)[];
/** The lock that each read has to wait for, where there is one. */
export type FoundLocks = readonly (LockInfo | undefined)[];

const NO_LOCKS: ReadonlySet<bigint> = new Set();

/** Runs on the leader: checks each read against the in-memory locks. */
export function checkLocks(concurrency: Concurrency, checks: LockChecks): FoundLocks {
  return checks.map((check) => {
    if (check === undefined) return undefined;
    const { readTs, footprint } = check;
    const snapshot: Snapshot = {
      readTs,
      isolation: IsolationLevel.SI,
      resolved: NO_LOCKS,
      committed: NO_LOCKS,
      oracleMs: 0,
    };
    const refusal = conflictWith(concurrency, snapshot, footprint, true);
    return refusal?.type === "locked" ? refusal.info : undefined;
  });
}

export function encodeLockChecks(checks: LockChecks, wire: Wire): Uint8Array {
  if (checks.every((check) => check === undefined)) return EMPTY_BYTES;
  return wire.encode(
    checks.map((check) => {
      if (check === undefined) return null;
      const { readTs, footprint } = check;
      return footprint.type === "keys"
        ? [readTs, 0, footprint.keys]
        : [readTs, 1, footprint.range.start, footprint.range.end];
    }),
  );
}

/** Undefined if the bytes are malformed. */
export function decodeLockChecks(note: Uint8Array, wire: Wire): LockChecks | undefined {
  if (note.length === 0) return [];
  const decoded = wire.decodeWith(note, (value) =>
    expectList(value, (item, what) => expectOptional(item, lockCheckOf, what), "checks"),
  );
  return decoded.ok ? decoded.value : undefined;
}

function lockCheckOf(value: unknown, what: string): LockCheck {
  if (!Array.isArray(value)) return malformed(`${what}: not a tuple`);
  const [readTs, kind, first, second] = value as readonly unknown[];
  const timestamp = expectTimestamp(readTs, "timestamp");
  if (kind === 0) {
    const keys = expectList(first, expectKeyText, "keys");
    return { readTs: timestamp, footprint: { type: "keys", keys } };
  }
  if (kind !== 1) return malformed(`${what}: of an unknown kind`);
  const range = { start: expectKeyText(first, "start"), end: expectKeyText(second, "end") };
  return { readTs: timestamp, footprint: { type: "range", range } };
}

export function encodeFoundLocks(locks: FoundLocks, wire: Wire): Uint8Array {
  if (locks.every((lock) => lock === undefined)) return EMPTY_BYTES;
  return wire.encode(locks.map((lock) => (lock === undefined ? null : LockInfo.encode(lock))));
}

/** Undefined if the bytes are malformed. */
export function decodeFoundLocks(note: Uint8Array, wire: Wire): FoundLocks | undefined {
  if (note.length === 0) return [];
  const decoded = wire.decodeWith(note, (value) =>
    expectList(value, (item, what) => expectOptional(item, lockOf, what), "locks"),
  );
  return decoded.ok ? decoded.value : undefined;
}

function lockOf(value: unknown, what: string): LockInfo {
  const decoded = LockInfo.decode(expectBytes(value, what), MAX_REQUEST_FIELDS);
  return decoded.ok ? decoded.value : malformed(`${what}: not a lock`);
}
