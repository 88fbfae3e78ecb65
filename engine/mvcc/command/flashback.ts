/**
 * Flashback restores a range to its state at a timestamp, as one transaction over the keys that
 * have changed since. It takes two calls, while the region refuses other requests:
 *
 *   prepare     rolls back all locks, and locks the first key of the range as the primary
 *   flashback   rewrites each changed key's old value, in chunks; then commits the first key
 *
 * Existing versions are kept, and a value keeps its expiry. Both calls can be retried, also after
 * partial progress.
 */
import type { Key } from "../../base/bytes.ts";
import { isEmptyRange, type KeyRange, within } from "../../base/range.ts";
import { Timestamp, ZERO_TIMESTAMP } from "../../base/timestamp.ts";
import {
  type FlashbackToVersionRequest,
  FlashbackToVersionResponse,
  type PrepareFlashbackToVersionRequest,
  PrepareFlashbackToVersionResponse,
} from "../../protocol/gen/kvrpcpb.ts";
import type { KvView } from "../../storage/view.ts";
import { type Evaluation, type Work, evaluate } from "../evaluation.ts";
import { commitKey } from "../key/commit.ts";
import { unexpired } from "../key/constraint.ts";
import { txnStatusOf } from "../key/txn-status.ts";
import { rollbackLock } from "../key/rollback.ts";
import { afterVersions, decodeKey, keyOfVersion, rangeOf } from "../keys.ts";
import { type Outcome, done, refused } from "../outcome.ts";
import { scanLocks } from "../read/locks.ts";
import { MvccReader } from "../read/reader.ts";
import type { Version } from "../read/versions.ts";
import { hasLongValue } from "../record/fields.ts";
import { UNKNOWN_CHANGE } from "../record/last-change.ts";
import { holdersOf, type Lock, lockFor } from "../record/lock.ts";
import { type Write, isChange } from "../record/write.ts";
import type { Refusal } from "../refusal.ts";
import { LOCKS_AT_ONCE, type Chunk, lockedChunk } from "./chunk.ts";
import { REFUSE } from "./refuse.ts";
import { checkCommitTs, checkTimestamps } from "./request.ts";

/** A chunk ends when the values that it rewrites reach this size. */
const BYTES_AT_ONCE = 1 << 18;

export type FlashbackRequest = PrepareFlashbackToVersionRequest | FlashbackToVersionRequest;

/**
 * The progress of the flashback within the region's `bounds`; `empty` if there is no key to lock.
 */
export function stageOfFlashback(
  view: KvView,
  request: FlashbackRequest,
  bounds: KeyRange,
): "nothing" | "empty" | "prepared" | "done" {
  const reader = new MvccReader(view);
  const range = within(rangeOf(request), bounds);
  const startTs = Timestamp(request.startTs);
  if (ownLock(reader, range, startTs) !== undefined) return "prepared";
  const first = firstKey(reader, range);
  if (first === undefined) return "empty";
  return txnStatusOf(reader, first, startTs).type === "committed" ? "done" : "nothing";
}

/** The next batch of other transactions' locks within `range`. */
export const chunkOfPrepareFlashback = (
  view: KvView,
  request: PrepareFlashbackToVersionRequest,
  range: KeyRange,
): Chunk =>
  lockedChunk(view, within(rangeOf(request), range), ({ startTs }) => startTs !== request.startTs);

/** Rolls back the locks on the encoded `keys` of a chunk; the last chunk locks the first key. */
export const prepareFlashback = (
  view: KvView,
  request: PrepareFlashbackToVersionRequest,
  { keys, next }: Chunk,
  bounds: KeyRange,
): Evaluation<PrepareFlashbackToVersionResponse> =>
  evaluate(view, REFUSE.KvPrepareFlashbackToVersion, (work) => {
    const bad = checkRequest(request);
    if (bad !== undefined) return refused(bad);
    for (const key of keys) {
      const lock = work.reader.lock(key);
      const user = work.reader.userKey("lock", key);
      if (lock === undefined || user === undefined) continue;
      for (const { startTs } of holdersOf(lock))
        rollbackLock(work, user, lockFor(lock, startTs), true);
    }
    if (next === undefined) {
      const range = within(rangeOf(request), bounds);
      const refusal = lockFirst(work, request, range, keys[0]);
      if (refusal !== undefined) return refused(refusal);
    }
    return done(PrepareFlashbackToVersionResponse.make());
  });

