/**
 * Fixed raw requests at the limits of keys, values, TTLs and regions. Three are left out, because
 * they end TiKV's process: a write to the column family `write` or `lock`, an empty batch with
 * `for_cas`, and `RawGetKeyTTL` without `enable-ttl`.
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
import { middleRegion, prewrite } from "./requests.ts";

const MIB = 2 ** 20;
const at = "@m";
const value = "v";

export const rawEdges = (hasTtl: boolean): Case[] =>
  [
    keysAndValues(),
    ttls(),
    ...(hasTtl ? [expiry()] : []),
    scans(),
    outsideRegion(),
    contexts(),
  ].map((steps) => fixedCase(hasTtl ? "raw edge cases with TTLs" : "raw edge cases", steps));

/** A write, and a read that shows its effect. */
const checked = (label: string, key: string, write: StoreStep): Step[] => [
  labelled(label, write),
  labelled(`after ${write.method} ${label}`, store("RawGet", { key }, { at: key })),
];

const put = (label: string, key: string, more: StoreRequest<"RawPut"> = {}): Step[] =>
  checked(label, key, store("RawPut", { key, value, ...more }, { at: key }));

const swap = (label: string, key: string, more: StoreRequest<"RawCompareAndSwap"> = {}): Step[] =>
  checked(label, key, store("RawCompareAndSwap", { key, value, previousNotExist: true, ...more }));

const pairsOf = (...keys: string[]): { key: string; value: string }[] =>
  keys.map((key) => ({ key, value }));

const keysAndValues = (): Step[] => [
  ...put("of the empty key", ""),
  ...[8192, 8193].flatMap((length) => [
    ...put(`of a key of ${length} bytes`, `@k…${length}`),
    ...swap(`of a key of ${length} bytes`, `@c…${length}`),
    labelled(`of a key of ${length} bytes`, store("RawDelete", { key: `@k…${length}` })),
  ]),
  ...put("of 9 MiB", "@big", { value: `v…${9 * MIB}` }),
  ...[
    store("RawGet", { cf: "other", key: "@a" }),
    store("RawPut", { cf: "other", key: "@a", value }),
    store("RawBatchGet", { cf: "other", keys: ["@a"] }),
    store("RawScan", { cf: "other", startKey: "@a", endKey: "@b", limit: 1 }),
  ].map((step) => labelled("in an unknown column family", step)),
  ...[
    store("RawBatchGet", {}),
    store("RawBatchPut", {}),
    store("RawBatchDelete", {}),
    store("RawBatchScan", { eachLimit: 1 }),
    store("RawChecksum", {}),
  ].map((step) => labelled("of nothing", step)),
  {
    label: "of raw calls",
    kind: "batch",
    calls: [
      ...["@c…8192", "@none", "@c…8192"].map((key) => store("RawGet", { key })),
      store("RawPut", { key: "@other", value }),
    ],
  },
  labelled("beside raw keys", store("KvGet", { key: "@zz", version: "t0" })),
  labelled("beside raw keys", prewrite("@zz", "t0")),
  labelled("beside raw keys", store("KvBatchRollback", { keys: ["@zz"], startVersion: "t0" })),
];

const ttls = (): Step[] => [
  ...put("with a TTL", "@a", { ttl: 1000 }),
  ...swap("with a TTL", "@b", { ttl: 1000 }),
  ...checked("with a TTL", "@c", store("RawBatchPut", { pairs: pairsOf("@c"), ttls: [1000] })),
  ...checked(
    "with too few TTLs",
    "@d",
    store("RawBatchPut", { pairs: pairsOf("@d", "@e", "@f"), ttls: [1000, 1000] }),
  ),
  ...put("with the greatest TTL", "@g", { ttl: "max" }),
];

const expiry = (): Step[] => [
  labelled("of nothing, with a TTL", store("RawBatchPut", { ttls: [1] })),
  labelled("of no key", store("RawGetKeyTTL", { key: "@a" })),
  store("RawBatchPut", { pairs: pairsOf("@a", "@b", "@c"), ttls: [1, 0, 1] }),
  labelled("without a TTL", store("RawGetKeyTTL", { key: "@b" })),
  ...[
    store("RawGet", { key: "@a" }, { until: "notFound" }),
    store("RawGetKeyTTL", { key: "@a" }),
    store("RawBatchGet", { keys: ["@a", "@b"] }),
    store("RawScan", { startKey: "@", endKey: "@z", limit: 10 }),
    store("RawChecksum", { ranges: [{ startKey: "@", endKey: "@z" }] }),
    store("RawCompareAndSwap", { key: "@c", value, previousNotExist: true }),
  ].map((step) => labelled("after an expiry", step)),
];

