/**
 * Fixed transactional requests at the limits of keys, values, timestamps and regions. A prewrite
 * without mutations, or with one key twice, is left out, because it ends TiKV's process.
 */
import {
  type Case,
  fixedCase,
  labelled,
  type Step,
  store,
  type StoreRequest,
  type StoreStep,
} from "../steps.ts";
import { withEachContext } from "./contexts.ts";
import { commit, lock, middleRegion, prewrite, written } from "./requests.ts";

const PART = "transactional edge cases";
const MIB = 2 ** 20;
/** The encoded key counts, so the first of these lengths is the greatest that a store takes. */
const KEY_LENGTHS = [7279, 7280, 8193];
const at = "@m";

export const transactionEdges = (): Case[] =>
  [
    keysAndValues(),
    timestamps(),
    scans(),
    outsideRegion(),
    contexts(),
    rangeDeletions(),
    batches(),
  ].map((steps) =>
    fixedCase(PART, [...steps, releaseAll("@"), releaseAll("@m"), releaseAll("@x")]),
  );

const releaseAll = (ts: string): Step =>
  store("KvResolveLock", { txnInfos: ["t0", "t2", "t4"].map((txn) => ({ txn })) }, { at: ts });

const get = (key: string, version: string): StoreStep =>
  store("KvGet", { key, version }, { at: key });

const keysAndValues = (): Step[] => [
  ...written("@empty", 0, ""),
  ...written("@full", 0),
  labelled("of an empty value", get("@empty", "t2")),
  labelled("of an empty value", store("KvBatchGet", { keys: ["@empty", "@none"], version: "t2" })),
  labelled(
    "of a key twice",
    store("KvBatchGet", { keys: ["@full", "@empty", "@full"], version: "t2" }),
  ),
  labelled("of the empty key", get("", "t2")),
  labelled("without a primary", prewrite("@a", "t2", { primaryLock: "" })),
  ...KEY_LENGTHS.flatMap((length) =>
    [prewrite(`@k…${length}`, "t2"), lock(`@l…${length}`, "t2"), get(`@g…${length}`, "t2")].map(
      (step) => labelled(`of a key of ${length} bytes`, step),
    ),
  ),
  labelled(
    "of 9 MiB",
    prewrite("@big", "t2", { mutations: [{ key: "@big", value: `v…${9 * MIB}` }] }),
  ),
  labelled("without keys", store("KvBatchGet", { version: "t2" })),
  labelled("without locks", store("KvResolveLock", { startVersion: "t3" })),
  labelled("of a transaction", store("MvccGetByStartTs", { startTs: "t0" })),
  labelled("of no transaction", store("MvccGetByStartTs", { startTs: "t3" })),
  store("GetLockWaitHistory", {}),
  store("KvGC", { safePoint: 1 }),
  store("GetHealthFeedback", {}),
];

const timestamps = (): Step[] => [
  ...written("@a", 0),
  labelled("at 0", prewrite("@zero", "0")),
  labelled("at 0", store("KvBatchRollback", { keys: ["@zero"], startVersion: 0 })),
  prewrite("@b", "t2"),
  labelled("at its start", commit("@b", "t2", "t2")),
  labelled("at 0", get("@a", "0")),
  labelled("a day ago", get("@a", "t2-86400s")),
  labelled("a day ahead", get("@a", "t2+86400s")),
  labelled("at 2^63 - 1", get("@a", String(2n ** 63n - 1n))),
  labelled("at the greatest timestamp", get("@a", "max")),
  labelled(
    "as a stale read of now",
    store("KvGet", { key: "@a", version: "t3", context: { staleRead: true } }),
  ),
];

/** TiKV dates its next calculated commits after this read, so no other case may follow. */
export const readAhead = (): Case => fixedCase(PART, [labelled("10 s ahead", get("@a", "t0+10s"))]);

const filledRegions = (): Step[] => [
  ...middleRegion(),
  ...["@lz", "@m", "@m1", "@m2", "@x", "@x1"].flatMap((key) => written(key, 0, key.slice(1))),
];