/**
 * Locks the first key of the range with its old value, unless the flashback already has its lock.
 * The first key may be `rolledBack`, whose first write record is still in the draft. If another
 * flashback has reopened the region meanwhile, a client may have rolled this one back, which is
 * final.
 */
function lockFirst(
  work: Work,
  { startTs: start, version }: PrepareFlashbackToVersionRequest,
  range: KeyRange,
  rolledBack: Key | undefined,
): Refusal | undefined {
  const { reader, draft } = work;
  const startTs = Timestamp(start);
  const first = firstKey(reader, range);
  const isNew = rolledBack !== undefined && (first === undefined || rolledBack < first);
  const key = isNew ? rolledBack : first;
  if (key === undefined || ownLock(reader, range, startTs) !== undefined) return undefined;
  if (txnStatusOf(reader, key, startTs).type === "rolled_back") {
    return {
      type: "invalid_request",
      detail: `the flashback of start_ts ${startTs} was rolled back`,
    };
  }
  const primary = reader.userKey("write", key);
  if (primary === undefined) return undefined;
  const old = rewrite(work, key, startTs, Timestamp(version));
  const lock: Lock = {
    type: old.type === "put" ? "put" : "delete",
    primary,
    startTs,
    ttlMs: 0,
    shortValue: old.shortValue,
    forUpdateTs: ZERO_TIMESTAMP,
    txnSize: 1n,
    minCommitTs: ZERO_TIMESTAMP,
    secondaries: undefined,
    rollbackTs: [],
    lastChange: UNKNOWN_CHANGE,
    txnSource: 0n,
    lockedWithConflict: false,
    generation: 0,
    expiresAtMs: old.expiresAtMs,
  };
  draft.putLock(key, lock);
  return undefined;
}

/** The next batch of keys in `range` that changed after the version and are not yet rewritten. */
export function chunkOfFlashback(
  view: KvView,
  request: FlashbackToVersionRequest,
  range: KeyRange,
): Chunk {
  const reader = new MvccReader(view);
  const startTs = Timestamp(request.startTs);
  const whole = within(rangeOf(request), range);
  const keys: Key[] = [];
  let bytes = 0;
  for (const key of userKeys(reader, whole)) {
    if (keys.length === LOCKS_AT_ONCE || bytes >= BYTES_AT_ONCE) {
      return { keys, next: key, damage: reader.damage };
    }
    if (!isChanged(reader, key, request) || reader.lock(key)?.startTs === startTs) continue;
    keys.push(key);
    const old = visible(reader, key, Timestamp(request.version));
    bytes += old === undefined ? 0 : (reader.value(key, old.write)?.length ?? 0);
  }
  return { keys, next: undefined, damage: reader.damage };
}

/** Rewrites the encoded `keys` of a chunk. The last chunk commits the first key of the range. */
export const flashback = (
  view: KvView,
  request: FlashbackToVersionRequest,
  { keys, next }: Chunk,
  bounds: KeyRange,
): Evaluation<FlashbackToVersionResponse> =>
  evaluate(view, REFUSE.KvFlashbackToVersion, (work) => {
    const startTs = Timestamp(request.startTs);
    const commitTs = Timestamp(request.commitTs);
    const bad = checkRequest(request) ?? checkCommitTs(startTs, commitTs);
    if (bad !== undefined) return refused(bad);
    for (const key of keys) {
      const newest = work.reader.versions(key).newest();
      if (newest !== undefined && newest.commitTs >= commitTs)
        return refused(commitTsTooLow(commitTs));
      const write = rewrite(work, key, startTs, Timestamp(request.version));
      work.draft.putWrite(key, commitTs, write);
    }
    return next === undefined ? commitFirst(work, request, bounds) : finished();
  });

