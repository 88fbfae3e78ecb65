/**
 * Two-phase commit: every key is prewritten, then the primary's commit decides. Asynchronous commit
 * spares the wait for the second phase: the transaction is committed as soon as all keys are
 * locked. One phase suffices where all writes fit in one request to one region. A transaction that
 * validates its reads always takes two phases, because it needs its commit timestamp before the
 * commit point.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import {
  type Timestamp,
  maxTimestamp,
  nextTimestamp,
  Timestamp as toTimestamp,
  ZERO_TIMESTAMP,
} from "../../../engine/base/timestamp.ts";
import { NEEDS_LEVEL } from "../../../engine/mvcc/expiry.ts";
import {
  AssertionLevel,
  BatchRollbackRequest,
  CommitRequest,
  type Context,
  type KeyError,
  type LockInfo,
  PrewriteRequest,
  PrewriteRequest_PessimisticAction as PessimisticAction,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Backoff } from "../calls/backoff.ts";
import { MessageTooLarge } from "../calls/call-errors.ts";
import { expiryOf, type Write } from "../writes/buffer.ts";
import { type Cluster, type Located, REPEATABLE } from "../routing/cluster.ts";
import { ClientError } from "../errors.ts";
import type { CommitMode } from "../events.ts";
import { describeLock, lockConflict, prewriteFailure } from "../locks/key-errors.ts";
import {
  type Batch,
  splitBatches,
  splitBySize,
  forEachBatch,
  mapBatches,
  itself,
  sendAll,
  sizeOfKey,
} from "../routing/batches.ts";
import { waitToPrewrite } from "../locks/lock-waits.ts";
import { isOneRequest, isSmall, mutationOf, sizeOf } from "./mutations.ts";
import { withLargestPair } from "../routing/reply-size.ts";
import type { LockResolver } from "../locks/resolver.ts";
import type { CommitPlan } from "./commit-plan.ts";
import { PrimaryCommit } from "./primary-commit.ts";
import { Verdict } from "./verdict.ts";
import { lacksLevelForExpiry } from "../calls/error-texts.ts";

/** Pauses of a partly locked transaction for the locks of others. */
const MAX_WAITS = 2;
/** A larger transaction sends its prewrites in key order, also in an overload. */
const MAX_ORDERED_REGIONS = 16;

type WriteBatch = Batch<readonly [Key, Write]>;

export interface Committed {
  readonly commitTs: Timestamp;
  readonly how: CommitMode;
  /** What remains to be done, but decides nothing. */
  readonly rest: (backoff: Backoff) => Promise<void>;
}

/** How far the first phase has come. */
interface Prewritten {
  /** Greatest of all keys; 0 where the transaction has fallen back to two phases. */
  minCommitTs: Timestamp;
  /** Set where one phase was enough. */
  onePhaseTs: Timestamp;
  fellBack: boolean;
  /** One phase was tried and given up: a lost answer may have been that it is committed. */
  triedOnePhase: boolean;
  /** The store's limit on a request or on an entry of the log does not allow one phase. */
  isTooLarge: boolean;
}

const DONE: Committed["rest"] = () => Promise.resolve();

export class Committer {
  readonly #cluster: Cluster;
  readonly #resolver: LockResolver;
  readonly #plan: CommitPlan;
  readonly #verdict: Verdict;
  readonly #primary: PrimaryCommit;
  /**
   * True for a pessimistic transaction that writes keys which it has not locked. Its prewrite may
   * give up at another's lock, and a delayed request must not commit it then. So it always commits
   * in two phases.
   */
  readonly #isPartlyLocked: boolean;
  readonly #batches: { readonly backoff: Backoff; readonly items: CommitPlan["writes"] }[] = [];
  /** The writes of which no prewrite has been sent, while those at overloaded stores go first. */
  #unsent: CommitPlan["writes"] = [];
  #waits = 0;

  constructor(cluster: Cluster, resolver: LockResolver, plan: CommitPlan) {
    this.#cluster = cluster;
    this.#resolver = resolver;
    this.#plan = plan;
    this.#verdict = new Verdict(cluster, plan);
    this.#primary = new PrimaryCommit(cluster, plan, this.#verdict);
    this.#isPartlyLocked = plan.forUpdateTs > 0n && !plan.writes.every(([k]) => plan.isLocked(k));
  }

