/** Rounds of lock waiting. They need a calm cluster, as they check when each reply comes. */
import { Key } from "../../../../engine/base/bytes.ts";
import { Mutation, Op } from "../../../../engine/protocol/gen/kvrpcpb.ts";
import type { KeyError, LockInfo } from "../../../../engine/protocol/gen/kvrpcpb.ts";
import type { Expected } from "../../../checkers/protocol/match.ts";
import { WaitModel } from "../../../checkers/protocol/txn/wait-queues.ts";
import type { LockRequest, WaitEnd } from "../../../checkers/protocol/txn/wait-queues.ts";
import { between, sample, type Span } from "../../../base/random.ts";
import { failureOf } from "../../library.ts";
import { bytesOf, joinAll } from "../round.ts";
import { lockPlain } from "./plain.ts";
import { moveLeader, useZones } from "./leaders.ts";
import { wakeUpModeOf } from "./pessimistic.ts";
import { settleAll } from "./resolver.ts";
import type { Txn, TxnRound } from "./txn-round.ts";
import { replicasOf } from "../../../cluster/replicas.ts";

/** A few round trips. It is below the stores' wake-up delay. */
const PROMPT_MS = 12;
const WAKE_DELAY_MS = 20;

interface Waiting {
  readonly sentMs: number;
  readonly timeoutMs: number;
  readonly done: Promise<unknown>;
  reply?: { readonly atMs: number; readonly errors: readonly KeyError[] };
}

async function requestLock(
  round: TxnRound,
  { txn, key, mode }: LockRequest,
  waitTimeout: bigint,
): Promise<Waiting> {
  const sending = round.send(key, "KvPessimisticLock", {
    context: { resourceGroupTag: bytesOf(mode) },
    mutations: [
      Mutation.make({ key, op: mode === "shared" ? Op.SharedPessimisticLock : Op.PessimisticLock }),
    ],
    startVersion: txn,
    forUpdateTs: await round.timestamp(),
    wakeUpMode: wakeUpModeOf(mode === "fair"),
    waitTimeout,
  });
  const waiting: Waiting = {
    sentMs: round.nowMs,
    timeoutMs: Math.min(Number(waitTimeout) || Infinity, round.world.knobs.lockWaitMs),
    done: failureOf(sending.then(({ errors }) => (waiting.reply = { atMs: round.nowMs, errors }))),
  };
  return waiting;
}

function expectReply(
  round: TxnRound,
  what: unknown,
  { reply }: Waiting,
  error: Expected | undefined,
  [fromMs, toMs]: Span,
): void {
  const atMs = (ms: number): boolean => ms >= fromMs && ms <= toMs;
  round.expectIfCalm({ what, fromMs, toMs }, reply, { atMs, errors: error && [error] });
}

