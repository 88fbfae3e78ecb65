/** The main round: concurrent transactions of all kinds on a few keys, amid other requests. */
import { Mutation, Op } from "../../../../engine/protocol/gen/kvrpcpb.ts";
import { below, between, shuffled } from "../../../base/random.ts";
import { joinAll } from "../round.ts";
import { runOptimistic, runPipelined } from "./committer.ts";
import { interfere, replayWrite } from "./interference.ts";
import { finishRound } from "./maintenance.ts";
import { runPessimistic } from "./pessimistic.ts";
import { forceStatus, resolveKeys } from "./resolver.ts";
import type { Txn, TxnRound } from "./txn-round.ts";

export async function contentionRound(round: TxnRound): Promise<void> {
  await contend(round);
  await finishRound(round, round.keys);
}

export async function contend(round: TxnRound): Promise<void> {
  round.drawKeys();
  const sharesOften = round.oneIn(5);
  const pauseMs = round.connection.isCalm ? 0 : round.oneOf([0, 10, 40]);
  const begin = (): Promise<Txn> =>
    round.begin(round.oneOf(sharesOften ? round.keys.slice(0, -1) : round.keys), {
      useAsyncCommit: !sharesOften && round.oneIn(3),
      tryOnePc: !sharesOften && round.oneIn(4),
      changesPrimary: round.oneIn(6),
    });
  // A transaction that waits here runs with an old start timestamp.
  let postponed = await begin();
  let left = between(round.random, 5, 12);
  const write = async (): Promise<void> => {
    for (; left > 0 && !round.shouldStop; left--) {
      let txn = await begin();
      if (round.oneIn(5)) [txn, postponed] = [postponed, txn];
      if (sharesOften || txn.changesPrimary || round.oneIn(3))
        await runPessimistic(round, txn, sharesOften);
      else if (!txn.useAsyncCommit && !txn.tryOnePc && round.oneIn(2))
        await runPipelined(round, txn);
      else await runOptimistic(round, txn);
      if (round.oneIn(2)) await replayWrite(round, txn);
      if (pauseMs > 0) await round.sleep(below(round.random, 3 * pauseMs));
    }
  };
  let isWriting = true;
  const disturb = async (): Promise<void> => {
    for (let i = 0; i < 60; i++) {
      if (!isWriting || round.shouldStop) return;
      await interfere(round);
      await round.sleep(below(round.random, 3 + pauseMs));
    }
  };
  if (round.oneIn(3)) await collideTimestamps(round);
  const writers = Array.from({ length: between(round.random, sharesOften ? 3 : 1, 3) }, write);
  await joinAll([
    joinAll(writers)
      .then(() => undefined)
      .finally(() => (isWriting = false)),
    disturb(),
  ]);
}

/** Commits a transaction at the start timestamp of another, which rolls back before or after. */
async function collideTimestamps(round: TxnRound): Promise<void> {
  const key = round.oneOf(round.keys);
  const winner = await round.begin(key, { useAsyncCommit: true });
  const loser = await round.begin(round.oneIn(3) ? round.oneOf(round.keys) : key);
  winner.written.add(key);
  await round.send(key, "KvPrewrite", {
    mutations: [
      Mutation.make({
        key,
        value: round.value(),
        op: round.oneOf([Op.Put, Op.Put, Op.Del, Op.Lock]),
      }),
    ],
    primaryLock: key,
    startVersion: winner.startTs,
    minCommitTs: loser.startTs,
    useAsyncCommit: true,
  });
  const steps: (() => Promise<unknown>)[] = [
    async () => resolveKeys(round, winner, await forceStatus(round, winner), [key]),
    async () => resolveKeys(round, loser, await forceStatus(round, loser), [key]),
    async () => runOptimistic(round, await round.begin(key)),
    () => (round.oneIn(2) ? runOptimistic(round, loser) : runPessimistic(round, loser, false)),
  ];
  for (const step of shuffled(round.random, steps)) {
    await step();
    await round.send(key, "MvccGetByKey", { key });
  }
}
