/** Ends a round, and then may delete, flash back, overwrite or collect what it has written. */
import { inRange, type Key, keyAfter } from "../../../../engine/base/bytes.ts";
import { EVERYWHERE, within } from "../../../../engine/base/range.ts";
import { Timestamp } from "../../../../engine/base/timestamp.ts";
import { ClientError } from "../../../../client/core/errors.ts";
import { Mutation, Op } from "../../../../engine/protocol/gen/kvrpcpb.ts";
import { withoutGarbage } from "../../../checkers/protocol/txn/maintenance.ts";
import type { StoreMachine } from "../../../kernel/world.ts";
import { pickWeighted, shuffled } from "../../../base/random.ts";
import { untilItSucceeds } from "../../leftovers.ts";
import { storeCall } from "../store-round.ts";
import { moveLeader, peersOf, useZones } from "./leaders.ts";
import { endPlain, heartbeatPlain, lockPlain, prewritePlain } from "./plain.ts";
import { readSnapshot } from "./readers.ts";
import { settleAll } from "./resolver.ts";
import type { TxnRound } from "./txn-round.ts";

type Task = (round: TxnRound) => Promise<void>;

/** Ends all transactions. True if the history is legal and no request may still take effect. */
export async function checkSettled(round: TxnRound, inspected: readonly Key[]): Promise<boolean> {
  await round.inspect(inspected);
  await settleAll(round);
  await round.inspect(inspected);
  return (await round.check(true)) && round.attempts.every(({ end }) => end !== Infinity);
}

/** Most tasks need this: they cannot be given up halfway, or must know when they are complete. */
export const isUndisturbed = ({ connection, world }: TxnRound): boolean =>
  connection.isCalm && world.knobs.regionEntries > 1000;

export async function finishRound(round: TxnRound, inspected: readonly Key[]): Promise<void> {
  if (await checkSettled(round, inspected)) await maintain(round, inspected);
}

export async function maintain(round: TxnRound, inspected: readonly Key[]): Promise<void> {
  const calm = isUndisturbed(round) ? 1 : 0;
  const task = pickWeighted<Task | undefined>(round.random, [
    [round.keys.length > 5 ? 0 : 5, undefined],
    [2, deleteSomeRange],
    [3, deleteDuringCommit],
    [calm, destroySomeRange],
    [3 * calm, flashBack],
    [2 * calm, ingestVersions],
    [round.connection.hasLeftovers ? 0 : 2 * calm, collectGarbage],
  ]);
  if (task !== undefined) await runMaintenance(round, task, inspected);
}

export async function runMaintenance(
  round: TxnRound,
  task: Task,
  inspected: readonly Key[],
): Promise<void> {
  round.restart(round.rows!);
  await task(round);
  await round.inspect(inspected);
  await settleAll(round);
  for (let i = 0; i < 3; i++) await readSnapshot(round, round.latest);
  await round.check(false);
}

/** A prewritten and a pessimistic lock, of transactions that will not commit. */
async function leaveLocks(round: TxnRound): Promise<void> {
  const key = round.oneOf(round.keys);
  if (round.oneIn(2))
    await prewritePlain(round, round.someOf(round.keys), () => round.oneOf([Op.Put, Op.Lock]));
  const txn = await round.begin(key);
  await lockPlain(round, txn, [key]);
  // The heartbeat waits for the latch, and so for a pipelined lock to be applied.
  await heartbeatPlain(round, txn, key);
}

async function deleteSomeRange(round: TxnRound): Promise<void> {
  await leaveLocks(round);
  const { startKey, endKey } = round.range();
  const notifyOnly = round.oneIn(4);
  const keys = [startKey, ...round.keys.filter((key) => inRange(key, startKey, endKey))];
  await round.sendByRegion(keys, "KvDeleteRange", (_, region) => {
    const { start, end } = within({ start: startKey, end: endKey }, region);
    return { startKey: start, endKey: end, notifyOnly };
  });
}

/** The commit arrives while the deletion is in the log, and must not be applied behind it. */
async function deleteDuringCommit(round: TxnRound): Promise<void> {
  const key = round.oneOf(round.keys);
  const { startTs: startVersion } = await prewritePlain(round, [key], () => Op.Put);
  const commitVersion = await round.timestamp();
  await Promise.all([
    round.send(key, "KvDeleteRange", { startKey: key, endKey: keyAfter(key) }),
    round.send(key, "KvCommit", { keys: [key], startVersion, commitVersion }),
  ]);
}

function requireCalm({ connection }: TxnRound): void {
  if (!connection.isCalm) throw new ClientError("undetermined", "faults have begun");
}

async function destroySomeRange(round: TxnRound): Promise<void> {
  await leaveLocks(round);
  await destroyRange(round, round.range(), round.world.stores);
}

/** `UnsafeDestroyRange` on all stores leaves nothing, even if none leads when it is called. */
export async function destroyedRangeRound(round: TxnRound): Promise<void> {
  await useZones(round);
  const key = round.oneOf(round.keys);
  round.keys = [key, keyAfter(key), keyAfter(keyAfter(key))];
  await endPlain(round, await prewritePlain(round, round.keys, () => Op.Put), true);
  await round.inspect();
  if (!(await round.check(true)) || !round.connection.isCalm) return;
  round.restart(round.rows!);
  const { stores, knobs } = round.world;
  // A single replica could move to a store that has already been called.
  const movesLeader = knobs.replicas > 1;
  const range = { startKey: key, endKey: round.keys.at(-1)! };
  await destroyRange(round, range, shuffled(round.random, stores), async (store) => {
    if (movesLeader && peersOf(round, key)[0].machine === store) await moveLeader(round, key);
  });
  await round.inspect();
  await round.check(false);
}

