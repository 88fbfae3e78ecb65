/**
 * Prewrite: the first phase of a commit, or the whole commit with 1PC. It checks every key of the
 * request, and then locks all of them or none.
 *
 * Prewrite is idempotent. A repeated request finds its own locks, or its commit records (after lock
 * resolution or 1PC), and succeeds again. A request can be duplicated without the client's
 * knowledge, so write records are checked even where the protocol allows skipping them: on a first
 * attempt at a key without a pessimistic lock, and with `skip_constraint_check`. These extra checks
 * never fail for a correct client.
 */
import { assert } from "../../base/assert.ts";
import type { Key } from "../../base/bytes.ts";
import { MAX_TIMESTAMP, Timestamp, ZERO_TIMESTAMP, maxTimestamp } from "../../base/timestamp.ts";
import {
  Assertion,
  type KeyError,
  Op,
  type PrewriteRequest,
  PrewriteResponse,
} from "../../protocol/gen/kvrpcpb.ts";
import type { KvView } from "../../storage/view.ts";
import { type Evaluation, type Work, evaluate } from "../evaluation.ts";
import { committedWrite } from "../key/commit.ts";
import { txnStatusOf } from "../key/txn-status.ts";
import { NO_TRAITS, type Traits } from "../../protocol/clients.ts";
import type { KeyMutation, Prewriting } from "../key/mutation.ts";
import { type Prewritten, prewriteKey } from "../key/prewrite.ts";
import { afterVersions, encodeKey } from "../keys.ts";
import { type Outcome, done, refused } from "../outcome.ts";
import type { MvccReader } from "../read/reader.ts";
import { hasLongValue } from "../record/fields.ts";
import { type Refusal, keyErrorOf } from "../refusal.ts";
import { NO_CHECKS, mutationsOf } from "./mutations.ts";
import { checkOptionalTimestamps, checkTimestamps } from "./request.ts";
import { REFUSE } from "./refuse.ts";

/** Above this many mutations, one seek that finds their range empty saves a lookup per key. */
const MANY_MUTATIONS = 12;

type Locked = Extract<Prewritten, { type: "locked" }>;

/** The combined result of all keys of a request. */
export type PrewrittenAll =
  | {
      readonly type: "prewritten";
      readonly keys: readonly { readonly mutation: KeyMutation; readonly result: Locked }[];
      /** The maximum over all keys; 0 for an ordinary two-phase commit. */
      readonly minCommitTs: Timestamp;
    }
  /** The transaction has already committed. */
  | { readonly type: "committed"; readonly commitTs: Timestamp }
  /** Other transactions hold locks on some keys. */
  | { readonly type: "blocked"; readonly locks: readonly Refusal[] };

export const keysOfPrewrite = (request: PrewriteRequest): readonly Key[] =>
  request.mutations.map(({ key }) => encodeKey(key));

/** True if the request's commit ts is calculated from `max_ts` (async commit or 1PC). */
export const needsMaxTs = (request: PrewriteRequest): boolean =>
  request.useAsyncCommit || request.tryOnePc;

/**
 * Evaluates `request`. A calculated commit ts is above `maxTs`. The store must check reads above
 * `maxTs` against the resulting memory locks.
 */
export const prewrite = (
  view: KvView,
  request: PrewriteRequest,
  maxTs: Timestamp,
  keys: readonly Key[] = keysOfPrewrite(request),
  traits: Traits = NO_TRAITS,
): Evaluation<PrewriteResponse> =>
  evaluate(view, REFUSE.KvPrewrite, (work) => prewriteAll(work, request, maxTs, keys, traits));

