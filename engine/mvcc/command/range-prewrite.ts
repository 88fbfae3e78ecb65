/**
 * A prewrite with a `range`: one transaction deletes its primary, and all later keys of the range
 * that have a value at its start timestamp. It commits ordinary delete records in one phase, or
 * writes nothing. Any lock or newer record in the range refuses it.
 *
 * The primary is prewritten as in any other request. So its records tell whether the transaction
 * has committed, and a repeated request succeeds without writing again.
 */
import { assert } from "../../base/assert.ts";
import { EMPTY_KEY } from "../../base/bytes.ts";
import { isEmptyRange, type KeyRange } from "../../base/range.ts";
import { Timestamp } from "../../base/timestamp.ts";
import {
  IsolationLevel,
  Op,
  type PrewriteRequest,
  type PrewriteResponse,
} from "../../protocol/gen/kvrpcpb.ts";
import { MAX_RANGE_KEYS } from "../../protocol/sizes.ts";
import type { ReadBudget } from "../../storage/read-budget.ts";
import type { KvOperation } from "../../storage/types.ts";
import type { KvView } from "../../storage/view.ts";
import { type Evaluation, evaluate } from "../evaluation.ts";
import { afterVersions, decodeKey, encodeKey, rangeOf, VersionKeys } from "../keys.ts";
import { refused } from "../outcome.ts";
import { scanLocks } from "../read/locks.ts";
import { MvccReader } from "../read/reader.ts";
import { snapshotOf } from "../read/snapshot.ts";
import { VersionWalk } from "../read/walk.ts";
import { holdersInfoOf, type Refusal } from "../refusal.ts";
import type { Chunk } from "./chunk.ts";
import { prewrite } from "./prewrite.ts";
import { REFUSE } from "./refuse.ts";

/** The size of the encoded keys. It bounds the log entry, and the step that applies it. */
export const MAX_RANGE_BYTES: number = 2 << 20;

const invalid = (detail: string): Refusal => ({ type: "invalid_request", detail });

/** The encoded keys after the primary. */
export const rangeOfPrewrite = ({ primaryLock, range }: PrewriteRequest): KeyRange => ({
  start: afterVersions(encodeKey(primaryLock)),
  end: rangeOf(range!).end,
});

/** Refuses a request that has a `range`, but not the form that goes with it. */
export function checkRangePrewrite(request: PrewriteRequest): Refusal | undefined {
  const { mutations, primaryLock, tryOnePc, useAsyncCommit, forUpdateTs } = request;
  const { startKey, endKey } = request.range!;
  if (!tryOnePc || useAsyncCommit || forUpdateTs !== 0n)
    return invalid("a prewrite with a range must be optimistic, and commit in one phase");
  if (endKey === EMPTY_KEY || endKey <= startKey)
    return invalid("the range of a prewrite must end above its start");
  const [only] = mutations;
  const isPrimary = only?.op === Op.Del && only.key === primaryLock && primaryLock === startKey;
  return mutations.length === 1 && isPrimary
    ? undefined
    : invalid("a prewrite with a range must have one mutation: a delete of its start and primary");
}

/**
 * Adds the keys that one slice finds to `earlier`, which begins with the primary. Nothing may be
 * written to the range from the first slice on. The scan family of `budget` is "lock".
 */
export function chunkOfRangePrewrite(
  view: KvView,
  budget: ReadBudget,
  request: PrewriteRequest,
  earlier: Chunk,
): Chunk {
  assert(earlier.keys.length > 0, "the keys of a range begin with the primary");
  const whole = rangeOfPrewrite(request);
  const { from = whole.start, bytes = 0 } = earlier.search ?? {};
  const rest = { start: from, end: whole.end };
  const ended = (refusal: Refusal | undefined): Chunk => ({ ...earlier, search: { refusal } });
  if (isEmptyRange(rest)) return ended(undefined);
  const reader = new MvccReader(view);
  for (const { key, lock } of scanLocks(reader, rest, () => true))
    return ended({ type: "locked", info: holdersInfoOf(lock, decodeKey(key)!, () => true) });
  const snapshot = {
    ...snapshotOf(undefined, request.startVersion),
    isolation: IsolationLevel.RCCheckTS,
  };
  const unlocked = { start: from, end: budget.stoppedAt ?? rest.end };
  const options = { keyOnly: true, needCommitTs: false, descending: false };
  const walk = new VersionWalk(reader, snapshot, options, unlocked, budget);
  const { filter, pairs } = walk;
  // One key or byte more than allowed shows that the range is too large.
  filter.begin(MAX_RANGE_KEYS + 1 - earlier.keys.length, budget.limit, MAX_RANGE_BYTES + 1 - bytes);
  walk.readTo(unlocked.end);
  const { refusal } = filter;
  if (reader.damage !== undefined) return ended({ type: "damaged", damage: reader.damage });
  if (refusal !== undefined) return ended(refusal);
  if (filter.isFull)
    return ended(
      invalid(`a prewrite deletes at most ${MAX_RANGE_KEYS} keys of ${MAX_RANGE_BYTES} bytes`),
    );
  const keys = [...earlier.keys];
  for (let row = 0; row < pairs.count; row++) keys.push(pairs.encodedKey(row));
  const next = walk.position;
  const search = next < rest.end ? { from: next, bytes: bytes + filter.bytes } : {};
  return { ...earlier, keys, search };
}

/** Evaluates the request, once its search has ended. */
export function rangePrewrite(
  view: KvView,
  request: PrewriteRequest,
  maxTs: Timestamp,
  { keys, search }: Chunk,
): Evaluation<PrewriteResponse> {
  assert(search !== undefined && search.from === undefined, "the whole range has been searched");
  const primary = prewrite(view, request, maxTs, keys.slice(0, 1));
  const { errors, onePcCommitTs } = primary.response;
  const isRepeated = onePcCommitTs !== 0n && primary.operations.length === 0;
  if (errors.length > 0 || isRepeated) return primary;
  const refusal =
    onePcCommitTs === 0n ? invalid("the range cannot be deleted in one phase") : search.refusal;
  if (refusal !== undefined) return evaluate(view, REFUSE.KvPrewrite, () => refused(refusal));
  const [[record], [memoryLock]] = [primary.operations, primary.memoryLocks];
  assert(
    primary.operations.length === 1 && record?.type === "put" && memoryLock !== undefined,
    "the delete of the primary is one write record",
  );
  // The delete records of one transaction are equal, and so are its locks.
  const [{ value }, { lock }, stored] = [record, memoryLock, new VersionKeys()];
  const commitTs = Timestamp(onePcCommitTs);
  return {
    ...primary,
    operations: keys.map((key): KvOperation => ({
      type: "put",
      cf: "write",
      key: stored.of(key, commitTs),
      value,
    })),
    memoryLocks: keys.map((key) => ({ key, lock, onePhase: true })),
  };
}
