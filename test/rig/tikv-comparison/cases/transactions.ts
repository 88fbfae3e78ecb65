/**
 * Generated cases in which a few transactions of every kind meet on three keys. A careful case
 * keeps to the protocol, but repeats and delays requests. A wild one also breaks it.
 */
import { hasFailed, isCallOf, mayHaveCommitted, transactionOf } from "../history.ts";
import {
  ask,
  type Case,
  type Exchange,
  type JsonObject,
  type Setting,
  type Step,
  store,
  type StoreReply,
  type StoreStep,
} from "../steps.ts";
import type { Dice } from "./dice.ts";
import { actAsOwner } from "./transaction-owner.ts";
import { KEYS, Plan, type Steps, type Transaction } from "./transaction-plan.ts";

const STEPS = 40;

export function transactionCase(
  dice: Dice,
  isWild: boolean,
  more: Pick<Setting, "part"> & Partial<Setting>,
): Case {
  const plan = new Plan(dice, isWild);
  return {
    keyHead: "e",
    pastTimestamps: plan.pastTimestamps,
    isGenerated: true,
    ...more,
    script: whileComparable(script(plan)),
  };
}

/** Ends a case at a request after which TiKV is of no more use as a reference. */
function* whileComparable(steps: Steps): Steps {
  const earlier: Exchange[] = [];
  for (let next = steps.next(); !next.done; next = steps.next(earlier.at(-1)!.reply)) {
    const exchange = { step: next.value, reply: yield next.value };
    if (
      isPartialFlush(exchange) ||
      mayFallBackMidway(exchange) ||
      mayLockAfterCommit(earlier, exchange)
    )
      return;
    earlier.push(exchange);
  }
}

/**
 * TiKV keeps the other locks of a flush that meets one. The replies are equal, but not the data.
 */
function isPartialFlush({ step, reply }: Exchange): boolean {
  if (step.kind !== "store" || step.method !== "KvFlush") return false;
  const { errors = [] } = reply as StoreReply<"KvFlush">;
  return errors[0]?.locked !== undefined && errors.length < step.request.mutations!.length;
}

/** TiKV's locks before the key that causes a fallback stay those of an asynchronous commit. */
function mayFallBackMidway({ step, reply }: Exchange): boolean {
  if (step.kind !== "store" || step.method !== "KvPrewrite") return false;
  const { useAsyncCommit, maxCommitTs, mutations = [] } = step.request;
  const hasFallenBack = useAsyncCommit === true && !hasFailed(reply) && !("minCommitTs" in reply);
  return hasFallenBack && maxCommitTs === undefined && mutations.length > 1;
}

/** The rollback of a lock on a key that its transaction has committed ends TiKV's process. */
function mayLockAfterCommit(earlier: readonly Exchange[], { step, reply }: Exchange): boolean {
  const isUnchecked =
    step.kind === "store" &&
    step.method === "KvPrewrite" &&
    step.request.pessimisticActions?.includes("SKIP_PESSIMISTIC_CHECK") === true;
  return (
    (isUnchecked || isCallOf(step, "KvPessimisticLock")) &&
    !hasFailed(reply) &&
    mayHaveCommitted(earlier, transactionOf(step))
  );
}

function* script(plan: Plan): Steps {
  const { dice, transactions } = plan;
  const writes: StoreStep[] = [];
  for (let i = 0; i < STEPS; i++) {
    if (transactions.length === 0 || dice.chance(0.12)) plan.begin();
    const percent = dice.between(0, 99);
    if (percent < 55) yield* noting(writes, actAsOwner(plan, dice.pick(transactions.slice(-3))));
    else if (percent < 68) yield* noting(writes, actAsResolver(plan, dice.pick(transactions)));
    else if (percent < 76 && writes.length > 0) yield repeated(plan, dice.pick(writes));
    else yield read(plan);
  }
  for (const key of KEYS) yield store("MvccGetByKey", { key });
}

/** Each action sends one request. */
function* noting(sent: StoreStep[], action: Steps): Steps {
  const step = action.next().value as StoreStep;
  sent.push(step);
  action.next(yield step);
}