function prewriteAll(
  work: Work,
  request: PrewriteRequest,
  maxTs: Timestamp,
  keys: readonly Key[],
  traits: Traits,
): Outcome<PrewriteResponse> {
  const { startVersion, forUpdateTs, minCommitTs, pessimisticActions } = request;
  const bad =
    checkTimestamps({ start_version: startVersion }) ??
    checkOptionalTimestamps({ for_update_ts: forUpdateTs, min_commit_ts: minCommitTs });
  if (bad !== undefined) return refused(bad);
  const translated = mutationsOf(
    request.mutations,
    forUpdateTs === 0n
      ? NO_CHECKS
      : { actions: pessimisticActions, constraints: request.forUpdateTsConstraints },
    keys,
  );
  if (!translated.ok) return translated;
  if (forUpdateTs !== 0n && translated.value.some(({ type }) => type === "check_not_exists")) {
    const detail = "cannot handle checkNotExists in pessimistic prewrite";
    return refused({ type: "invalid_request", detail });
  }
  const locksChecks = traits.commitsCheckedKeys && request.useAsyncCommit && !request.tryOnePc;
  const mutations = locksChecks
    ? withLockedChecks(work, request, translated.value)
    : translated.value;
  const txn = prewritingOf(work.reader, request, mutations, maxTs);
  const prewritten = prewriteKeys(work.reader, txn, mutations);
  if (!prewritten.ok) return prewritten;
  switch (prewritten.value.type) {
    case "blocked":
      return done(PrewriteResponse.make({ errors: errorsOf(prewritten.value.locks) }));
    case "committed":
      return done(committedResponse(request, prewritten.value.commitTs));
    default:
      return done(write(work, request, txn, prewritten.value));
  }
}

/**
 * The client lists such a key as its primary or a secondary. Without a lock there, its own commit
 * would fail, and whoever finishes the transaction would roll it back although it has succeeded.
 */
function withLockedChecks(
  work: Work,
  { primaryLock, secondaries }: PrewriteRequest,
  mutations: readonly KeyMutation[],
): readonly KeyMutation[] {
  const listed = new Set([primaryLock, ...secondaries]);
  // A request without the primary key need not carry the list.
  const hasList = secondaries.length > 0 || mutations.some(({ user }) => user === primaryLock);
  return mutations.map((mutation) => {
    if (mutation.type !== "check_not_exists") return mutation;
    if (hasList && !listed.has(mutation.user)) return mutation;
    work.draft.protection = "commitsCheckedKeys";
    return { ...mutation, type: "lock_absent" };
  });
}

export const errorsOf = (refusals: readonly Refusal[]): readonly KeyError[] =>
  refusals.map(keyErrorOf);

function prewritingOf(
  reader: MvccReader,
  request: PrewriteRequest,
  mutations: readonly KeyMutation[],
  maxTs: Timestamp,
): Prewriting {
  assert(maxTs < MAX_TIMESTAMP, "max_ts is below MAX_TIMESTAMP");
  const { useAsyncCommit, tryOnePc, secondaries, context } = request;
  const isOptimistic = request.forUpdateTs === 0n;
  return {
    startTs: Timestamp(request.startVersion),
    primary: request.primaryLock,
    ttlMs: request.lockTtl,
    txnSize: request.txnSize,
    minCommitTs: Timestamp(request.minCommitTs),
    forUpdateTs: Timestamp(request.forUpdateTs),
    noVersions: isOptimistic && hasNoVersions(reader, mutations),
    assertionLevel: request.assertionLevel,
    txnSource: context?.txnSource ?? 0n,
    commitKind: tryOnePc ? "one_phase" : useAsyncCommit ? "asynchronous" : "two_phase",
    secondaries: useAsyncCommit ? secondaries : undefined,
    maxTs,
    maxCommitTs: Timestamp(request.maxCommitTs),
    generation: 0,
  };
}

/**
 * True if an optimistic prewrite has many keys, and only puts or deletes them. Its result depends
 * on no stored value, and on no write record below its start ts.
 */
export const isBlindBatch = ({ forUpdateTs, mutations }: PrewriteRequest): boolean =>
  mutations.length > MANY_MUTATIONS &&
  forUpdateTs === 0n &&
  mutations.every(
    ({ op, assertion }) =>
      (op === Op.Del || op === Op.Put || op === Op.ExpiringPut) && assertion === Assertion.None,
  );