export async function lockWaitRound(round: TxnRound): Promise<void> {
  // A store without a replica of the first region reports its waits late, in any order.
  if (round.world.knobs.replicas < round.world.stores.length) return deadlockRound(round);
  await useZones(round);
  const { tickMs, lockWaitMs } = round.world.knobs;
  const model = new WaitModel();
  const open = new Map<LockRequest, Waiting>();
  const modes = round.oneOf<LockRequest["mode"][]>([
    ["normal", "fair"],
    ["fair"],
    ["normal", "fair", "shared", "shared"],
  ]);
  const endMs = round.nowMs + lockWaitMs / 2;
  while (round.nowMs < endMs) {
    while (round.txns.filter(({ statuses }) => statuses.size === 0).length < 5)
      await round.begin(round.keys[0]!);
    const idle = round.txns.filter(
      (one) => one.statuses.size === 0 && ![...open.keys()].some(({ txn }) => txn === one.startTs),
    );
    const txn = round.oneOf(idle);
    const held = model.granted.filter((lock) => lock.txn === txn.startTs);
    const beganMs = round.nowMs;
    let ends: WaitEnd[];
    let delayMs = 0;
    if (held.length > 0 && round.oneIn(2)) {
      const lock = round.oneOf(held);
      if (model.queueOf(lock.key).length > 1) delayMs = WAKE_DELAY_MS + tickMs;
      ends = model.release(lock, await releaseLock(round, txn, lock, held.length === 1));
    } else {
      const request = { txn: txn.startTs, key: round.oneOf(round.keys), mode: round.oneOf(modes) };
      open.set(
        request,
        await requestLock(
          round,
          request,
          round.oneOf([0n, BigInt(lockWaitMs - 200), 2n ** 63n - 1n]),
        ),
      );
      ends = model.request(request);
    }
    const promptMs = round.nowMs + PROMPT_MS;
    await round.sleep(PROMPT_MS + delayMs);
    for (const { request, error, isDelayed } of ends) {
      const span: Span =
        isDelayed === true ? [beganMs + WAKE_DELAY_MS, round.nowMs] : [beganMs, promptMs];
      expectReply(round, request, open.get(request)!, error, span);
      open.delete(request);
    }
    const infos = await joinAll(
      round.world.stores.map((store) => round.callStore(store, "GetLockWaitInfo", {})),
    );
    const entries = infos.flatMap((info) => info.entries).sort((a, b) => Number(a.txn - b.txn));
    round.expectIfCalm("GetLockWaitInfo", entries, model.entries());
  }
  for (const [request, waiting] of open) {
    await waiting.done;
    const dueMs = waiting.sentMs + waiting.timeoutMs;
    const locked = (lock?: LockInfo): boolean => lock?.key === request.key;
    expectReply(round, request, waiting, { locked }, [dueMs - 1, dueMs + tickMs + PROMPT_MS]);
  }
  await settleAll(round);
  await round.check(false);
}

/** By a one-phase commit or by a pessimistic rollback. Returns the commit timestamp, or 0. */
async function releaseLock(
  round: TxnRound,
  txn: Txn,
  { key, mode }: LockRequest,
  isLast: boolean,
): Promise<bigint> {
  const fields = { startVersion: txn.startTs, forUpdateTs: await round.timestamp() };
  if (!isLast || mode === "shared" || round.oneIn(2)) {
    await round.send(key, "KVPessimisticRollback", { ...fields, keys: [key] });
    return 0n;
  }
  const mutations = [Mutation.make({ key, value: round.value() })];
  const { onePcCommitTs } = await round.send(key, "KvPrewrite", {
    ...fields,
    mutations,
    primaryLock: key,
    tryOnePc: true,
  });
  txn.statuses.add(onePcCommitTs);
  return onePcCommitTs;
}

/**
 * A cycle across stores has exactly one victim, also after leaders have moved, and if its
 * transactions wait for another one as well.
 */
export async function deadlockRound(round: TxnRound): Promise<void> {
  await useZones(round);
  round.keys = round.keys.map((key) => Key(key.padEnd(round.oneOf([0, 20, 40, 80]))));
  if (round.oneIn(2)) await moveLeader(round, round.oneOf(round.keys));
  // A removed replica of the first region names an old detector until its election timeout.
  await round.until("the stores to agree on the detector", 20_000, () => {
    const firsts = round.world.stores
      .flatMap(replicasOf)
      .filter(({ region, raft }) => region.startKey === "" && raft.leader !== 0);
    return new Set(firsts.map(({ raft }) => raft.leader)).size === 1;
  });
  const keys = sample(round.random, round.keys, between(round.random, 2, 3));
  for (const key of keys) await lockPlain(round, await round.begin(key), [key]);
  const cycle = [...round.txns];
  const others = round.keys.filter((key) => !keys.includes(key));
  for (const key of others) await lockPlain(round, await round.begin(key), [key]);
  const all: Waiting[] = [];
  for (const [i, { startTs: txn }] of cycle.entries()) {
    for (const key of [keys.at(i - 1)!, ...others])
      all.push(await requestLock(round, { txn, key, mode: "normal" }, 0n));
    await round.sleep(round.oneOf([0, 0, 150]));
  }
  await joinAll(all.map(({ done }) => done));
  const chains = all.flatMap(({ reply }) => reply?.errors[0]?.deadlock?.waitChain.length ?? []);
  round.expectIfCalm("the lengths of the reported deadlocks", chains, [keys.length]);
  await settleAll(round);
  await round.check(true);
}
