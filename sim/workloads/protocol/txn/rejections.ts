/** Requests that a store must reject before it executes them. */
import { EMPTY_KEY, Key, keyAfter } from "../../../../engine/base/bytes.ts";
import { type Context, Mutation, Op, TxnStatus } from "../../../../engine/protocol/gen/kvrpcpb.ts";
import { INVALID_ARGUMENT } from "../../../../engine/protocol/status.ts";
import { ANY, type Expected } from "../../../checkers/protocol/match.ts";
import type { StoreMethod } from "../store-round.ts";
import { peersOf, useZones } from "./leaders.ts";
import type { TxnRound } from "./txn-round.ts";

/** The fields of each method that must not be ahead of PD. */
const TIMESTAMP_FIELDS: Partial<Record<StoreMethod, readonly string[]>> = {
  KvGet: ["version"],
  KvBatchGet: ["version"],
  KvBufferBatchGet: ["version"],
  KvScan: ["version"],
  KvScanLock: ["maxVersion"],
  KvPrewrite: ["startVersion", "forUpdateTs", "minCommitTs"],
  KvPessimisticLock: ["startVersion", "forUpdateTs", "minCommitTs"],
  KvFlush: ["startTs", "minCommitTs"],
  KvCommit: ["startVersion", "commitVersion"],
  KvBatchRollback: ["startVersion"],
  KVPessimisticRollback: ["startVersion"],
  KvCheckSecondaryLocks: ["startVersion"],
  KvCleanup: ["startVersion", "currentTs"],
  KvTxnHeartBeat: ["startVersion", "minCommitTs"],
  KvCheckTxnStatus: ["lockTs", "currentTs", "callerStartTs"],
  KvResolveLock: ["startVersion", "commitVersion"],
  KvImport: ["commitVersion"],
};
export const METHODS: readonly StoreMethod[] = Object.keys(TIMESTAMP_FIELDS) as StoreMethod[];

/** A valid request of any of these methods takes its fields from here. */
export function validFields(method: StoreMethod, key: Key, ts: bigint): Expected {
  const mutations = [
    Mutation.make({ key, op: method === "KvPessimisticLock" ? Op.PessimisticLock : Op.Put }),
  ];
  const keys = {
    key,
    keys: [key],
    primaryKey: key,
    primaryLock: key,
    startKey: key,
    endKey: keyAfter(key),
  };
  const starts = { startVersion: ts - 1n, startTs: ts - 1n, lockTs: ts - 1n, forUpdateTs: ts - 1n };
  return {
    ...keys,
    ...starts,
    mutations,
    version: ts,
    maxVersion: ts,
    commitVersion: ts,
    limit: 9,
    generation: 1,
  };
}

const regionError = (name: string): Expected => ({
  regionError: { message: ANY, [name]: Boolean },
});

export async function rejectionRound(round: TxnRound): Promise<void> {
  await useZones(round);
  const [outside, key] = round.keys as [Key, Key];
  const [{ machine, replica, route }, follower] = peersOf(round, key);
  const { peer, region, raft } = replica;
  const call = (method: StoreMethod, change: Expected, store = machine): Promise<unknown> =>
    round.callStore(store, method, { ...validFields(method, key, round.latest), ...change }, route);
  const check = async (
    method: StoreMethod,
    change: Expected,
    expected: unknown,
    store = machine,
  ): Promise<void> =>
    round.expectIfCalm({ method, change }, await call(method, change, store), expected);
  const contexts: [Partial<Context>, Expected][] = [
    [{ clusterId: 1n }, { code: INVALID_ARGUMENT }],
    [{ regionId: 1e9 }, regionError("regionNotFound")],
    [{ peer: { ...peer, storeId: 1e9 } }, regionError("storeNotMatch")],
    [{ peer: undefined }, regionError("storeNotMatch")],
    [{ peer: { ...peer, id: 1e9 } }, regionError("mismatchPeerId")],
    [{ term: raft.term - 2 }, regionError("staleCommand")],
    [
      { regionEpoch: { confVer: 1, version: region.regionEpoch!.version + round.oneOf([-1, 1]) } },
      regionError("epochNotMatch"),
    ],
  ];
  for (const [context, expected] of contexts)
    await check(round.oneOf(METHODS), { context }, expected);
  await check("KvGet", { context: { term: raft.term - 1 } }, { notFound: true });
  for (const method of METHODS) {
    if (follower)
      await check(method, { context: follower.route }, regionError("notLeader"), follower.machine);
    const name = round.oneOf(TIMESTAMP_FIELDS[method]!);
    const invalid = { regionError: { message: /invalid max_ts update/ } };
    await check(method, { [name]: 1n << 63n }, invalid);
    // The store asks PD before it rejects a timestamp that may be real.
    const future = { [name]: (await round.timestamp()) + (120_000n << 18n) };
    await check(method, future, regionError("readIndexNotReady"));
    await round.sleep(10);
    await call(method, future);
    await round.sleep(5);
    await check(method, future, invalid);
    if (method.startsWith("KvScan") || region.startKey === EMPTY_KEY) continue;
    await check(method, validFields(method, outside, round.latest), regionError("keyNotInRegion"));
  }
  if (region.endKey !== EMPTY_KEY)
    await check("KvDeleteRange", { endKey: EMPTY_KEY }, regionError("keyNotInRegion"));
  const long = Key(key.padEnd(machine.config.region.maxKeyBytes));
  for (const method of ["KvPrewrite", "KvPessimisticLock", "KvFlush"] as const) {
    await check(method, validFields(method, long, round.latest), {
      errors: [{ abort: /max key size exceeded/ }],
    });
  }
  await check(
    "KvFlashbackToVersion",
    { version: 1n, commitTs: round.latest },
    regionError("flashbackNotPrepared"),
  );
  await check(
    "BroadcastTxnStatus",
    { txnStatus: [TxnStatus.make({ startTs: round.latest, rolledBack: true })] },
    {},
  );
  await check(
    "GetHealthFeedback",
    {},
    { healthFeedback: { storeId: machine.id, feedbackSeqNo: ANY, slowScore: 1 } },
  );
  await round.inspect();
  await round.check(true);
}