/** True if there are many keys, and no write record lies between the smallest and the largest. */
export function hasNoVersions(
  reader: MvccReader,
  mutations: readonly Pick<KeyMutation, "key">[],
): boolean {
  if (mutations.length <= MANY_MUTATIONS) return false;
  let first = mutations[0]!.key;
  let last = first;
  for (const { key } of mutations) {
    if (key < first) first = key;
    if (key > last) last = key;
  }
  const bounds = { lower: first, upper: afterVersions(last) };
  // A seek reads a block of every run, which is wasted on keys that lie far apart.
  if (reader.view.isKnownToHold?.("write", bounds) === true) return false;
  const cursor = reader.view.cursor("write", bounds);
  cursor.seek(first);
  return !cursor.valid && cursor.stoppedAt === undefined;
}

/**
 * Checks every key and computes its lock, without writing. If one key cannot use async commit or
 * 1PC, all keys fall back to two-phase commit.
 */
export function prewriteKeys(
  reader: MvccReader,
  txn: Prewriting,
  mutations: readonly KeyMutation[],
): Outcome<PrewrittenAll> {
  assert(
    txn.startTs !== ZERO_TIMESTAMP && txn.startTs !== MAX_TIMESTAMP,
    "the start ts of a prewrite has been validated",
  );
  assert(
    txn.generation === 0 || txn.commitKind === "two_phase",
    "a pipelined transaction commits in two phases",
  );
  const keys: { readonly mutation: KeyMutation; readonly result: Locked }[] = [];
  const locks: Refusal[] = [];
  let current = txn;
  let minCommitTs = ZERO_TIMESTAMP;
  let failedAssertion: Refusal | undefined;
  for (const mutation of mutations) {
    if (mutation.isShared && !allowsShared(txn, mutation)) {
      const detail = "a shared lock must be a secondary key of a plain two-phase commit";
      return refused({ type: "invalid_request", detail });
    }
    const outcome = prewriteKey(reader, current, mutation);
    if (outcome.ok && outcome.value.type === "stale") continue;
    if (!outcome.ok) {
      const { refusal } = outcome;
      const commitTs = earlierCommitTs(reader, txn, mutation, refusal);
      if (commitTs !== undefined) return done({ type: "committed", commitTs });
      if (refusal.type === "locked") locks.push(refusal);
      else if (refusal.type === "assertion_failed") failedAssertion ??= refusal;
      else return outcome;
      continue;
    }
    const result = outcome.value;
    if (result.type === "locked") keys.push({ mutation, result });
    if (result.type === "stale" || current.commitKind === "two_phase") continue;
    if (result.minCommitTs === ZERO_TIMESTAMP) current = inTwoPhases(current);
    else minCommitTs = maxTimestamp(minCommitTs, result.minCommitTs);
  }
  if (failedAssertion !== undefined) return refused(failedAssertion);
  if (locks.length > 0) return done({ type: "blocked", locks });
  if (current.commitKind !== txn.commitKind) {
    return done({
      type: "prewritten",
      keys: keys.map(withoutAsyncCommit),
      minCommitTs: ZERO_TIMESTAMP,
    });
  }
  return done({ type: "prewritten", keys, minCommitTs });
}

/** Calculated commit timestamps of two holders could be equal, and their records would collide. */
const allowsShared = (txn: Prewriting, { user }: KeyMutation): boolean =>
  txn.commitKind === "two_phase" && txn.generation === 0 && user !== txn.primary;

/** The transaction's commit ts, if `refusal` arose only because it has already committed. */
function earlierCommitTs(
  reader: MvccReader,
  txn: Prewriting,
  mutation: KeyMutation,
  refusal: Refusal,
): Timestamp | undefined {
  const mayBe =
    refusal.type === "locked" ||
    refusal.type === "pessimistic_lock_not_found" ||
    (refusal.type === "write_conflict" && refusal.conflictCommitTs > refusal.startTs);
  if (!mayBe) return undefined;
  const txnStatus = txnStatusOf(reader, mutation.key, txn.startTs);
  return txnStatus.type === "committed" ? txnStatus.commitTs : undefined;
}

