/** The commit protocols of client-go: two phases, async commit, one phase and pipelined flushes. */
import { EMPTY_BYTES, type Key } from "../../../../engine/base/bytes.ts";
import {
  Assertion,
  AssertionLevel,
  CommitRole,
  type KeyError,
  type Mutation,
  Op,
  type PrewriteRequest_PessimisticAction,
  type PrewriteResponse,
} from "../../../../engine/protocol/gen/kvrpcpb.ts";
import { greatest } from "../../../checkers/protocol/txn/records.ts";
import { below, shuffled } from "../../../base/random.ts";
import { joinAll } from "../round.ts";
import type { Fields } from "../store-round.ts";
import { findStatus, forceStatus, resolveErrors, resolveKeys, statusFields } from "./resolver.ts";
import type { Txn, TxnRound } from "./txn-round.ts";

export interface PlannedWrite {
  readonly mutation: Mutation;
  readonly action?: PrewriteRequest_PessimisticAction;
  readonly expectedForUpdateTs?: bigint | undefined;
}

export const LOCK_TTLS: readonly number[] = [0, 1, 5, 50, 3000, 3000];
const ATTEMPTS = 3;
const LEVELS = [AssertionLevel.Off, AssertionLevel.Fast, AssertionLevel.Strict];

export function drawMutation(round: TxnRound, txn: Txn, key: Key): Mutation {
  const mayOnlyCheck = key !== txn.primary && txn.forUpdateTs === 0n;
  const op = round.oneIn(6)
    ? round.oneOf([Op.Insert, mayOnlyCheck ? Op.CheckNotExists : Op.Insert])
    : round.oneOf([Op.Put, Op.Put, Op.Del, Op.Lock]);
  const assertion = round.oneIn(5)
    ? round.oneOf([Assertion.Exist, Assertion.NotExist])
    : Assertion.None;
  return {
    op,
    key,
    value: op === Op.Put || op === Op.Insert ? round.value() : EMPTY_BYTES,
    assertion,
    expiresAtMs: 0,
  };
}

export const withPrimary = (round: TxnRound, { primary }: Txn): Key[] =>
  round.keys.filter((key) => key === primary || round.oneIn(3));

export function runOptimistic(round: TxnRound, txn: Txn): Promise<void> {
  const writes = withPrimary(round, txn).map((key) => ({
    mutation: drawMutation(round, txn, key),
  }));
  return commitWrites(round, txn, writes);
}

/** The client may crash between any two steps, and leave its locks to others. */
const crashes = (round: TxnRound): boolean => round.oneIn(10);

export async function commitWrites(
  round: TxnRound,
  txn: Txn,
  writes: readonly PlannedWrite[],
): Promise<void> {
  for (const { mutation } of writes)
    if (mutation.op !== Op.CheckNotExists) txn.written.add(mutation.key);
  const responses = await prewriteAll(round, txn, writes);
  if (round.oneIn(3)) await round.inspect([txn.primary]);
  if (crashes(round)) return;
  if (responses === undefined) return abortTxn(round, txn);
  const { onePcCommitTs } = responses[0]!;
  if (onePcCommitTs > 0n) return void txn.statuses.add(onePcCommitTs);
  const bounds = responses.map(({ minCommitTs }) => minCommitTs);
  const isAsync = !bounds.includes(0n);
  if (txn.useAsyncCommit && !isAsync && round.oneIn(2)) {
    // A resolver has found a lock that fell back to two phases.
    const status = statusFields(round, txn, round.oneOf(LOCK_TTLS));
    await findStatus(round, txn, { ...status, forceSyncCommit: true });
  }
  const commitVersion = isAsync ? greatest(...bounds) : await commitPrimary(round, txn);
  if (commitVersion === undefined) return abortTxn(round, txn);
  txn.statuses.add(commitVersion);
  if (crashes(round)) return;
  const rest = [...txn.written].filter((key) => isAsync || key !== txn.primary);
  const fields = {
    startVersion: txn.startTs,
    commitVersion,
    primaryKey: txn.primary,
    useAsyncCommit: isAsync,
  };
  await round.sendByRegion(rest, "KvCommit", (keys) => ({
    ...fields,
    keys,
    commitRole: CommitRole.Secondary,
  }));
}

