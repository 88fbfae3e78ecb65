/** The accepted differences in what a store refuses, and in how it does so. */
import type { Difference } from "../differences.ts";
import { isCallOf, requestOf } from "../history.ts";
import type { JsonObject } from "../steps.ts";
import { type Cause, has, isEmpty, isTitled, says } from "./cause.ts";

export const LIMIT_CAUSES: readonly Cause[] = [
  fixed(
    "timestamp-zero",
    ["KvPrewrite at 0", "KvBatchRollback at 0"],
    refusesWith(/start_version is 0/),
  ),
  fixed("timestamp-ahead", ["KvGet 10 s ahead"], refusesWith(/invalid max_ts update/)),
  fixed(
    "long-swap-key",
    [
      "RawCompareAndSwap of a key of 8193 bytes",
      "RawGet after RawCompareAndSwap of a key of 8193 bytes",
    ],
    (reply) => refusesWith(/max key size exceeded/)(reply) || reply["notFound"] === true,
  ),
  fixed(
    "ttl-transactions",
    ["KvBatchRollback beside raw keys"],
    refusesWith(/storage.enable-ttl is set/),
  ),
  fixed(
    "across-keyspaces",
    ["KvScan across keyspaces", "RawScan across keyspaces"],
    refusesWith(/is outside the/),
  ),
  fixed(
    "default-family",
    ["RawGet in the column family default"],
    (reply) => reply["value"] === "v",
  ),
  fixed("ttl-probe", ["RawBatchPut of nothing, with a TTL"], isEmpty),
  fixed("existing-border", ["SplitRegion at the region's start"], (reply) => has(reply, "regions")),
  fixed("open-deletion", ["KvDeleteRange without an end"], isEmpty),
  fixed("clipped-lock-scan", ["KvScanLock outside the region"], isEmpty),
  fixed(
    "down-from-empty-key",
    ["KvScan down from the empty key", "KvScan down from the empty key in the last region"],
    isEmpty,
  ),
  fixed("flashback-epoch", ["KvGet with the route from before a flashback"], (reply) =>
    has(reply, "regionError.epochNotMatch"),
  ),
  { name: "deleted-ttl", explains: missesDeletedKey },
  { name: "outside-region", explains: sendsToOtherRegion },
  {
    name: "equal-bounds",
    explains: ({ step, replies }) =>
      isCallOf(step, "RawDeleteRange") &&
      requestOf(step)["startKey"] === requestOf(step)["endKey"] &&
      says(replies.tikv, "regionError.message", /invalid delete range command/) &&
      isEmpty(replies.rutile),
  },
  {
    name: "empty-deletion",
    explains: ({ step, replies }) =>
      isCallOf(step, "KvDeleteRange", "RawDeleteRange") &&
      says(replies.tikv, "regionError.message", /invalid delete range command/) &&
      says(replies.rutile, "error", /invalid delete range command/),
  },
];

/** A cause that only these fixed requests show, and only with such a reply of Rutile. */
function fixed(
  name: string,
  titles: readonly string[],
  isRutiles: (reply: JsonObject) => boolean,
): Cause {
  return {
    name,
    explains: ({ step, replies }) => isTitled(step, ...titles) && isRutiles(replies.rutile),
  };
}

function refusesWith(text: RegExp): (reply: JsonObject) => boolean {
  return (reply) => text.test(JSON.stringify(reply));
}

/** The last write of the key is a delete, whose record TiKV takes for a value without a TTL. */
function missesDeletedKey({ step, replies, earlier }: Difference): boolean {
  if (
    !isCallOf(step, "RawGetKeyTTL") ||
    !isEmpty(replies.tikv) ||
    replies.rutile["notFound"] !== true
  )
    return false;
  const key = JSON.stringify(requestOf(step)["key"]);
  const last = earlier.findLast(
    ({ step: sent, reply }) =>
      (isCallOf(sent, "RawPut", "RawBatchPut", "RawDelete", "RawBatchDelete") ||
        reply["succeed"] === true) &&
      JSON.stringify(sent).includes(key),
  );
  return last !== undefined && isCallOf(last.step, "RawDelete", "RawBatchDelete");
}

function sendsToOtherRegion({ step, replies }: Difference): boolean {
  const isOutside =
    /is out of \[region/.test(JSON.stringify(replies.tikv)) ||
    isTitled(step, "RawScan from after the region");
  return isOutside && has(replies.rutile, "regionError.keyNotInRegion");
}
