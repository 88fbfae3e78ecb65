/** The next request of a transaction's own client. */
import { hasFailed } from "../history.ts";
import { ask } from "../steps.ts";
import { LONG_TTL_MS } from "./requests.ts";
import { KEYS, keysToCommit, type Plan, type Steps, type Transaction } from "./transaction-plan.ts";

export function* actAsOwner(plan: Plan, txn: Transaction): Steps {
  const { dice } = plan;
  const { start: startVersion, keys, locked, sharedKey } = txn;
  const isPrewritten = keys.every((key) => txn.prewritten.has(key));
  const isDecided = isPrewritten && txn.protocol !== "two phases";
  const lacksLock = !locked.has(keys[0]!) || (sharedKey !== undefined && !locked.has(sharedKey));
  const wantsLock = txn.actions === undefined && (lacksLock || dice.chance(0.5));
  if (dice.chance(0.07)) yield* heartbeat(plan, txn);
  else if (txn.kind === "pipelined" && dice.chance(0.15))
    yield* ask("KvBufferBatchGet", { keys: dice.some(KEYS), version: startVersion });
  else if (txn.commitTs !== undefined || (plan.slips() && dice.chance(0.4))) {
    const commitVersion = (!plan.slips() && txn.commitTs) || plan.anyTimestamp();
    yield* ask("KvCommit", { startVersion, keys: dice.some(keysToCommit(txn)), commitVersion });
  } else if (txn.isAborted || plan.slips() || (!isDecided && dice.chance(0.05)))
    yield* rollBack(plan, txn);
  else if (txn.kind === "pessimistic" && (wantsLock || plan.slips()))
    yield* locked.size > 1 && dice.chance(0.15) ? release(plan, txn) : acquire(plan, txn);
  else if (isPrewritten && !(txn.kind === "pipelined" && dice.chance(0.4)))
    yield* commitPrimary(plan, txn);
  else yield* txn.kind === "pipelined" ? flush(plan, txn) : prewrite(plan, txn);
}

function* heartbeat(plan: Plan, txn: Transaction): Steps {
  const adviseLockTtl =
    txn.ttlMs >= LONG_TTL_MS ? 2 * LONG_TTL_MS : plan.dice.pick([1000, 10_000, LONG_TTL_MS]);
  txn.ttlMs = Math.max(txn.ttlMs, adviseLockTtl);
  yield* ask("KvTxnHeartBeat", {
    primaryLock: txn.keys[0],
    startVersion: txn.start,
    adviseLockTtl,
    minCommitTs: txn.kind === "pipelined" ? plan.tick() : undefined,
  });
}

function* rollBack({ dice }: Plan, txn: Transaction): Steps {
  const { start: startVersion } = txn;
  const keys = dice.some(txn.keys);
  txn.isAborted = true;
  if (txn.kind !== "pessimistic" || dice.chance(0.5))
    yield* ask("KvBatchRollback", { startVersion, keys });
  else {
    const forUpdateTs = dice.pick([txn.forUpdate ?? startVersion, "max"]);
    yield* ask("KVPessimisticRollback", { startVersion, forUpdateTs, keys: dice.maybe(0.8, keys) });
  }
}

function* release({ dice }: Plan, txn: Transaction): Steps {
  const key = dice.pick([...txn.locked.keys()].slice(1));
  txn.locked.delete(key);
  yield* ask("KVPessimisticRollback", {
    startVersion: txn.start,
    forUpdateTs: txn.forUpdate,
    keys: [key],
  });
}

function* acquire(plan: Plan, txn: Transaction): Steps {
  const { dice } = plan;
  const { locked, sharedKey } = txn;
  const primaryLock = txn.keys[0]!;
  const isShared = sharedKey !== undefined && locked.has(primaryLock) && dice.chance(0.6);
  const chosen = dice.some(txn.keys.filter((key) => key !== sharedKey));
  const keys = isShared
    ? [sharedKey]
    : locked.has(primaryLock)
      ? chosen
      : [...new Set([primaryLock, ...chosen])];
  const exclusive = <T>(value: T): T | undefined => (isShared ? undefined : value);
  const returnValues = exclusive(dice.flag(0.5));
  const lockOnlyIfExists =
    returnValues && keys.length === 1 && locked.size > 0 ? dice.flag(0.4) : undefined;
  const forUpdate = dice.chance(0.7) ? plan.tick() : (txn.forUpdate ?? txn.start);
  const reply = yield* ask("KvPessimisticLock", {
    mutations: keys.map((key) => ({
      op: isShared ? "SharedPessimisticLock" : "PessimisticLock",
      key,
      assertion: exclusive(dice.maybe(0.1, "NotExist")),
    })),
    primaryLock,
    startVersion: txn.start,
    lockTtl: txn.ttlMs,
    forUpdateTs: plan.slips() ? plan.anyTimestamp() : forUpdate,
    minCommitTs: `${forUpdate}+1`,
    waitTimeout: -1,
    returnValues,
    checkExistence: exclusive(dice.flag(0.3)),
    lockOnlyIfExists,
    wakeUpMode: keys.length === 1 ? exclusive(dice.maybe(0.4, "WakeUpModeForceLock")) : undefined,
  });
  const result = reply.results?.[0];
  const isMissing = result === undefined ? reply.notFounds?.[0] : !result.existence;
  // A calculated timestamp has no name that a request could use.
  const conflictTs = result?.lockedWithConflictTs as string | undefined;
  const lockedAt = conflictTs === undefined || conflictTs.endsWith("+") ? forUpdate : conflictTs;
  if (!hasFailed(reply) && !(lockOnlyIfExists && isMissing))
    for (const key of keys) locked.set(key, lockedAt);
  txn.forUpdate = conflictTs === undefined ? forUpdate : plan.tick();
}