function repeated(plan: Plan, step: StoreStep): Step {
  // With its old minimum, each store would calculate the timestamp from its own `max_ts`.
  const isCalculated = step.method === "KvPrewrite" && step.request.useAsyncCommit;
  const request: JsonObject = {
    ...step.request,
    ...(isCalculated && { minCommitTs: `${plan.tickOfOracle()}+1` }),
    context: plan.dice.maybe(0.7, { isRetryRequest: true }),
  };
  return { ...step, request };
}

/** The request of a client that has met one of the transaction's locks. */
function* actAsResolver(plan: Plan, txn: Transaction): Steps {
  const { dice } = plan;
  const { start: startVersion, keys } = txn;
  if (txn.commitTs !== undefined || txn.isRolledBack || plan.slips()) {
    const commitVersion = plan.slips() ? dice.maybe(0.6, plan.anyTimestamp()) : txn.commitTs;
    const forms = [
      { startVersion, commitVersion },
      { startVersion, commitVersion, keys: dice.some(keys) },
      { txnInfos: [{ txn: startVersion, status: commitVersion }] },
    ];
    yield* ask("KvResolveLock", dice.pick(forms));
  } else if (txn.protocol !== "two phases" && keys.length > 1 && dice.chance(0.4)) {
    yield* ask("KvCheckSecondaryLocks", { startVersion, keys: dice.some(keys.slice(1)) });
  } else if (txn.protocol === "two phases" && !plan.sharesLocks && dice.chance(0.15)) {
    const reply = yield* ask("KvCleanup", {
      key: keys[0],
      startVersion,
      currentTs: dice.maybe(0.8, plan.tick()),
    });
    if (!hasFailed(reply)) txn.isRolledBack = txn.isAborted = true;
  } else {
    const { action } = yield* ask("KvCheckTxnStatus", {
      primaryKey: plan.slips() ? dice.pick(KEYS) : keys[0],
      lockTs: startVersion,
      callerStartTs: dice.pick([plan.tick(), plan.anyTimestamp(), undefined, "max"]),
      currentTs: dice.chance(0.15) ? "max" : plan.tick(),
      rollbackIfNotExist: dice.flag(0.4),
      forceSyncCommit: txn.isAsync === false || plan.slips() ? dice.flag(0.5) : undefined,
      resolvingPessimisticLock: txn.kind === "pessimistic" ? dice.flag(0.5) : undefined,
      verifyIsPrimary: !plan.slips(),
    });
    if (action === "TTLExpireRollback" || action === "LockNotExistRollback")
      txn.isRolledBack = true;
  }
}

function read(plan: Plan): Step {
  const { dice } = plan;
  const version = dice.pick([plan.tick(), plan.anyTimestamp(), plan.anyTimestamp(), "max"]);
  const starts = (test: (txn: Transaction) => boolean): string[] | undefined =>
    dice.maybe(
      0.3,
      plan.transactions.filter(test).map(({ start }) => start),
    );
  const context = {
    isolationLevel: dice.maybe(0.2, dice.pick(["RC", "RCCheckTS"])),
    resolvedLocks: starts(() => dice.chance(0.5)),
    committedLocks: starts(({ commitTs }) => commitTs !== undefined || plan.slips()),
  };
  const [low, high] = [dice.pick(["@", "@a", "@b"]), dice.pick(["@c", "@z", "@z"])];
  const reverse = dice.flag(0.4);
  const needCommitTs = dice.flag(0.2);
  return dice.pick([
    store("KvGet", { context, key: dice.pick(KEYS), version, needCommitTs }),
    store("KvBatchGet", { context, keys: dice.shuffled(dice.some(KEYS)), version, needCommitTs }),
    store("KvScan", {
      context,
      startKey: reverse ? high : low,
      endKey: reverse ? low : high,
      reverse,
      limit: dice.pick([1, 2, 10, 10]),
      keyOnly: dice.flag(0.2),
      sampleStep: dice.maybe(0.05, 2),
      version,
    }),
    store("KvScanLock", {
      startKey: low,
      endKey: high,
      maxVersion: version,
      limit: dice.pick([0, 1, 10]),
    }),
    store("MvccGetByKey", { key: dice.pick(KEYS) }),
  ]);
}
