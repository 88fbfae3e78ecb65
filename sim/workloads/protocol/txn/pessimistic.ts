/**
 * Pessimistic transactions: TiDB's statement retries, fair locking, shared locks and lazy
 * uniqueness checks, and the Rust client's second lock on a key that it already holds.
 */
import type { Key } from "../../../../engine/base/bytes.ts";
import {
  Assertion,
  Mutation,
  Op,
  PessimisticLockWakeUpMode,
  PrewriteRequest_PessimisticAction,
} from "../../../../engine/protocol/gen/kvrpcpb.ts";
import { greatest } from "../../../checkers/protocol/txn/records.ts";
import { below } from "../../../base/random.ts";
import type { Fields } from "../store-round.ts";
import { commitWrites, drawMutation, LOCK_TTLS, withPrimary } from "./committer.ts";
import type { PlannedWrite } from "./committer.ts";
import { replayWrite } from "./interference.ts";
import { resolveErrors, unlockKeys } from "./resolver.ts";
import type { Txn, TxnRound } from "./txn-round.ts";

const { DO_PESSIMISTIC_CHECK, DO_CONSTRAINT_CHECK, SKIP_PESSIMISTIC_CHECK } =
  PrewriteRequest_PessimisticAction;

interface HeldLock {
  readonly forUpdateTs: bigint;
  readonly isShared: boolean;
}

interface Statement {
  readonly keys: readonly Key[];
  readonly primaryLock: Key;
  readonly isFair: boolean;
  readonly isShared: boolean;
}

export const wakeUpModeOf = (isFair: boolean): PessimisticLockWakeUpMode =>
  isFair
    ? PessimisticLockWakeUpMode.WakeUpModeForceLock
    : PessimisticLockWakeUpMode.WakeUpModeNormal;

export async function runPessimistic(
  round: TxnRound,
  txn: Txn,
  sharesOften: boolean,
): Promise<void> {
  const { primary } = txn;
  const isFair = round.oneIn(2);
  const held = new Map<Key, HeldLock>();
  const secondaries = round.keys.filter((key) => key !== primary);
  const exclusive = { primaryLock: primary, isFair, isShared: false };
  txn.forUpdateTs = txn.startTs;
  if (txn.changesPrimary) {
    // The first statement fails, and the rollback of its locks is lost.
    const keys = withPrimary(round, txn);
    await runStatement(
      round,
      txn,
      { ...exclusive, keys, primaryLock: round.oneOf(secondaries) },
      new Map(),
    );
    txn.forUpdateTs = await round.timestamp();
  }
  await runStatement(round, txn, { ...exclusive, keys: [primary] }, held);
  for (let i = below(round.random, 4); i > 0 && held.has(primary); i--) {
    const isShared = !txn.useAsyncCommit && !txn.tryOnePc && round.oneIn(4) !== sharesOften;
    const keys = isShared ? round.someOf(secondaries.slice(-2)) : round.someOf(round.keys, 2);
    await runStatement(round, txn, { ...exclusive, keys, isShared }, held);
  }
  if (!held.has(primary) || round.oneIn(10))
    return unlockKeys(round, txn, round.keys, txn.forUpdateTs);
  const writes = round.keys.flatMap((key): PlannedWrite[] => {
    const lock = held.get(key);
    const isShared = lock?.isShared === true && !round.oneIn(10);
    const mutation = isShared
      ? Mutation.make({ key, op: Op.SharedLock })
      : drawMutation(round, txn, key);
    if (lock !== undefined) {
      return [
        {
          mutation,
          action: DO_PESSIMISTIC_CHECK,
          expectedForUpdateTs: isFair ? lock.forUpdateTs : undefined,
        },
      ];
    }
    const action = round.oneIn(3) ? DO_CONSTRAINT_CHECK : SKIP_PESSIMISTIC_CHECK;
    return round.oneIn(3) ? [{ mutation, action }] : [];
  });
  if (round.oneIn(6)) {
    // As if the leader had lost a lock, which a late request may then take again.
    await unlockKeys(round, txn, [round.oneOf([...held.keys()])], txn.forUpdateTs);
    await round.sleep(below(round.random, 8));
    if (round.oneIn(2)) await replayWrite(round, txn);
  }
  return commitWrites(round, txn, writes);
}

async function runStatement(
  round: TxnRound,
  txn: Txn,
  statement: Statement,
  held: Map<Key, HeldLock>,
): Promise<void> {
  const { isShared } = statement;
  for (let attempt = 0; attempt < 3; attempt++) {
    if (attempt > 0 || round.oneIn(2)) txn.forUpdateTs = await round.timestamp();
    const fields = lockFields(round, txn, statement, held.size === 0);
    const op = isShared ? Op.SharedPessimisticLock : Op.PessimisticLock;
    const assertion = round.oneIn(6) ? Assertion.NotExist : Assertion.None;
    const responses = await round.sendByRegion(statement.keys, "KvPessimisticLock", (keys) => ({
      ...fields,
      mutations: keys.map((key) => Mutation.make({ op, key, assertion })),
    }));
    const errors = responses.flatMap((response) => response.errors);
    if (errors.some(({ abort, deadlock }) => abort !== "" || deadlock !== undefined)) return;
    await resolveErrors(round, errors);
    if (errors.length > 0) continue;
    const { results, notFounds } = responses[0]!;
    if (fields.lockOnlyIfExists === true && (notFounds[0] ?? !results[0]?.existence)) continue;
    const forUpdateTs = greatest(txn.forUpdateTs, results[0]?.lockedWithConflictTs ?? 0n);
    for (const key of statement.keys)
      held.set(key, { forUpdateTs, isShared: isShared && held.get(key)?.isShared !== false });
    // Fair locking keeps the lock and runs the statement again at a new timestamp.
    if (forUpdateTs > txn.forUpdateTs) txn.forUpdateTs = await round.timestamp();
    return;
  }
}

function lockFields(
  round: TxnRound,
  txn: Txn,
  statement: Statement,
  isFirstLock: boolean,
): Fields<"KvPessimisticLock"> {
  const isSingle = statement.keys.length === 1;
  const returnValues = round.oneIn(2);
  return {
    startVersion: txn.startTs,
    forUpdateTs: txn.forUpdateTs,
    primaryLock: statement.primaryLock,
    isFirstLock,
    returnValues,
    lockTtl: round.oneOf(LOCK_TTLS),
    minCommitTs: round.oneIn(4) ? 0n : txn.forUpdateTs + 1n,
    waitTimeout: round.oneOf([-1n, -1n, 1n, 20n]),
    checkExistence: round.oneIn(3),
    lockOnlyIfExists: isSingle && returnValues && round.oneIn(4),
    wakeUpMode: wakeUpModeOf(statement.isFair && isSingle && !statement.isShared),
  };
}
