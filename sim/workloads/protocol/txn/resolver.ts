/** Lock resolution as client-go does it, and as older clients do with `KvCleanup`. */
import { type Key, keyAfter } from "../../../../engine/base/bytes.ts";
import { MAX_TIMESTAMP } from "../../../../engine/base/timestamp.ts";
import { ClientError } from "../../../../client/core/errors.ts";
import { Op, TxnInfo } from "../../../../engine/protocol/gen/kvrpcpb.ts";
import type { KeyError, KeyRange } from "../../../../engine/protocol/gen/kvrpcpb.ts";
import { greatest } from "../../../checkers/protocol/txn/records.ts";
import type { Fields } from "../store-round.ts";
import type { Txn, TxnRound } from "./txn-round.ts";

/** Resolves the locks that requests have met, if their transactions have ended or expired. */
export async function resolveErrors(
  round: TxnRound,
  errors: readonly (KeyError | undefined)[],
): Promise<void> {
  const lock = errors.find((error) => error?.locked !== undefined)?.locked;
  const txn = round.txns.find(({ startTs }) => startTs === lock?.lockVersion);
  if (lock === undefined || txn === undefined) return;
  const { lockType, primaryLock: primaryKey, key, lockTtl } = lock.sharedLockInfos[0] ?? lock;
  const fields = statusFields(round, txn, lockTtl);
  if (lockType !== Op.PessimisticLock) {
    const status = await findStatus(round, txn, fields);
    if (status !== undefined) await resolveKeys(round, txn, status, [key]);
    return;
  }
  const request = { ...fields, primaryKey, resolvingPessimisticLock: true };
  if ((await round.send(primaryKey, "KvCheckTxnStatus", request)).lockInfo !== undefined) return;
  await unlockKeys(round, txn, [key], round.oneIn(2) ? lock.lockForUpdateTs : MAX_TIMESTAMP);
}

/** `current_ts` is often the last timestamp at which a lock with this TTL lives, or the next. */
export function statusFields(round: TxnRound, txn: Txn, ttl: number): Fields<"KvCheckTxnStatus"> {
  const expiry = ((txn.startTs >> 18n) + BigInt(ttl) + 1n) << 18n;
  const currentTs = round.oneOf([expiry - 1n, expiry, round.latest, round.nearTimestamp(), 0n]);
  return {
    primaryKey: txn.primary,
    lockTs: txn.startTs,
    callerStartTs: round.oneIn(4) ? round.oneOf([0n, MAX_TIMESTAMP]) : round.nearTimestamp(),
    currentTs: currentTs < round.latest ? currentTs : round.latest,
    rollbackIfNotExist: round.oneIn(3),
    verifyIsPrimary: txn.changesPrimary || round.oneIn(2),
  };
}

/** The commit timestamp, 0 after a rollback, or undefined while the transaction lives. */
export async function findStatus(
  round: TxnRound,
  txn: Txn,
  fields: Fields<"KvCheckTxnStatus">,
): Promise<bigint | undefined> {
  const status = await askPrimary(round, txn, fields);
  if (status !== undefined) txn.statuses.add(status);
  return status;
}

async function askPrimary(
  round: TxnRound,
  txn: Txn,
  fields: Fields<"KvCheckTxnStatus">,
): Promise<bigint | undefined> {
  const { primary: key, startTs: startVersion } = txn;
  if (!txn.useAsyncCommit && !txn.changesPrimary && round.oneIn(5)) {
    const response = await round.send(key, "KvCleanup", {
      key,
      startVersion,
      currentTs: fields.currentTs ?? 0n,
    });
    return response.error === undefined ? response.commitVersion : undefined;
  }
  const { error, lockInfo, commitVersion } = await round.send(key, "KvCheckTxnStatus", fields);
  if (error !== undefined) return undefined;
  if (lockInfo === undefined) return commitVersion;
  if (!lockInfo.useAsyncCommit || fields.forceSyncCommit === true) return undefined;
  const responses = await round.sendByRegion(
    lockInfo.secondaries,
    "KvCheckSecondaryLocks",
    (keys) => ({ keys, startVersion }),
  );
  const ended = responses.find(({ locks }) => locks.length === 0);
  if (ended !== undefined) return ended.commitTs;
  const locks = [lockInfo, ...responses.flatMap((response) => response.locks)];
  if (locks.every((lock) => lock.useAsyncCommit))
    return greatest(...locks.map((lock) => lock.minCommitTs));
  return askPrimary(round, txn, { ...fields, forceSyncCommit: true });
}

/** Uses one of the three forms of `KvResolveLock`. */
export async function resolveKeys(
  round: TxnRound,
  txn: Txn,
  status: bigint,
  locked: readonly Key[],
): Promise<void> {
  const single = { startVersion: txn.startTs, commitVersion: status };
  await round.sendByRegion(locked, "KvResolveLock", (keys) =>
    round.oneOf([
      { ...single, keys },
      { ...single, keys },
      { ...single, ranges: rangesOf(round, txn) },
      { txnInfos: knownStatuses(round) },
    ]),
  );
}

/** For a request without keys: the range of the round's keys, or none for the whole region. */
const rangesOf = ({ keys }: TxnRound, { primary }: Txn): KeyRange[] =>
  primary === keys[0] ? [] : [{ startKey: keys[0]!, endKey: keyAfter(keys.at(-1)!) }];

const knownStatuses = ({ txns }: TxnRound): TxnInfo[] =>
  txns.flatMap(({ startTs, statuses }) =>
    [...statuses].map((status) => TxnInfo.make({ txn: startTs, status })),
  );

export async function unlockKeys(
  round: TxnRound,
  txn: Txn,
  locked: readonly Key[],
  forUpdateTs: bigint,
): Promise<void> {
  await round.sendByRegion(locked, "KVPessimisticRollback", (keys) => ({
    startVersion: txn.startTs,
    forUpdateTs,
    ...(round.oneIn(4) ? { ranges: rangesOf(round, txn) } : { keys }),
  }));
}

/** Ends a transaction as the GC worker does: any TTL has expired at the greatest timestamp. */
export async function forceStatus(round: TxnRound, txn: Txn): Promise<bigint> {
  const options = { currentTs: MAX_TIMESTAMP, rollbackIfNotExist: true, verifyIsPrimary: true };
  const status = await findStatus(round, txn, {
    primaryKey: txn.primary,
    lockTs: txn.startTs,
    ...options,
  });
  if (status === undefined)
    throw new ClientError("refused", `transaction ${txn.startTs} cannot be ended`);
  return status;
}

/** Ends all transactions and removes their locks. */
export async function settleAll(round: TxnRound): Promise<void> {
  for (const txn of round.txns) if (txn.statuses.size === 0) await forceStatus(round, txn);
  const txnInfos = knownStatuses(round);
  await round.until("all locks to be resolved", 10_000, async () => {
    const responses = await round.sendByRegion(round.keys, "KvResolveLock", () => ({ txnInfos }));
    const error = responses.find((response) => response.error !== undefined)?.error;
    // A reader has pushed an unused pessimistic lock above its transaction's commit.
    const txn = round.txns.find(({ startTs }) => startTs === error?.commitTsExpired?.startTs);
    if (txn !== undefined) await unlockKeys(round, txn, round.keys, MAX_TIMESTAMP);
    return error === undefined;
  });
}