function* commitPrimary(plan: Plan, txn: Transaction): Steps {
  const youngest = plan.transactions.at(-1)!;
  // A calculated commit timestamp may equal the start of another transaction. This imitates one.
  const overlaps = !plan.calculatesCommits && youngest !== txn && youngest.start === plan.latest;
  const commitVersion = txn.isAsync
    ? txn.start.replace("t", "c")
    : overlaps && plan.dice.chance(0.5)
      ? youngest.start
      : plan.tick();
  const keys = [...new Set([txn.keys[0]!, ...plan.dice.some(keysToCommit(txn))])];
  const reply = yield* ask("KvCommit", { startVersion: txn.start, keys, commitVersion });
  if (!hasFailed(reply)) txn.commitTs = commitVersion;
}

function* flush(plan: Plan, txn: Transaction): Steps {
  const keys = plan.dice.chance(0.5) ? txn.keys : plan.dice.some(txn.keys);
  for (const key of keys) if (txn.prewritten.has(key)) plan.drawMutation(txn, key);
  const reply = yield* ask("KvFlush", {
    mutations: keys.toSorted().map((key) => txn.mutations.get(key)!),
    primaryKey: txn.keys[0],
    startTs: txn.start,
    minCommitTs: `${txn.start}+1`,
    generation: ++txn.generation,
    lockTtl: txn.ttlMs,
    assertionLevel: txn.assertionLevel,
  });
  if (!hasFailed(reply)) for (const key of keys) txn.prewritten.add(key);
  else if (!reply.errors?.[0]?.locked) txn.isAborted = true;
}

function* prewrite(plan: Plan, txn: Transaction): Steps {
  const { dice } = plan;
  const { start, locked, protocol } = txn;
  const keys = (
    protocol === "one phase" || dice.chance(0.5) ? txn.keys : dice.some(txn.keys)
  ).toSorted();
  const unlocked = ["SKIP_PESSIMISTIC_CHECK", "DO_CONSTRAINT_CHECK"];
  const actions = (txn.actions ??= new Map(
    txn.keys.map((key) => [key, locked.has(key) ? "DO_PESSIMISTIC_CHECK" : dice.pick(unlocked)]),
  ));
  const constraints = keys.flatMap((key, index) =>
    locked.has(key) ? [{ index, expectedForUpdateTs: locked.get(key) }] : [],
  );
  const reply = yield* ask("KvPrewrite", {
    mutations: keys.map((key) => txn.mutations.get(key)!),
    primaryLock: txn.keys[0],
    startVersion: start,
    lockTtl: txn.ttlMs,
    txnSize: txn.keys.length,
    assertionLevel: txn.assertionLevel,
    minCommitTs: `${txn.forUpdate ?? start}+1`,
    ...(txn.kind === "pessimistic" && {
      forUpdateTs: txn.forUpdate ?? start,
      pessimisticActions: keys.map((key) => actions.get(key)!),
      forUpdateTsConstraints: dice.maybe(0.3, constraints),
    }),
    ...(protocol !== "two phases" && {
      minCommitTs: `${plan.tickOfOracle()}+1`,
      useAsyncCommit: true,
      tryOnePc: protocol === "one phase" || undefined,
      maxCommitTs: dice.maybe(0.15, `${start}+1`),
      secondaries: keys.includes(txn.keys[0]!) ? keysToCommit(txn).slice(1) : undefined,
    }),
  });
  if (hasFailed(reply)) {
    if (!reply.errors?.[0]?.locked) txn.isAborted = true;
    return;
  }
  for (const key of keys) txn.prewritten.add(key);
  txn.isAsync = (txn.isAsync ?? true) && reply.minCommitTs !== undefined;
  if (reply.onePcCommitTs !== undefined)
    plan.transactions.splice(plan.transactions.indexOf(txn), 1);
}