const filledRegions = (): Step[] => [
  store("RawBatchPut", { pairs: pairsOf("@lz", "@m", "@m1", "@m2", "@x", "@x1") }),
  ...middleRegion(true),
];

function scans(): Step[] {
  const scan = (label: string, fields: StoreRequest<"RawScan">, region = at): Step =>
    labelled(label, store("RawScan", { limit: 10, ...fields }, { at: region }));
  const batch = (
    label: string,
    bounds: readonly string[],
    more: StoreRequest<"RawBatchScan"> = {},
  ): Step => {
    const ranges = bounds
      .map((text) => text.split("-"))
      .map(([startKey, endKey]) => ({ startKey, endKey }));
    return labelled(label, store("RawBatchScan", { eachLimit: 10, ranges, ...more }, { at }));
  };
  const reverse = true;
  return [
    ...filledRegions(),
    scan("with limit 0", { startKey: "@m", limit: 0 }),
    scan("past the region", { startKey: "@m", endKey: "@z" }),
    scan("from before the region", { startKey: "@ly", endKey: "@n" }),
    scan("from the empty key", { endKey: "@n" }),
    scan("from after the region", { startKey: "@x" }),
    scan("of an inverted range", { startKey: "@m2", endKey: "@m1" }),
    scan("of an empty range", { startKey: "@m1", endKey: "@m1" }),
    scan("down from the region's end", { startKey: "@x", reverse }),
    scan("down from past the region", { startKey: "@z", endKey: "@m", reverse }),
    scan("down from the empty key", { endKey: "@m", reverse }),
    scan("down an inverted range", { startKey: "@m1", endKey: "@m2", reverse }),
    scan("down from the empty key in the last region", { endKey: "@x", reverse }, "@x"),
    batch("with open ends", ["@m-", "@m2-"]),
    batch("down with open ends", ["@n-", "@m1-"], { reverse }),
    batch("of an inverted range", ["@m2-@m1"]),
    batch("of an empty range", ["@m1-@m1"]),
    batch("down an empty range", ["@m1-@m1"], { reverse }),
    batch("outside the region", ["@m-@n", "@x-@y"]),
    batch("with limit 0", ["@m-@n"], { eachLimit: 0 }),
    labelled("without an end", store("RawChecksum", { ranges: [{ startKey: "@m" }] }, { at })),
    ...checked(
      "of an empty range",
      "@m1",
      store("RawDeleteRange", { startKey: "@m1", endKey: "@m1" }, { at }),
    ),
    ...checked("without an end", "@m2", store("RawDeleteRange", { startKey: "@m2" }, { at })),
    ...checked(
      "without an end in the last region",
      "@x1",
      store("RawDeleteRange", { startKey: "@x1" }, { at: "@x" }),
    ),
  ];
}

const outsideRegion = (): Step[] => [
  ...filledRegions(),
  ...[
    store("RawGet", { key: "@x1" }),
    store("RawBatchGet", { keys: ["@m", "@x1"] }),
    store("RawPut", { key: "@x2", value }),
    store("RawDelete", { key: "@x3" }),
    store("RawCompareAndSwap", { key: "@x4", value, previousNotExist: true }),
    store("RawChecksum", { ranges: [{ startKey: "@m", endKey: "@z" }] }),
    store("RawDeleteRange", { startKey: "@w", endKey: "@z" }),
  ].map((step) => labelled("outside the region", { ...step, at })),
  ...checked(
    "partly outside the region",
    "@m5",
    store("RawBatchPut", { pairs: pairsOf("@m5", "@x5") }, { at }),
  ),
];

const contexts = (): Step[] => [
  ...filledRegions(),
  ...withEachContext(() => store("RawGet", { key: "@m1" })),
  ...withEachContext(() => store("RawPut", { key: "@o", value })),
];