  /**
   * Commits. Throws where the transaction certainly has not happened; `undetermined` where that is
   * not known.
   */
  async commit(backoff: Backoff): Promise<Committed> {
    const { writes, validate } = this.#plan;
    const keys = writes.map(([key]) => key);
    const mayCalculate = validate === undefined && !this.#isPartlyLocked;
    const groups = await this.#cluster.group(backoff, writes, ([key]) => key);
    const onePhase =
      this.#plan.onePhase && groups.length === 1 && mayCalculate && isOneRequest(writes);
    const asyncCommit = this.#plan.asyncCommit && mayCalculate && isSmall(keys);
    const prewritten = await this.#prewrite(backoff, { onePhase, asyncCommit });
    if (prewritten.onePhaseTs > 0n) {
      return { commitTs: prewritten.onePhaseTs, how: "one phase", rest: DONE };
    }
    const restOf = (left: readonly Key[], commitTs: Timestamp) => (later: Backoff) =>
      this.#commitKeys(later, left, commitTs);
    if (asyncCommit && !prewritten.fellBack) {
      const commitTs = prewritten.minCommitTs;
      return { commitTs, how: "asynchronous", rest: restOf(keys, commitTs) };
    }
    if (!onePhase && !asyncCommit) backoff.sent.beginSecondPhase();
    const commitTs = await this.#primary.commit(backoff, prewritten.triedOnePhase);
    const secondaries = keys.filter((key) => key !== this.#plan.primary);
    return { commitTs, how: "two phases", rest: restOf(secondaries, commitTs) };
  }

  /** Rolls back whatever may have been prewritten. */
  async rollback(backoff: Backoff): Promise<void> {
    const { writes, startTs: startVersion, forUpdateTs } = this.#plan;
    // A rollback would cost an overloaded store as much as the prewrite that it has refused.
    const refused = this.#batches.filter(
      ({ backoff: own }) =>
        forUpdateTs === 0n && own.sent.lacksBatch && own.sent.refused?.has(own) === true,
    );
    const unlocked = new Set(refused.flatMap(({ items }) => items.map(([key]) => key)));
    for (const [key] of this.#unsent) unlocked.add(key);
    const all = writes.map(([key]) => key).filter((key) => !unlocked.has(key));
    await sendAll(this.#cluster, backoff, all, (context, keys) => ({
      method: "KvBatchRollback",
      request: BatchRollbackRequest.make({ context, startVersion, keys }),
    }));
  }

  async #prewrite(
    backoff: Backoff,
    kind: { readonly onePhase: boolean; readonly asyncCommit: boolean },
  ): Promise<Prewritten> {
    const state: Prewritten = {
      minCommitTs: ZERO_TIMESTAMP,
      onePhaseTs: ZERO_TIMESTAMP,
      fellBack: false,
      triedOnePhase: false,
      isTooLarge: false,
    };
    // A timestamp drawn now keeps the calculated one above everything that was committed before.
    const calculated = kind.onePhase || kind.asyncCommit;
    const floor = calculated
      ? toTimestamp((await this.#cluster.placement.timestamp(backoff)) + 1n)
      : ZERO_TIMESTAMP;
    try {
      let rest: readonly (readonly [Key, Write])[] = this.#plan.writes;
      // One phase is over for good when a key may be locked: it commits by that lock.
      let { onePhase } = kind;
      while (rest.length > 0) {
        const groups = await this.#cluster.group(backoff, rest, ([key]) => key);
        if (onePhase && (groups.length > 1 || state.isTooLarge)) {
          state.triedOnePhase = backoff.sent.uncertain;
          onePhase = false;
        }
        // One phase needs all keys in one request.
        const batches = onePhase ? groups : splitBatches(this.#sentNow(groups), sizeOf);
        const how = { onePhase, asyncCommit: kind.asyncCommit, floor };
        const done = await mapBatches(backoff, batches, sizeOf, (own, { located, items }) =>
          this.#prewriteBatch(own, located, items, how, state),
        );
        if (!done.includes(false) && this.#unsent.length === 0) break;
        const moved = batches.filter((_, i) => done[i] !== true).flatMap(({ items }) => items);
        rest = [...moved, ...this.#unsent];
      }
      return state;
    } catch (cause) {
      const error = withLargestPair(cause, () => this.#plan.writes.map((w) => mutationOf(...w)));
      if (!calculated || this.#unsent.length > 0) throw error;
      // A lost prewrite may have been all that a calculated commit needs.
      const committedAt = await this.#verdict.of(backoff, error);
      // Where locks may be left of it they are committed too; that repeats nothing where none are.
      return kind.asyncCommit
        ? { ...state, minCommitTs: committedAt, fellBack: false }
        : { ...state, onePhaseTs: committedAt };
    }
  }

  /**
   * The first prewrites go only to the stores that are most likely to refuse them. The others would
   * otherwise write locks and rollbacks in vain, which the overloaded stores must also replicate.
   */
  #sentNow(groups: readonly WriteBatch[]): readonly WriteBatch[] {
    const mayDefer =
      this.#batches.length === 0 &&
      this.#plan.forUpdateTs === 0n &&
      groups.length <= MAX_ORDERED_REGIONS;
    const { refusals } = this.#cluster.health;
    const first = mayDefer
      ? refusals.atBusiest(groups, ({ located }) => located.route.peer.storeId)
      : groups;
    this.#unsent =
      first === groups ? [] : groups.flatMap((one) => (first.includes(one) ? [] : one.items));
    return first;
  }

  /** Whether the batch is done; not where it must be divided again. */
  async #prewriteBatch(
    backoff: Backoff,
    located: Located,
    items: readonly (readonly [Key, Write])[],
    kind: { readonly onePhase: boolean; readonly asyncCommit: boolean; readonly floor: Timestamp },
    state: Prewritten,
  ): Promise<boolean> {
    this.#batches.push({ backoff, items });
    if (items.some(([, write]) => expiryOf(write) !== 0)) {
      // TiKV would take the unknown operation for a put that never expires.
      const { storeId } = located.route.peer;
      if (await this.#cluster.stores.lacks(backoff, storeId, "expiry"))
        throw new ClientError("refused", `${NEEDS_LEVEL} (store ${storeId} is older)`);
    }
    for (;;) {
      let sent;
      try {
        sent = await this.#cluster.sendTo(backoff, located, REPEATABLE, (context) => ({
          method: "KvPrewrite",
          request: PrewriteRequest.make(this.#prewriteOf(context, items, kind)),
        }));
      } catch (error) {
        const mayDivide = kind.onePhase && splitBySize(items, sizeOf).length > 1;
        if (!(error instanceof MessageTooLarge) || !mayDivide) throw error;
        state.isTooLarge = true;
        return false;
      }
      if (sent.type === "moved") return false;
      const { errors, minCommitTs, onePcCommitTs } = sent.response;
      if (errors.length === 0) {
        if (onePcCommitTs > 0n) state.onePhaseTs = onePcCommitTs as Timestamp;
        else if (minCommitTs === 0n) state.fellBack = true;
        else state.minCommitTs = maxTimestamp(state.minCommitTs, minCommitTs as Timestamp);
        if (items.some(([key]) => key === this.#plan.primary)) this.#plan.primaryLocked();
        return true;
      }
      await this.#onErrors(backoff, errors);
      backoff.sent.isRepeated = true;
    }
  }

  #prewriteOf(
    context: Context,
    items: readonly (readonly [Key, Write])[],
    kind: { readonly onePhase: boolean; readonly asyncCommit: boolean; readonly floor: Timestamp },
  ): Partial<PrewriteRequest> {
    const { startTs, primary, writes, ttlMs, forUpdateTs, isLocked, validate } = this.#plan;
    const hasPrimary = items.some(([key]) => key === primary);
    const secondaries =
      kind.asyncCommit && hasPrimary
        ? writes.map(([key]) => key).filter((key) => key !== primary)
        : [];
    const pessimistic = forUpdateTs > 0n;
    const minCommitTs = maxTimestamp(kind.floor, nextTimestamp(maxTimestamp(startTs, forUpdateTs)));
    const asserts = items.some(([, { type }]) => type === "absent");
    return {
      // Without the flag, TiKV would not check the unlocked keys for conflicts.
      context: this.#isPartlyLocked ? { ...context, isRetryRequest: true } : context,
      mutations: items.map(([key, write]) => mutationOf(key, write)),
      primaryLock: primary,
      startVersion: startTs,
      lockTtl: ttlMs(),
      txnSize: BigInt(items.length),
      forUpdateTs,
      pessimisticActions: pessimistic
        ? items.map(([key]) =>
            isLocked(key)
              ? PessimisticAction.DO_PESSIMISTIC_CHECK
              : PessimisticAction.SKIP_PESSIMISTIC_CHECK,
          )
        : [],
      // With 0, readers wait instead of pushing the commit above their timestamps. Each push would
      // void a validation, so a steady stream of readers could keep it from ever committing.
      minCommitTs: validate === undefined ? minCommitTs : ZERO_TIMESTAMP,
      maxCommitTs: kind.onePhase || kind.asyncCommit ? this.#primary.maxCommitTs : ZERO_TIMESTAMP,
      useAsyncCommit: kind.asyncCommit,
      tryOnePc: kind.onePhase,
      secondaries,
      assertionLevel: asserts ? AssertionLevel.Strict : AssertionLevel.Off,
    };
  }

  async #onErrors(backoff: Backoff, errors: readonly KeyError[]): Promise<void> {
    // A store learns a new feature level from its next heartbeat, also in a new cluster.
    const lacksLevel = errors.some(({ abort }) => lacksLevelForExpiry(abort));
    if (lacksLevel && (await this.#cluster.placement.allows(backoff, "expiry")))
      return backoff.wait("not_ready", "a store has not yet learned the cluster's feature level");
    const locks: LockInfo[] = [];
    for (const error of errors) {
      if (error.locked === undefined)
        throw prewriteFailure(error, (key) => this.#cluster.keys.withoutPrefix(key));
      locks.push(error.locked);
    }
    // A refusal of the calls that follow says nothing of the prewrite, which the store has got.
    backoff.sent.isRepeated = true;
    if (this.#isPartlyLocked) return this.#waitBriefly(backoff, locks);
    if (this.#plan.validate !== undefined) return this.#waitOrDie(backoff, locks);
    const [live] = await this.#resolver.liveLocks(backoff, locks, this.#plan.startTs);
    if (live !== undefined) await waitToPrewrite(this.#cluster, backoff, live, this.#plan.startTs);
  }

  /** The holder of one of `locks` may be waiting for this transaction, and no detector knows it. */
  async #waitBriefly(backoff: Backoff, locks: readonly LockInfo[]): Promise<void> {
    const [live] = await this.#resolver.liveLocks(backoff, locks, this.#plan.startTs);
    if (live === undefined) return;
    if (++this.#waits > MAX_WAITS) throw lockConflict(live.lock);
    await backoff.wait("lock_fast", describeLock(live.lock));
  }

  /**
   * An older transaction may be waiting in its validation for a key that this one has prewritten.
   * An asynchronous commit validates nothing, and has often committed already.
   */
  async #waitOrDie(backoff: Backoff, locks: readonly LockInfo[]): Promise<void> {
    const { startTs } = this.#plan;
    const live = await this.#resolver.liveLocks(backoff, locks, startTs);
    const older = live.find(({ lock }) => lock.lockVersion < startTs && !lock.useAsyncCommit);
    if (older !== undefined) throw lockConflict(older.lock);
    if (live[0] !== undefined) await waitToPrewrite(this.#cluster, backoff, live[0], startTs);
  }

  /** Tries every batch: a commit that has been decided is true wherever it gets. */
  async #commitKeys(backoff: Backoff, keys: readonly Key[], commitTs: Timestamp): Promise<void> {
    const failures: Error[] = [];
    const { startTs: startVersion, primary: primaryKey } = this.#plan;
    await forEachBatch(this.#cluster, backoff, keys, itself, sizeOfKey, async (own, batch) => {
      const { located, items } = batch;
      const fields = { startVersion, commitVersion: commitTs, primaryKey, keys: items };
      try {
        const sent = await this.#cluster.sendTo(own, located, REPEATABLE, (context) => ({
          method: "KvCommit",
          request: CommitRequest.make({ context, ...fields }),
        }));
        return sent.type === "moved" ? items : [];
      } catch (error) {
        failures.push(error as Error);
        return [];
      }
    });
    if (failures[0] !== undefined) throw failures[0];
  }
}