function scans(): Step[] {
  const scan = (label: string, fields: StoreRequest<"KvScan">, region = at): Step =>
    labelled(label, store("KvScan", { version: "t2", limit: 10, ...fields }, { at: region }));
  const reverse = true;
  return [
    ...filledRegions(),
    scan("with limit 0", { startKey: "@m", limit: 0 }),
    scan("without an end", { startKey: "@m" }),
    scan("past the region", { startKey: "@m", endKey: "@z" }),
    scan("from before the region", { startKey: "@ly", endKey: "@n" }),
    scan("from the empty key", { endKey: "@n" }),
    scan("from after the region", { startKey: "@x" }),
    scan("of an inverted range", { startKey: "@m2", endKey: "@m1" }),
    scan("of an empty range", { startKey: "@m1", endKey: "@m1" }),
    scan("down from the region's end", { startKey: "@x", endKey: "@m", reverse }),
    scan("down without an end", { startKey: "@x", reverse }),
    scan("down from past the region", { startKey: "@z", endKey: "@m", reverse }),
    scan("down from the empty key", { endKey: "@m", reverse }),
    scan("down past the region", { startKey: "@n", endKey: "@a", reverse }),
    scan("down an inverted range", { startKey: "@m1", endKey: "@m2", reverse }),
    scan("down from the empty key in the last region", { endKey: "@x", reverse }, "@x"),
    prewrite("@n", "t2", {}, { at }),
    labelled("without bounds", store("KvScanLock", { maxVersion: "t3" }, { at })),
  ];
}

const outsideRegion = (): Step[] => [
  ...filledRegions(),
  ...[
    store("KvGet", { key: "@x1", version: "t2" }),
    store("KvBatchGet", { keys: ["@m", "@x1"], version: "t2" }),
    prewrite("@x2", "t2"),
    lock("@x3", "t2"),
    commit("@x4", "t2", "t3"),
    store("KvBatchRollback", { keys: ["@x5"], startVersion: "t2" }),
    store("KvCheckTxnStatus", { primaryKey: "@x6", lockTs: "t2", currentTs: "t3" }),
    store("KvResolveLock", { keys: ["@x7"], startVersion: "t2" }),
    store("MvccGetByKey", { key: "@x1" }),
    store("KvScanLock", { startKey: "@a", endKey: "@z", maxVersion: "t2" }),
    store("KvDeleteRange", { startKey: "@w", endKey: "@z" }),
    store("SplitRegion", { splitKeys: ["@y"] }),
  ].map((step) => labelled("outside the region", { ...step, at })),
  labelled("at the region's start", store("SplitRegion", { splitKeys: ["@m"] }, { at })),
  labelled("without keys", store("SplitRegion", {}, { at })),
  labelled("at keys out of order", store("SplitRegion", { splitKeys: ["@p", "@o"] }, { at })),
  labelled("at one key", store("SplitRegion", { splitKeys: ["@y"] }, { at: "@x" })),
];

const contexts = (): Step[] => [
  ...filledRegions(),
  ...withEachContext(() => get("@m1", "t2")),
  ...withEachContext((label) => prewrite(`@o ${label}`, "t2")),
];

function rangeDeletions(): Step[] {
  const remove = (label: string, request: StoreRequest<"KvDeleteRange">): Step =>
    labelled(label, store("KvDeleteRange", request, { at }));
  const scan = (label: string): Step =>
    labelled(
      label,
      store("KvScan", { startKey: "@m", endKey: "@n", limit: 9, version: "t3" }, { at }),
    );
  return [
    ...filledRegions(),
    remove("of one key", { startKey: "@m1", endKey: "@m2" }),
    scan("after a deletion"),
    prewrite("@n", "t2", {}, { at }),
    remove("over a lock", { startKey: "@n", endKey: "@o" }),
    labelled("of a deleted lock", get("@n", "t3")),
    remove("with notify_only", { startKey: "@m", endKey: "@n", notifyOnly: true }),
    remove("of an empty range", { startKey: "@m", endKey: "@m" }),
    scan("after no deletion"),
    store("UnsafeDestroyRange", { startKey: "@m", endKey: "@n" }),
    scan("after UnsafeDestroyRange"),
    labelled("without an end", store("KvDeleteRange", { startKey: "@x1" }, { at: "@x" })),
  ];
}

/** TiKV serves the gets of one message together, by other code than a single get. */
const batches = (): Step[] => [
  ...written("@a", 0),
  ...written("@b", 0, "long…300"),
  prewrite("@c", "t2"),
  {
    label: "of reads and writes",
    kind: "batch",
    calls: [
      ...["@a", "@b", "@c", "@d", "@a"].map((key) => store("KvGet", { key, version: "t3" })),
      store("KvGet", { key: "@a", version: "t3", needCommitTs: true }),
      store("KvScan", { startKey: "@a", endKey: "@c", limit: 5, version: "t3" }),
      prewrite("@e", "t4"),
      lock("@f", "t4"),
      store("BroadcastTxnStatus", {}),
      store("GetHealthFeedback", {}),
    ],
  },
];