async function destroyRange(
  round: TxnRound,
  range: { startKey: Key; endKey: Key },
  stores: readonly StoreMachine[],
  beforeCall?: (store: StoreMachine) => Promise<void>,
): Promise<void> {
  const start = round.connection.position();
  for (const store of stores) {
    if (beforeCall !== undefined) await beforeCall(store);
    // The call fails while the store's view of a leader or a range is out of date.
    await round.until(`UnsafeDestroyRange on ${store.name}`, 20_000, async () => {
      const { error } = await round.callStore(store, "UnsafeDestroyRange", range);
      requireCalm(round);
      return error === "";
    });
  }
  requireCalm(round);
  // For the model, these calls together are one.
  const call = storeCall("UnsafeDestroyRange", range);
  const end = round.connection.position();
  round.attempts.push({
    ...round.attempts.at(-1)!,
    call,
    start,
    end,
    response: {},
    bounds: EVERYWHERE,
  });
}

export async function flashBack(round: TxnRound): Promise<void> {
  const version = round.oneOf(round.timestamps);
  await leaveLocks(round);
  const key = round.oneOf(round.keys);
  const startTs = await round.timestamp();
  const fields = { ...round.range(), version, startTs };
  const prepare = (change = {}): Promise<unknown> =>
    round.send(key, "KvPrepareFlashbackToVersion", { ...fields, ...change });
  const finish = (commitTs: bigint): Promise<unknown> =>
    round.send(key, "KvFlashbackToVersion", { ...fields, commitTs });
  // A rollback record that a commit timestamp must be above.
  const lateTs = await round.timestamp();
  const isLate =
    round.keys.length <= 5 && round.world.knobs.readSliceWork > 100_000 && round.oneIn(3);
  if (isLate) await round.send(key, "KvBatchRollback", { keys: [key], startVersion: lateTs });
  const commitTs = await round.timestamp();
  const { start, end } = within(
    { start: fields.startKey, end: fields.endKey },
    await round.locate(key),
  );
  // Without a record to lock, a flashback leaves no trace by which to recognize a duplicate.
  const hasRecords = [...round.rows!].some(
    ([one, row]) => inRange(one, start, end) && row.writes.length > 0,
  );
  await untilItSucceeds(round.connection.cluster.ports, async () => {
    if (round.oneIn(4)) await prepare({ version: round.oneOf([0n, startTs]) });
    await prepare();
    if (round.oneIn(2)) await prepare();
    await round.send(key, "KvGet", { key, version: startTs - 1n });

    if (hasRecords && round.oneIn(3)) await finish(startTs);
    if (hasRecords && isLate) await finish(lateTs);
    await finish(commitTs);
    if (hasRecords) await (round.oneIn(2) ? prepare() : finish(commitTs));
  });
}

/** Ingests twice at one timestamp, which may be below, at or above the keys' records. */
async function ingestVersions(round: TxnRound): Promise<void> {
  await leaveLocks(round);
  const commitTs = round.nearTimestamp();
  const imported = round.someOf(round.keys);
  // An import at this timestamp would look like the commit of a transaction that still has locks.
  if (round.txns.some((txn) => txn.startTs === commitTs && !txn.statuses.has(0n))) return;
  let value = round.value();
  for (let i = 0; i < 2; i++) {
    const op = round.oneIn(4) ? Op.Del : Op.Put;
    await round.sendByRegion(imported, "KvImport", (keys) => ({
      mutations: keys.map((key) => Mutation.make({ key, value, op })),
      commitVersion: commitTs,
    }));
    await round.inspect(imported.slice(0, 3));
    await readSnapshot(round, round.latest);
    if (round.oneIn(2)) value = round.value();
  }
}

/** Moves the safe point into the round's history. Exactly the garbage must go. */
async function collectGarbage(round: TxnRound): Promise<void> {
  const { placement } = round.connection.cluster;
  const safePoint = Timestamp(round.oneOf(round.timestamps));
  await placement.advanceTransactions(round.backoff(), safePoint);
  await placement.advanceGarbage(round.backoff(), safePoint);
  await round.until("the stores to collect garbage", 30_000, () =>
    round.world.stores.every(
      ({ state }) => state?.gc.safePoint === safePoint && state.gc.round === undefined,
    ),
  );
  const key = round.oneOf(round.keys);
  const error = { abort: /^GC life time is shorter/ };
  const old = safePoint - 1n;
  round.expect(
    "a get below the safe point",
    await round.send(key, "KvGet", { key, version: old }),
    { error },
  );
  const unused = { startVersion: old, mutations: [Mutation.make({ key: round.prefix })] };
  round.expect(
    "a prewrite below the safe point",
    await round.send(round.prefix, "KvPrewrite", unused),
    { errors: [error] },
  );
  requireCalm(round);
  round.restart(
    new Map([...round.rows!].map(([one, row]) => [one, withoutGarbage(row, safePoint)])),
  );
  for (let i = 0; i < 4; i++) await readSnapshot(round, safePoint);
}