/**
 * A calculated commit ts in the range may equal the one that the oracle issued to the flashback.
 */
const commitTsTooLow = (commitTs: Timestamp): Refusal => ({
  type: "invalid_request",
  detail: `commit_ts is ${commitTs}, but the range has a version at or above it`,
});

const finished = (): Outcome<FlashbackToVersionResponse> => done(FlashbackToVersionResponse.make());

function commitFirst(
  work: Work,
  request: FlashbackToVersionRequest,
  bounds: KeyRange,
): Outcome<FlashbackToVersionResponse> {
  const { reader } = work;
  const startTs = Timestamp(request.startTs);
  const commitTs = Timestamp(request.commitTs);
  const range = within(rangeOf(request), bounds);
  const locked = ownLock(reader, range, startTs);
  const user = locked === undefined ? undefined : reader.userKey("lock", locked);
  if (locked === undefined || user === undefined) return finished();
  const newest = reader.versions(locked).newest();
  if (newest !== undefined && newest.commitTs >= commitTs) return refused(commitTsTooLow(commitTs));
  const committed = commitKey(work, user, startTs, commitTs);
  return committed.ok ? finished() : committed;
}

function checkRequest({ startTs, version }: FlashbackRequest): Refusal | undefined {
  const bad = checkTimestamps({ start_ts: startTs, version });
  if (bad !== undefined || version < startTs) return bad;
  return { type: "invalid_request", detail: `version ${version} is not below start_ts ${startTs}` };
}

/** The write record that restores `key` to `version`. Adds a long value to the draft. */
function rewrite({ reader, draft }: Work, key: Key, startTs: Timestamp, version: Timestamp): Write {
  const old = visible(reader, key, version);
  if (old !== undefined && hasLongValue(old.write)) {
    const value = reader.value(key, old.write);
    if (value !== undefined) draft.putValue(key, startTs, value);
  }
  return {
    type: old === undefined ? "delete" : "put",
    startTs,
    shortValue: old?.write.shortValue,
    overlappedRollback: false,
    gcFence: undefined,
    lastChange: UNKNOWN_CHANGE,
    txnSource: 0n,
    expiresAtMs: old?.write.expiresAtMs ?? 0,
  };
}

const visible = (reader: MvccReader, key: Key, version: Timestamp): Version | undefined =>
  unexpired(reader.versions(key).visibleAt(version, version), version);

/** True if the newest put or delete of `key` is after the version, and not the flashback's own. */
function isChanged(reader: MvccReader, key: Key, request: FlashbackToVersionRequest): boolean {
  const versions = reader.versions(key);
  for (let one = versions.newest(); one !== undefined; one = versions.older()) {
    if (one.commitTs <= request.version) return false;
    if (isChange(one.write)) return one.write.startTs !== request.startTs;
  }
  return false;
}

/** The key that the flashback has locked. */
function ownLock(reader: MvccReader, range: KeyRange, startTs: Timestamp): Key | undefined {
  for (const { key } of scanLocks(reader, range, (lock) => lock.startTs === startTs)) return key;
  return undefined;
}

function firstKey(reader: MvccReader, range: KeyRange): Key | undefined {
  for (const key of userKeys(reader, range)) return key;
  return undefined;
}

/** The encoded keys of `range` that have versions. */
function* userKeys({ view }: MvccReader, range: KeyRange): IterableIterator<Key> {
  if (isEmptyRange(range)) return;
  const cursor = view.cursor("write", { lower: range.start, upper: range.end });
  cursor.seek(range.start);
  while (cursor.valid) {
    const key = keyOfVersion(cursor.key);
    if (decodeKey(key) === undefined) cursor.next();
    else {
      yield key;
      cursor.seek(afterVersions(key));
    }
  }
}
