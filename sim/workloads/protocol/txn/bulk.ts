/**
 * Rounds at the store's limits: batches of 256 locks, and the 8 versions after which a cursor
 * seeks.
 */
import { Key } from "../../../../engine/base/bytes.ts";
import { Op } from "../../../../engine/protocol/gen/kvrpcpb.ts";
import { shuffled } from "../../../base/random.ts";
import { finishRound } from "./maintenance.ts";
import { readSnapshot, scanSomeLocks } from "./readers.ts";
import { endPlain, lockPlain, prewritePlain } from "./plain.ts";
import type { TxnRound } from "./txn-round.ts";
import { readWorkChecker } from "../../../checkers/read-work.ts";

export async function manyKeysRound(round: TxnRound): Promise<void> {
  const count = round.oneOf([13, 14, 20, 258, 300]);
  const keys = Array.from({ length: count }, (_, i) => Key(`${round.prefix}${100 + i}`));
  const edges = [keys[0]!, round.oneOf(keys), keys.at(-1)!];
  round.keys = keys;
  const work = readWorkChecker(round.world);
  work.bulkWriteKeys = Math.max(work.bulkWriteKeys, count);
  // One version at an end of the range must defeat the shortcut for empty ranges.
  await endPlain(round, await prewritePlain(round, [round.oneOf(edges)], () => Op.Put), true);
  await endPlain(
    round,
    await prewritePlain(round, shuffled(round.random, keys), () => Op.Insert),
    false,
  );
  const locker = await round.begin(keys[0]!);
  await lockPlain(round, locker, keys);
  await scanSomeLocks(round);
  const unlock = { startVersion: locker.startTs, forUpdateTs: locker.forUpdateTs };
  await round.until("the pessimistic locks to be removed", 1000, async () => {
    await round.sendByRegion(keys, "KVPessimisticRollback", () => unlock);
    const scans = await round.sendByRegion(keys, "KvScanLock", () => ({
      startKey: round.prefix,
      maxVersion: round.latest,
    }));
    return scans.every(({ locks }) => locks.length === 0);
  });
  for (const written of [keys, round.someOf(keys)]) {
    const txn = await prewritePlain(round, written, () => (round.oneIn(30) ? Op.Del : Op.Put));
    await round.timestamp();
    for (let i = 0; i < 3; i++) await readSnapshot(round, round.nearTimestamp());
    await endPlain(round, txn, !round.oneIn(4));
    for (let i = 0; i < 3; i++) await readSnapshot(round, round.latest);
  }
  await finishRound(round, edges);
}

export async function manyVersionsRound(round: TxnRound): Promise<void> {
  round.keys = ["a", "b", "c"].map((suffix) => Key(round.prefix + suffix));
  for (let run = 0; run < 3; run++) {
    const ops = round.oneOf([[Op.Put], [Op.Lock], [Op.Lock], [Op.Put, Op.Del, Op.Lock]]);
    const commits = !round.oneIn(5);
    for (let i = round.oneOf([1, 1, 7, 8, 9, 17]); i > 0; i--) {
      const keys = round.oneIn(3) ? round.someOf(round.keys) : round.keys;
      await endPlain(round, await prewritePlain(round, keys, () => round.oneOf(ops)), commits);
    }
    for (let i = 0; i < 12; i++) await readSnapshot(round);
  }
  await finishRound(round, round.keys);
}