async function prewriteAll(
  round: TxnRound,
  txn: Txn,
  writes: readonly PlannedWrite[],
): Promise<PrewriteResponse[] | undefined> {
  const { startTs, forUpdateTs, useAsyncCommit, primary } = txn;
  const common: Fields<"KvPrewrite"> = {
    startVersion: startTs,
    forUpdateTs,
    useAsyncCommit,
    primaryLock: primary,
    lockTtl: round.oneOf(LOCK_TTLS),
    txnSize: BigInt(writes.length),
    // The Rust client sends none, and client-go the last one for linearizability.
    minCommitTs: round.oneOf([0n, greatest(startTs, forUpdateTs) + 1n, round.latest + 1n]),
    maxCommitTs: round.oneIn(3) ? round.latest + round.oneOf([0n, 1n, 2n]) : 0n,
    assertionLevel: round.oneOf(LEVELS),
    skipConstraintCheck: round.oneIn(8),
    secondaries: [...txn.written].filter((key) => useAsyncCommit && key !== primary),
  };
  const fieldsOf = (keys: readonly Key[]): Fields<"KvPrewrite"> => {
    const batch = writes.filter(({ mutation }) => keys.includes(mutation.key));
    return {
      ...common,
      tryOnePc: txn.tryOnePc && batch.length === writes.length,
      mutations: batch.map(({ mutation }) => mutation),
      pessimisticActions: batch.flatMap(({ action }) => action ?? []),
      forUpdateTsConstraints: batch.flatMap(({ expectedForUpdateTs }, index) =>
        expectedForUpdateTs === undefined ? [] : [{ index, expectedForUpdateTs }],
      ),
    };
  };
  const all = writes.map(({ mutation }) => mutation.key);
  return retryOnLocks(round, async () => {
    const batches = round.oneIn(3) ? all.map((key) => [key]) : [all];
    const sending = batches.map(async (keys) => {
      if (round.oneIn(3)) await round.sleep(below(round.random, 6));
      return round.sendByRegion(keys, "KvPrewrite", fieldsOf);
    });
    return (await joinAll(sending)).flat();
  });
}

/** Undefined after any other error, or if the locks stay. */
async function retryOnLocks<Response extends { readonly errors: readonly KeyError[] }>(
  round: TxnRound,
  attempt: () => Promise<Response[]>,
): Promise<Response[] | undefined> {
  for (let i = 0; i < ATTEMPTS; i++) {
    const responses = await attempt();
    const errors = responses.flatMap((response) => response.errors);
    if (errors.length === 0) return responses;
    if (errors.some(({ locked }) => locked === undefined)) break;
    await resolveErrors(round, errors);
  }
  return undefined;
}

/** Takes a new timestamp each time a reader has pushed the lock above the last one. */
export async function commitPrimary(round: TxnRound, txn: Txn): Promise<bigint | undefined> {
  for (let i = 0; i < ATTEMPTS; i++) {
    const fields = {
      startVersion: txn.startTs,
      commitVersion: await round.timestamp(),
      keys: [txn.primary],
    };
    if (round.oneIn(4)) await round.sleep(3);
    const response = await round.send(txn.primary, "KvCommit", {
      ...fields,
      commitRole: CommitRole.Primary,
    });
    if (response.error === undefined) return response.commitVersion;
    if (response.error.commitTsExpired === undefined) break;
  }
  return undefined;
}

async function abortTxn(round: TxnRound, txn: Txn): Promise<void> {
  // A duplicate of a failed prewrite can still complete these commits.
  if ((txn.useAsyncCommit || txn.tryOnePc) && (await forceStatus(round, txn)) > 0n) return;
  txn.statuses.add(0n);
  await round.sendByRegion([...txn.written], "KvBatchRollback", (keys) => ({
    startVersion: txn.startTs,
    keys,
  }));
}

/** TiDB's pipelined DML: it flushes in generations, commits the primary and resolves the rest. */
export async function runPipelined(round: TxnRound, txn: Txn): Promise<void> {
  const { startTs, primary } = txn;
  for (let generation = 1; generation === 1 || (generation < 5 && !round.oneIn(3)); generation++) {
    const flushed = generation === 1 ? withPrimary(round, txn) : round.someOf(round.keys, 2);
    const all = flushed.map((key) => drawMutation(round, txn, key));
    for (const { op, key } of all) if (op !== Op.CheckNotExists) txn.written.add(key);
    const fields = {
      startTs,
      generation,
      primaryKey: primary,
      minCommitTs: round.oneOf([0n, round.latest + 1n]),
      lockTtl: round.oneOf(LOCK_TTLS),
      assertionLevel: round.oneOf(LEVELS),
    };
    const responses = await retryOnLocks(round, () =>
      round.sendByRegion(flushed, "KvFlush", (keys) => ({
        ...fields,
        mutations: all.filter(({ key }) => keys.includes(key)),
      })),
    );
    if (responses === undefined) return abortTxn(round, txn);
    const wanted = shuffled(round.random, [primary, ...round.keys]);
    await round.sendByRegion(wanted, "KvBufferBatchGet", (keys) => ({ keys, version: startTs }));
    if (round.oneIn(2)) await sendHeartbeat(round, txn);
  }
  const commitTs = await commitPrimary(round, txn);
  if (commitTs === undefined) return abortTxn(round, txn);
  txn.statuses.add(commitTs);
  if (!crashes(round)) await resolveKeys(round, txn, commitTs, [...txn.written]);
}

export async function sendHeartbeat(round: TxnRound, { primary, startTs }: Txn): Promise<void> {
  await round.send(primary, "KvTxnHeartBeat", {
    primaryLock: primary,
    startVersion: startTs,
    adviseLockTtl: round.oneOf(LOCK_TTLS),
    minCommitTs: round.nearTimestamp(),
  });
  if (round.oneIn(2)) await round.inspect([primary]);
}