const inTwoPhases = (txn: Prewriting): Prewriting => ({
  ...txn,
  commitKind: "two_phase",
  secondaries: undefined,
});

/** After a fallback to two-phase commit, no lock of the request may be marked as async commit. */
const withoutAsyncCommit = ({
  mutation,
  result,
}: {
  readonly mutation: KeyMutation;
  readonly result: Locked;
}): { readonly mutation: KeyMutation; readonly result: Locked } => ({
  mutation,
  result: {
    ...result,
    lock: { ...result.lock, secondaries: undefined },
    minCommitTs: ZERO_TIMESTAMP,
  },
});

function write(
  work: Work,
  request: PrewriteRequest,
  txn: Prewriting,
  all: Extract<PrewrittenAll, { type: "prewritten" }>,
): PrewriteResponse {
  const { minCommitTs } = all;
  const isOnePhase = minCommitTs !== ZERO_TIMESTAMP && request.tryOnePc;
  for (const { mutation, result } of all.keys) {
    assert(
      minCommitTs !== ZERO_TIMESTAMP || result.lock.secondaries === undefined,
      "no lock of a two-phase commit is marked as asynchronous commit",
    );
    writeValue(work, txn, mutation, result);
    if (isOnePhase) commitOnePhase(work, mutation, result, minCommitTs);
    else work.draft.putLock(mutation.key, result.lock);
    if (minCommitTs !== ZERO_TIMESTAMP) {
      assert(minCommitTs > txn.startTs, "a calculated commit ts is above the start ts");
      assert(minCommitTs >= result.lock.minCommitTs, "a calculated commit ts suits every lock");
      if (mutation.type !== "lock_absent") assertCalculated(txn, result.lock.minCommitTs);
      const { key } = mutation;
      work.draft.memoryLocks.push({ key, lock: result.lock, onePhase: isOnePhase });
    }
  }
  return PrewriteResponse.make({
    minCommitTs: request.useAsyncCommit ? minCommitTs : ZERO_TIMESTAMP,
    onePcCommitTs: isOnePhase ? minCommitTs : ZERO_TIMESTAMP,
  });
}

function assertCalculated({ maxTs, forUpdateTs, maxCommitTs }: Prewriting, ts: Timestamp): void {
  assert(ts > maxTs, "a calculated commit ts is above max_ts");
  assert(ts > forUpdateTs, "a calculated commit ts is above the for-update ts");
  assert(
    maxCommitTs === ZERO_TIMESTAMP || ts <= maxCommitTs,
    "a calculated commit ts is at most max_commit_ts",
  );
}

/** Writes a long value to `default`, or removes the one that an earlier flush left there. */
export function writeValue(
  { draft }: Work,
  txn: Prewriting,
  mutation: KeyMutation,
  { lock, longValue, replaced }: Locked,
): void {
  assert(
    (longValue !== undefined) === (lock.type === "put" && lock.shortValue === undefined),
    "the value of a put is either in its lock or in `default`",
  );
  if (longValue !== undefined) draft.putValue(mutation.key, txn.startTs, longValue);
  else if (replaced !== undefined && hasLongValue(replaced)) {
    draft.deleteValue(mutation.key, txn.startTs);
  }
}

function commitOnePhase(
  { draft }: Work,
  mutation: KeyMutation,
  { lock, replaced }: Locked,
  commitTs: Timestamp,
): void {
  assert(lock.type !== "pessimistic", "a prewritten lock is not pessimistic");
  assert(lock.sharedWith === undefined, "a shared lock commits in two phases");
  draft.putWrite(mutation.key, commitTs, committedWrite(lock, lock.type, commitTs));
  if (replaced !== undefined) draft.unlock(mutation.key, replaced, commitTs);
}

const committedResponse = (request: PrewriteRequest, commitTs: Timestamp): PrewriteResponse =>
  PrewriteResponse.make({
    minCommitTs: request.useAsyncCommit ? commitTs : ZERO_TIMESTAMP,
    onePcCommitTs: request.tryOnePc ? commitTs : ZERO_TIMESTAMP,
  });
