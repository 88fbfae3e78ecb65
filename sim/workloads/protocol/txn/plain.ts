/** The steps of a transaction without options, with which rounds set up their keys. */
import type { Key } from "../../../../engine/base/bytes.ts";
import { Mutation, Op } from "../../../../engine/protocol/gen/kvrpcpb.ts";
import { commitPrimary } from "./committer.ts";
import { forceStatus, resolveKeys } from "./resolver.ts";
import type { Txn, TxnRound } from "./txn-round.ts";

/** Leaves the transaction prewritten. */
export async function prewritePlain(
  round: TxnRound,
  keys: readonly Key[],
  opOf: () => Op,
): Promise<Txn> {
  const txn = await round.begin(keys[0]!, { written: new Set(keys) });
  const all = new Map(
    keys.map((key) => [key, Mutation.make({ key, op: opOf(), value: round.value() })]),
  );
  const responses = await round.sendByRegion(keys, "KvPrewrite", (batch) => ({
    mutations: batch.map((key) => all.get(key)!),
    startVersion: txn.startTs,
    minCommitTs: txn.startTs + 1n,
    primaryLock: txn.primary,
    lockTtl: 3000,
  }));
  if (responses.some(({ errors }) => errors.length > 0)) await forceStatus(round, txn);
  return txn;
}

export async function lockPlain(round: TxnRound, txn: Txn, keys: readonly Key[]): Promise<void> {
  txn.forUpdateTs = await round.timestamp();
  await round.sendByRegion(keys, "KvPessimisticLock", (batch) => ({
    mutations: batch.map((key) => Mutation.make({ key, op: Op.PessimisticLock })),
    startVersion: txn.startTs,
    forUpdateTs: txn.forUpdateTs,
    minCommitTs: txn.forUpdateTs + 1n,
    primaryLock: txn.primary,
    lockTtl: 3000,
    waitTimeout: -1n,
  }));
}

export async function endPlain(round: TxnRound, txn: Txn, commits: boolean): Promise<void> {
  const status =
    (commits ? await commitPrimary(round, txn) : undefined) ?? (await forceStatus(round, txn));
  txn.statuses.add(status);
  await resolveKeys(round, txn, status, [...txn.written]);
}

/** The reply to a heartbeat shows whether `key` is still locked. */
export const heartbeatPlain = (round: TxnRound, txn: Txn, key: Key): Promise<unknown> =>
  round.send(key, "KvTxnHeartBeat", { primaryLock: key, startVersion: txn.startTs });
