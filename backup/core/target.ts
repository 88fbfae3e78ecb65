/** Prepares the target of a restore: checks that it can take the data, splits and scatters it. */
import type { Key } from "../../engine/base/bytes.ts";
import { ceilMemcomparable } from "../../engine/base/memcomparable.ts";
import { type KeyRange, within } from "../../engine/base/range.ts";
import { type Timestamp, ZERO_TIMESTAMP } from "../../engine/base/timestamp.ts";
import * as kvrpcpb from "../../engine/protocol/gen/kvrpcpb.ts";
import type { Region } from "../../engine/protocol/gen/metapb.ts";
import * as pdpb from "../../engine/protocol/gen/pdpb.ts";
import { Backoff } from "../../client/core/calls/backoff.ts";
import { REPEATABLE } from "../../client/core/routing/cluster.ts";
import { describeLock, keyFailure } from "../../client/core/locks/key-errors.ts";
import { LockResolver } from "../../client/core/locks/resolver.ts";
import type { ClusterData } from "./cluster-data.ts";
import { bestEffort, type ClusterInfo } from "./pd-calls.ts";
import { refuse } from "./ports.ts";

const LOCK_PAGE = 256;
const SCATTER_BATCH = 256;
const SCATTER_WITHIN_MS = 10_000;

/** Asks with a put of no pairs. */
export async function requireTtl(data: ClusterData, key: Key): Promise<void> {
  const { error } = await data.cluster.send(data.backoff(), key, REPEATABLE, (context) => ({
    method: "RawBatchPut",
    request: kvrpcpb.RawBatchPutRequest.make({ context, ttls: [1n] }),
  }));
  if (error !== "") refuse("the backup has values with a TTL: the target needs storage.enable-ttl");
}

/** Resolves the locks of ended transactions, and refuses those of running ones. */
export async function requireNoLocks(
  data: ClusterData,
  range: KeyRange,
  maxVersion: Timestamp,
): Promise<void> {
  const { cluster } = data;
  const resolver = new LockResolver(cluster);
  for (let startKey = range.start, backoff = data.backoff(); ;) {
    const located = await cluster.locate(backoff, startKey);
    const fields = { maxVersion, startKey, endKey: within(range, located).end, limit: LOCK_PAGE };
    const sent = await cluster.sendTo(backoff, located, REPEATABLE, (context) => ({
      method: "KvScanLock",
      request: kvrpcpb.ScanLockRequest.make({ context, ...fields }),
    }));
    if (sent.type === "moved") continue;
    const { error, locks } = sent.response;
    if (error !== undefined) throw keyFailure(error);
    if (locks.length === 0) {
      if (fields.endKey === range.end) return;
      [startKey, backoff] = [fields.endKey, data.backoff()];
    } else if ((await resolver.resolve(backoff, locks, ZERO_TIMESTAMP)) > 0) {
      refuse(`the target is in use: ${describeLock(locks[0])}`);
    }
  }
}

/** Makes a region begin at each of the ascending keys, and spreads those between them. */
export async function splitAndScatter(
  data: ClusterData,
  keys: readonly Key[],
  { stores, apiVersion }: ClusterInfo,
): Promise<void> {
  const { cluster, isRaw: isRawKv } = data;
  const created: Region[] = [];
  for (const [i, wanted] of keys.entries()) {
    // Transactional clients must be able to decode every border.
    const key = isRawKv && apiVersion === 1 ? ceilMemcomparable(wanted) : wanted;
    const { regions } = await cluster.send(data.backoff(), key, REPEATABLE, (context) => ({
      method: "SplitRegion",
      request: kvrpcpb.SplitRegionRequest.make({ context, splitKeys: [key], isRawKv }),
    }));
    if (i > 0 && regions.length > 1) created.push(regions[0]!);
  }
  if (stores <= 1) return;
  for (let i = 0; i < created.length; i += SCATTER_BATCH) {
    await bestEffort(() => scatter(data, created.slice(i, i + SCATTER_BATCH), stores));
  }
}

/** Waits for regions whose replicas can move, because that is cheap while they are empty. */
async function scatter(
  { cluster: { placement, ports }, run }: ClusterData,
  regions: readonly Region[],
  stores: number,
): Promise<void> {
  const backoff = new Backoff(ports, Math.min(run.timeoutMs, SCATTER_WITHIN_MS), run.stop);
  const fields = { regionsId: regions.map(({ id }) => id), group: "restore", skipStoreLimit: true };
  await placement.attempt(backoff, "ScatterRegion", (header) => ({
    method: "ScatterRegion",
    request: pdpb.ScatterRegionRequest.make({ header, ...fields }),
  }));
  for (const { id: regionId } of regions.filter(({ peers }) => peers.length < stores)) {
    for (;;) {
      const operator = await placement.attempt(backoff, "GetOperator", (header) => ({
        method: "GetOperator",
        request: pdpb.GetOperatorRequest.make({ header, regionId }),
      }));
      if (!operator.ok || operator.response.status !== pdpb.OperatorStatus.RUNNING) break;
      await backoff.wait("region_scheduling", `region ${regionId} is being scattered`);
    }
  }
}
