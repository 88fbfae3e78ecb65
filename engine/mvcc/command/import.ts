/**
 * Writes committed versions without a transaction: one batch of an ingestion. As in TiKV, their
 * start and commit timestamps are equal. Repeating a batch changes nothing.
 */
import { assert } from "../../base/assert.ts";
import { equalBytes, hex, type Key } from "../../base/bytes.ts";
import { Timestamp, ZERO_TIMESTAMP } from "../../base/timestamp.ts";
import { type ImportRequest, ImportResponse, Op } from "../../protocol/gen/kvrpcpb.ts";
import type { KvView } from "../../storage/view.ts";
import { type Evaluation, evaluate, type Work } from "../evaluation.ts";
import { done, refused } from "../outcome.ts";
import type { Version } from "../read/versions.ts";
import { hasLongValue, SHORT_VALUE_BYTES } from "../record/fields.ts";
import { type LastChange, UNKNOWN_CHANGE } from "../record/last-change.ts";
import { holdersOf, type Lock } from "../record/lock.ts";
import { isChange, type Write } from "../record/write.ts";
import { hasNoVersions } from "./prewrite.ts";
import { REFUSE } from "./refuse.ts";

interface ImportedVersion {
  /** Encoded. */
  readonly key: Key;
  readonly commitTs: Timestamp;
  /** Undefined for a delete. */
  readonly value: Uint8Array | undefined;
  readonly expiresAtMs: number;
}

/** `keys` are the encoded keys of the mutations. */
export const importVersions = (
  view: KvView,
  request: ImportRequest,
  keys: readonly Key[],
): Evaluation<ImportResponse> =>
  evaluate(view, REFUSE.KvImport, (work) => {
    assert(keys.length === request.mutations.length, "each imported version has its encoded key");
    const versions = request.mutations.map(({ op, value, expiresAtMs }, i): ImportedVersion => {
      const commitTs = Timestamp(request.commitVersions[i] ?? request.commitVersion);
      return { key: keys[i]!, commitTs, value: op === Op.Del ? undefined : value, expiresAtMs };
    });
    const isEmpty = hasNoVersions(work.reader, versions);
    for (const version of versions) {
      const problem = checkLock(work, version) ?? importVersion(work, version, isEmpty);
      if (problem === undefined) continue;
      return refused({ type: "invalid_request", detail: `key ${hex(version.key)} ${problem}` });
    }
    return done(ImportResponse.make());
  });

/** A prewritten change could commit below the new version, which point reads do not expect. */
function checkLock(
  { reader, draft }: Work,
  { key, commitTs }: ImportedVersion,
): string | undefined {
  const lock = reader.lock(key);
  if (lock === undefined) return undefined;
  if ((lock.type === "put" || lock.type === "delete") && lock.startTs <= commitTs) {
    return `is locked by transaction ${lock.startTs}`;
  }
  if (holdersOf(lock).some(({ lastChange }) => skips(lastChange, commitTs))) {
    const reset = (holder: Lock): Lock => ({ ...holder, lastChange: UNKNOWN_CHANGE });
    draft.putLock(key, { ...reset(lock), sharedWith: lock.sharedWith?.map(reset) });
  }
  return undefined;
}

/** Returns why the version is refused, if it is. `isEmpty` is true if no key has versions yet. */
function importVersion(work: Work, version: ImportedVersion, isEmpty: boolean): string | undefined {
  const { reader, draft } = work;
  const { key, commitTs, value } = version;
  const versions = reader.versions(key);
  const newest = isEmpty ? undefined : versions.newest();
  let at: Version | undefined = newest;
  let nextChangeTs = ZERO_TIMESTAMP;
  // Walk down to the place of the version, and reset the pointers that would skip it.
  for (; at !== undefined && at.commitTs > commitTs; at = versions.older()) {
    if (isChange(at.write)) nextChangeTs = at.commitTs;
    if (!skips(at.write.lastChange, commitTs)) continue;
    draft.putWrite(key, at.commitTs, { ...at.write, lastChange: UNKNOWN_CHANGE });
  }
  const replaced = at?.commitTs === commitTs ? at.write : undefined;
  if (replaced !== undefined) {
    if (isSame(work, version, replaced)) return undefined;
    if (replaced.startTs !== commitTs && replaced.type !== "lock")
      return `has a transaction's commit at ${commitTs}`;
    if (hasLongValue(replaced)) draft.deleteValue(key, commitTs);
  }
  const isLong = value !== undefined && value.length > SHORT_VALUE_BYTES;
  const startTs = replaced?.startTs ?? commitTs;
  if (isLong) draft.putValue(key, startTs, value);
  const imported: Write = {
    type: value === undefined ? "delete" : "put",
    startTs: commitTs,
    shortValue: isLong ? undefined : value,
    overlappedRollback: replaced?.type === "rollback" || replaced?.overlappedRollback === true,
    // A replica that applies this late may have collected a newer delete: the fence then hides the
    // version. Any fence, also 0, makes point reads look for newer versions in older tables.
    gcFence: at === newest ? undefined : nextChangeTs,
    lastChange: UNKNOWN_CHANGE,
    txnSource: 0n,
    expiresAtMs: version.expiresAtMs,
  };
  draft.putWrite(key, commitTs, imported);
  if (startTs !== commitTs) keepCommit(work, version, imported, startTs, nextChangeTs);
  return undefined;
}

/**
 * The import has replaced the commit record of the transaction `startTs`: one without a value, as a
 * range deletion leaves it. The locks of that transaction are resolved by this record, so it is
 * written again, with the imported value and the transaction's start timestamp. The fence makes
 * point reads look for newer versions.
 *
 * The overwritten put must stay in the log entry. Replicas recognize an ingestion only by a put
 * whose two timestamps are equal, and then record a gap of the change feed (`region/feed-gaps.ts`).
 */
function keepCommit(
  { draft }: Work,
  { key, commitTs }: ImportedVersion,
  imported: Write,
  startTs: Timestamp,
  nextChangeTs: Timestamp,
): void {
  draft.putWrite(key, commitTs, { ...imported, startTs, gcFence: nextChangeTs });
}

function isSame({ reader }: Work, version: ImportedVersion, write: Write): boolean {
  const { key, value, expiresAtMs } = version;
  if (expiresAtMs !== write.expiresAtMs) return false;
  if (value === undefined) return write.type === "delete";
  const stored = write.type === "put" ? reader.value(key, write) : undefined;
  return stored !== undefined && equalBytes(stored, value);
}

/** True if a reader that follows `change` would miss a version at `commitTs`. */
const skips = (change: LastChange, commitTs: Timestamp): boolean =>
  change.type === "none" || (change.type === "at" && change.commitTs < commitTs);
