/**
 * Requests that are legal at any moment of a transaction: duplicates, status checks and invalid
 * ones.
 */
import { MAX_TIMESTAMP } from "../../../../engine/base/timestamp.ts";
import {
  type CheckTxnStatusRequest,
  type CommitRequest,
  type FlushRequest,
  Mutation,
  Op,
  PessimisticLockWakeUpMode,
} from "../../../../engine/protocol/gen/kvrpcpb.ts";
import { pickWeighted } from "../../../base/random.ts";
import type { Fields, StoreMethod } from "../store-round.ts";
import { LOCK_TTLS, sendHeartbeat } from "./committer.ts";
import { readSnapshot, scanSomeLocks } from "./readers.ts";
import { findStatus, resolveKeys, statusFields, unlockKeys } from "./resolver.ts";
import type { Txn, TxnRound } from "./txn-round.ts";

const REPLAYED: ReadonlySet<string> = new Set([
  "KvPrewrite",
  "KvFlush",
  "KvPessimisticLock",
  "KVPessimisticRollback",
  "KvCommit",
  "KvBatchRollback",
  "KvResolveLock",
  "KvCheckTxnStatus",
  "KvCheckSecondaryLocks",
  "KvCleanup",
]);

export async function replayWrite(round: TxnRound, txn: Txn): Promise<void> {
  const earlier = round.attempts.filter(({ call }) => {
    const request = call.request as Partial<CommitRequest & FlushRequest & CheckTxnStatusRequest>;
    return (
      REPLAYED.has(call.method) &&
      (request.startVersion ?? request.startTs ?? request.lockTs) === txn.startTs
    );
  });
  if (earlier.length > 0) await round.replay(round.oneOf(earlier));
}

export async function interfere(round: TxnRound): Promise<void> {
  const txn = round.oneOf(round.oneIn(3) ? round.txns : round.txns.slice(-3));
  const key = round.oneOf(round.keys);
  const status = statusFields(round, txn, round.oneOf(LOCK_TTLS));
  const misdirected = {
    ...status,
    primaryKey: key,
    verifyIsPrimary: true,
    resolvingPessimisticLock: true,
  };
  await pickWeighted<() => Promise<unknown>>(round.random, [
    [60, () => readSnapshot(round)],
    [60, () => replayWrite(round, txn)],
    [20, () => findStatus(round, txn, status)],
    [8, () => round.send(key, "KvCheckTxnStatus", misdirected)],
    [8, () => round.inspect([key])],
    [8, () => scanSomeLocks(round)],
    [6, () => sendHeartbeat(round, txn)],
    [6, () => unlockKeys(round, txn, [key], round.nearTimestamp())],
    [4, () => round.send(key, "KvCheckSecondaryLocks", { keys: [key], startVersion: txn.startTs })],
    [3, () => round.send(key, "KvBufferBatchGet", { keys: [key], version: txn.startTs })],
    [12, () => repeatEnding(round, txn)],
    [14, () => sendInvalid(round, txn)],
    [2, () => round.send(key, "MvccGetByStartTs", { startTs: txn.startTs })],
    [1, () => round.split(key)],
  ])();
}

/** Asks again to end a transaction that has ended, also in the opposite way. */
async function repeatEnding(round: TxnRound, txn: Txn): Promise<void> {
  const [status] = txn.statuses;
  if (status === undefined) return;
  if (round.oneIn(2)) return resolveKeys(round, txn, status, round.someOf(round.keys));
  await replayWrite(round, txn);
  const fields = { startVersion: txn.startTs, keys: [txn.primary] };
  if (status > 0n) await round.send(txn.primary, "KvCommit", { ...fields, commitVersion: status });
  await round.send(txn.primary, "KvBatchRollback", fields);
}

/** A request with exactly one defect. */
async function sendInvalid(round: TxnRound, { startTs, primary: key }: Txn): Promise<void> {
  const located = await round.locate(key);
  const reserved = round.oneOf([0n, MAX_TIMESTAMP]);
  const other = round.keys.find((one) => one !== key)!;
  const ops = (...all: Op[]): Mutation[] => all.map((op) => Mutation.make({ op, key }));
  const valid = { startVersion: startTs, startTs, primaryLock: key, key, keys: [key] };
  const defects = <M extends StoreMethod>(
    method: M,
    base: Fields<M>,
    all: Fields<M>[],
  ): (() => Promise<unknown>)[] =>
    all.map((defect) => () => round.sendTo(located, method, { ...valid, ...base, ...defect }));
  const badStart = { startVersion: reserved };
  const badBound = { minCommitTs: MAX_TIMESTAMP };
  const badCommit = { commitVersion: round.oneOf([startTs, startTs - 1n, MAX_TIMESTAMP]) };
  const wakeUpMode = PessimisticLockWakeUpMode.WakeUpModeForceLock;
  await round.oneOf([
    ...defects("KvPrewrite", { mutations: ops(Op.Put) }, [
      badStart,
      badBound,
      { forUpdateTs: MAX_TIMESTAMP },
      { txnFileChunks: [1n] },
      { mutations: ops(Op.Rollback) },
      { mutations: ops(Op.Put, Op.Del) },
      { mutations: ops(Op.SharedLock) },
      { mutations: ops(Op.SharedLock), primaryLock: other, useAsyncCommit: true },
      { mutations: ops(Op.CheckNotExists), forUpdateTs: startTs },
      {
        forUpdateTs: startTs,
        forUpdateTsConstraints: [{ index: 1, expectedForUpdateTs: startTs }],
      },
    ]),
    ...defects("KvPessimisticLock", { mutations: ops(Op.PessimisticLock), forUpdateTs: startTs }, [
      badStart,
      badBound,
      { forUpdateTs: reserved },
      { lockOnlyIfExists: true },
      { mutations: ops(Op.Put) },
      { mutations: ops(Op.SharedPessimisticLock) },
      { mutations: ops(Op.SharedPessimisticLock), primaryLock: other, wakeUpMode },
      { mutations: ops(Op.PessimisticLock, Op.PessimisticLock), wakeUpMode },
    ]),
    ...defects("KvFlush", { mutations: ops(Op.Put), generation: 1 }, [
      badBound,
      { startTs: reserved },
      { generation: 0 },
      { mutations: ops(round.oneOf([Op.SharedLock, Op.Rollback])) },
    ]),
    ...defects("KvCommit", { commitVersion: startTs }, [badStart, badCommit]),
    ...defects("KvResolveLock", {}, [badStart, badCommit]),
    ...defects("KvBatchRollback", {}, [badStart]),
    ...defects("KvCleanup", {}, [badStart]),
    ...defects("KVPessimisticRollback", {}, [badStart]),
    ...defects("KvCheckSecondaryLocks", {}, [badStart]),
    ...defects("KvCheckTxnStatus", { primaryKey: key }, [{ lockTs: reserved }]),
    ...defects("KvTxnHeartBeat", {}, [badBound]),
  ])();
}
