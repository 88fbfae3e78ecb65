/** Orders of transactional requests that a generated case reaches only rarely. */
import { type Case, fixedCase, type Step, store, type StoreRequest } from "../steps.ts";
import { commit, lock, LONG_TTL_MS, prewrite, written } from "./requests.ts";

const key = "@a";
const STARTS = ["t0", "t1", "t2", "t3", "t4"];

const flush = (op: string, generation: number, value?: string): Step =>
  store("KvFlush", {
    mutations: [{ op, key, value }],
    primaryKey: key,
    startTs: "t2",
    generation,
    lockTtl: LONG_TTL_MS,
  });

const status = (lockTs: string, more: StoreRequest<"KvCheckTxnStatus"> = {}): Step =>
  store("KvCheckTxnStatus", {
    primaryKey: key,
    lockTs,
    currentTs: "t5",
    verifyIsPrimary: true,
    ...more,
  });

const pessimistic = (action: string, forUpdateTs: string): StoreRequest<"KvPrewrite"> => ({
  forUpdateTs,
  pessimisticActions: [action],
});

const share = (startVersion: string): Step =>
  lock(key, startVersion, { mutations: [{ op: "SharedPessimisticLock", key }], primaryLock: "@p" });

const prewriteShared = (startVersion: string): Step =>
  prewrite("@p", startVersion, {
    mutations: [{ op: "SharedLock", key }],
    ...pessimistic("DO_PESSIMISTIC_CHECK", startVersion),
  });

const MEETINGS: Readonly<Record<string, readonly Step[]>> = {
  "an insert after the flushed delete of a committed value": [
    ...written(key, 0),
    flush("Del", 1),
    flush("Insert", 2),
  ],
  "an insert after the flushed delete of no value": [flush("Del", 1), flush("Insert", 2)],
  "a long value that a flush has replaced": [
    flush("Put", 1, "v…300"),
    flush("Del", 2),
    store("MvccGetByKey", { key }),
  ],
  "the free key of a flush that has met a lock": [
    prewrite("@b", "t0"),
    store("KvFlush", {
      mutations: [{ key }, { key: "@b" }],
      primaryKey: key,
      startTs: "t2",
      generation: 1,
      lockTtl: LONG_TTL_MS,
    }),
    store("KvGet", { key, version: "t3" }),
  ],
  "a scan of RCCheckTS that meets a lock": [
    ...written("@b", 0),
    prewrite(key, "t2"),
    store("KvScan", {
      context: { isolationLevel: "RCCheckTS" },
      startKey: "@",
      endKey: "@z",
      limit: 5,
      version: "t3",
    }),
  ],
  "a key that its transaction has not locked, and another has written": [
    ...written(key, 1),
    prewrite(key, "t0", pessimistic("SKIP_PESSIMISTIC_CHECK", "t0")),
  ],
  "an insert with an assertion, over a value and without its lock": [
    ...written(key, 0),
    prewrite(key, "t2", {
      mutations: [{ op: "Insert", key, assertion: "NotExist" }],
      assertionLevel: "Strict",
      ...pessimistic("DO_PESSIMISTIC_CHECK", "t2"),
    }),
  ],
  "the first lock of a prewrite that falls back at its second": [
    prewrite("@b", "t0", { primaryLock: key }),
    prewrite(key, "t0", {
      mutations: [{ key }, { key: "@b" }],
      useAsyncCommit: true,
      secondaries: ["@b"],
      minCommitTs: "t6+1",
    }),
    store("KvScanLock", { startKey: "@", endKey: "@b", maxVersion: "t7" }),
  ],
  "a repeated prewrite of a transaction that has committed its second key": [
    prewrite("@b", "t0", { mutations: [{ key }, { key: "@b" }] }),
    commit("@b", "t0", "t1"),
    prewrite("@b", "t0", {
      mutations: [{ key }, { key: "@b" }],
      useAsyncCommit: true,
      secondaries: [key],
    }),
  ],
  "an asynchronous commit below the minimum of a secondary": [
    prewrite(key, "t0", { primaryLock: "@p", useAsyncCommit: true, minCommitTs: "t7+1" }),
    store("KvResolveLock", { startVersion: "t0", commitVersion: "t6" }),
  ],
  "a renewed lock after a heartbeat": [
    lock(key, "t0", { lockTtl: 1000 }),
    store("KvTxnHeartBeat", { primaryLock: key, startVersion: "t0", adviseLockTtl: LONG_TTL_MS }),
    lock(key, "t0", { lockTtl: 1000, forUpdateTs: "t1" }),
    status("t0"),
  ],
  "a rollback at the timestamp of another's commit": [
    ...written(key, 0),
    store("KvBatchRollback", { keys: [key], startVersion: "t1" }),
    status("t1"),
  ],
  "a commit at a second timestamp": [...written(key, 0), commit(key, "t0", "t2")],
  "a resolution below its start": [
    store("KvResolveLock", { startVersion: "t1", commitVersion: "t0" }),
  ],
  "a committed primary under the shared lock of another": [
    ...written(key, 0),
    share("t2"),
    status("t0"),
  ],
  "a late shared lock after its prewrite": [share("t0"), prewriteShared("t0"), share("t0")],
  "the prewrite of a lost shared lock": [prewriteShared("t0")],
  "the upgrade of a shared lock": [share("t0"), lock(key, "t0", { primaryLock: "@p" })],
};

export const rareMeetings = (): Case[] =>
  Object.entries(MEETINGS).map(([label, steps]) =>
    fixedCase(
      "transactional edge cases",
      [
        ...steps.slice(0, -1),
        { ...steps.at(-1)!, label },
        store("KvResolveLock", { txnInfos: STARTS.map((txn) => ({ txn })) }),
      ],
      { pastTimestamps: 6 },
    ),
  );
