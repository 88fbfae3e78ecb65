/** Requests that a store must reject before it executes them, and records that it cannot read. */
import { EMPTY_KEY, Key, keyAfter } from "../../../../engine/base/bytes.ts";
import { descendingSuffix, encodeMemcomparable } from "../../../../engine/base/memcomparable.ts";
import { type Context, Mutation, Op, TxnStatus } from "../../../../engine/protocol/gen/kvrpcpb.ts";
import { INVALID_ARGUMENT } from "../../../../engine/protocol/status.ts";
import { ANY, type Expected, show } from "../../../checkers/protocol/match.ts";
import { untilItSucceeds } from "../../leftovers.ts";
import { bytesOf } from "../round.ts";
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
const METHODS = Object.keys(TIMESTAMP_FIELDS) as StoreMethod[];

/** A valid request of any of these methods takes its fields from here. */
function validFields(method: StoreMethod, key: Key, ts: bigint): Expected {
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

const LOCK_ONLY: ReadonlySet<string> = new Set([
  "KvBufferBatchGet",
  "KvScanLock",
  "KVPessimisticRollback",
  "KvTxnHeartBeat",
]);

/**
 * A raw put can overwrite a transactional record. Requests that meet it must fail and change
 * nothing.
 */
export async function malformedRecordRound(round: TxnRound): Promise<void> {
  for (const suffix of "abcd") await meetMalformedRecord(round, Key(round.prefix + suffix));
}

async function meetMalformedRecord(round: TxnRound, key: Key): Promise<void> {
  round.keys = [key];
  const ts = await round.timestamp();
  const cf = round.oneOf(["lock", "write"]);
  const stored = Key(encodeMemcomparable(key) + (cf === "lock" ? "" : descendingSuffix(ts - 1n)));
  const head = cf === "lock" ? "P\x02k\x01\x01" : "P\x01";
  const value = round.oneOf([
    "",
    `?${head.slice(1)}`,
    "P",
    "P\x80",
    `${head}?`,
    `${head}v\x05ab`,
    `${head}v\x01av\x01a`,
    `${head}l\0\0`,
  ]);
  const isReported = (response: unknown): boolean => show(response).includes("damaged record");
  try {
    await round.send(key, "RawPut", { cf, key: stored, value: bytesOf(value) });
    for (const method of [...METHODS, "MvccGetByKey"] as const) {
      if (cf === "write" && LOCK_ONLY.has(method)) continue;
      round.expect(
        { method, cf, value },
        await round.send(key, method, validFields(method, key, ts)),
        isReported,
      );
    }
    const reversed = { startKey: keyAfter(key), endKey: key, reverse: true, limit: 1, version: ts };
    round.expect(reversed, await round.send(key, "KvScan", reversed), isReported);
    const scanning =
      cf === "lock"
        ? round.send(key, "KvResolveLock", { startVersion: ts })
        : round.send(key, "MvccGetByStartTs", { startTs: ts });
    round.expect(`a scan of ${cf} records`, await scanning, isReported);
  } finally {
    await untilItSucceeds(round.connection.cluster.ports, () =>
      round.send(key, "RawDelete", { cf, key: stored }),
    );
  }
  round.expectIfCalm("the records afterwards", await round.send(key, "MvccGetByKey", { key }), {
    info: {},
  });
}
