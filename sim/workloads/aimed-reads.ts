/**
 * Reads of every kind for a key of any workload. They bypass the network, so that they arrive at a
 * chosen moment. Their replies are dropped: the step checks judge them.
 */
import { type Key, keyAfter } from "../../engine/base/bytes.ts";
import { RequestType } from "../../engine/coprocessor/handler.ts";
import { decodeKey } from "../../engine/mvcc/keys.ts";
import { Request } from "../../engine/protocol/gen/coprocessor.ts";
import * as kv from "../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../engine/protocol/services.ts";
import type { Replica } from "../../engine/region/replica.ts";
import { publishedOf } from "../checkers/published/state.ts";
import { clientState } from "../cluster/client-state.ts";
import type { World } from "../kernel/world.ts";

/** `storedKey` lies in the replica's region. None if it is no key that a client could name. */
export function readsOf(
  world: World,
  { region, peer, raft }: Replica,
  storedKey: Key,
): readonly TikvCall[] {
  const { id: regionId, regionEpoch } = region;
  const context = kv.Context.make({
    regionId,
    regionEpoch,
    peer,
    replicaRead: raft.role !== "leader",
  });
  const key = userKeyOf(world, storedKey);
  if (key === undefined) return [];
  return clientState(world).isTransactional
    ? transactionalReads(context, key, publishedOf(world).issuedTs)
    : rawReads(context, key);
}

export function userKeyOf(world: World, storedKey: Key): Key | undefined {
  if (storedKey === "") return keyAfter(storedKey);
  return clientState(world).isTransactional ? decodeKey(storedKey) : storedKey;
}

function transactionalReads(context: kv.Context, key: Key, version: bigint): readonly TikvCall[] {
  const end = keyAfter(key);
  const range = { context, startKey: key, endKey: end, limit: 1 };
  const stale = { ...context, replicaRead: false, staleRead: true };
  const checksum = { context, tp: RequestType.Checksum, ranges: [{ start: key, end }] };
  return [
    { method: "KvGet", request: kv.GetRequest.make({ context, key, version }) },
    { method: "KvGet", request: kv.GetRequest.make({ context: stale, key, version }) },
    { method: "KvBatchGet", request: kv.BatchGetRequest.make({ context, keys: [key], version }) },
    { method: "KvScan", request: kv.ScanRequest.make({ ...range, version }) },
    {
      method: "KvScan",
      request: kv.ScanRequest.make({
        ...range,
        startKey: end,
        endKey: key,
        reverse: true,
        version,
      }),
    },
    { method: "KvScanLock", request: kv.ScanLockRequest.make({ ...range, maxVersion: version }) },
    { method: "Coprocessor", request: Request.make({ ...checksum, startTs: version }) },
    {
      method: "KvBufferBatchGet",
      request: kv.BufferBatchGetRequest.make({ context, keys: [key], version }),
    },
    { method: "MvccGetByKey", request: kv.MvccGetByKeyRequest.make({ context, key }) },
    {
      method: "MvccGetByStartTs",
      request: kv.MvccGetByStartTsRequest.make({ context, startTs: version }),
    },
  ];
}

function rawReads(context: kv.Context, key: Key): readonly TikvCall[] {
  const range = { startKey: key, endKey: keyAfter(key) };
  return [
    { method: "RawGet", request: kv.RawGetRequest.make({ context, key }) },
    { method: "RawGetKeyTTL", request: kv.RawGetKeyTTLRequest.make({ context, key }) },
    { method: "RawBatchGet", request: kv.RawBatchGetRequest.make({ context, keys: [key] }) },
    { method: "RawScan", request: kv.RawScanRequest.make({ context, ...range, limit: 1 }) },
    {
      method: "RawBatchScan",
      request: kv.RawBatchScanRequest.make({ context, ranges: [range], eachLimit: 1 }),
    },
    { method: "RawChecksum", request: kv.RawChecksumRequest.make({ context, ranges: [range] }) },
  ];
}
