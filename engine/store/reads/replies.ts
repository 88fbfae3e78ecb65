/** The fragments of a reply that slices produce: their size, and how they are joined. */
import { type KvPair, type LockInfo, MvccInfo } from "../../protocol/gen/kvrpcpb.ts";
import type { ScanResponse } from "../../protocol/gen/kvrpcpb.ts";
import { batchesOf, scanResponseOf } from "../../protocol/pair-batches.ts";
import type { TikvReply } from "../../protocol/services.ts";
import { hasPairs, lockBytes, pairsOfReply, replyPairsBytes } from "../../protocol/sizes.ts";

/** A persistent list, newest fragment first. */
export interface ReplyFragments {
  readonly fragment: TikvReply;
  readonly earlier: ReplyFragments | undefined;
}

/** Counted for each item beside its keys and values. */
const ITEM_BYTES = 64;

/** True if the fragment fails the whole read and replaces all earlier fragments. */
export function isFailure(fragment: TikvReply): boolean {
  switch (fragment.method) {
    case "RawBatchGet":
    case "RawScan":
    case "RawBatchScan":
      return pairsOf(fragment)[0]?.error !== undefined;
    case "KvBatchGet":
    case "KvBufferBatchGet":
    case "KvScan":
    case "KvScanLock":
      return fragment.response.error !== undefined;
    case "MvccGetByKey":
    case "MvccGetByStartTs":
      return fragment.response.error !== "";
    default:
      return false;
  }
}

export function replyBytes(fragment: TikvReply): number {
  const { response } = fragment;
  let bytes = hasPairs(response) ? replyPairsBytes(response, ITEM_BYTES) : 0;
  for (const lock of locksOf(fragment)) bytes += lockBytes(lock, ITEM_BYTES);
  for (const { shortValue } of infoOf(fragment)?.writes ?? [])
    bytes += ITEM_BYTES + shortValue.length;
  for (const { value } of infoOf(fragment)?.values ?? []) bytes += ITEM_BYTES + value.length;
  return bytes;
}

/** `hasMore` marks a scan that ends early because its client asked for pages. */
export function joinFragments(fragments: ReplyFragments, hasMore: boolean): TikvReply {
  const all: TikvReply[] = [];
  for (let at: ReplyFragments | undefined = fragments; at !== undefined; at = at.earlier)
    all.push(at.fragment);
  all.reverse();
  const last = fragments.fragment;
  switch (last.method) {
    case "RawScan":
      return withFields(last, { kvs: all.flatMap(pairsOf), hasMore });
    case "KvScan": {
      const batches = all.map(({ response }) => batchesOf(response));
      if (batches.every((some) => some !== undefined))
        return { method: "KvScan", response: scanResponseOf(batches.flat(), hasMore) };
      return withFields(last, {
        pairs: all.flatMap(pairsOf),
        hasMore: hasMore || last.response.hasMore,
        omitted: all.reduce((sum, { response }) => sum + (response as ScanResponse).omitted, 0),
      });
    }
    case "RawBatchScan":
      return withFields(last, { kvs: all.flatMap(pairsOf) });
    case "RawBatchGet":
    case "KvBatchGet":
    case "KvBufferBatchGet":
      return withFields(last, { pairs: all.flatMap(pairsOf) });
    case "KvScanLock":
      return withFields(last, { locks: all.flatMap(locksOf) });
    case "RawChecksum": {
      const sum = { checksum: 0n, totalKvs: 0, totalBytes: 0 };
      for (const { method, response } of all) {
        if (method !== "RawChecksum") continue;
        sum.checksum ^= response.checksum;
        sum.totalKvs += response.totalKvs;
        sum.totalBytes += response.totalBytes;
      }
      return withFields(last, sum);
    }
    case "MvccGetByKey":
    case "MvccGetByStartTs": {
      const writes = all.flatMap((fragment) => infoOf(fragment)?.writes ?? []);
      const values = all.flatMap((fragment) => infoOf(fragment)?.values ?? []);
      return withFields(last, {
        info: MvccInfo.make({ lock: infoOf(last)?.lock, writes, values }),
      });
    }
    default:
      return last;
  }
}

const withFields = <Reply extends TikvReply>(
  reply: Reply,
  fields: { readonly [Field in keyof Reply["response"]]?: Reply["response"][Field] },
): Reply => ({
  ...reply,
  response: { ...reply.response, ...fields },
});

const pairsOf = ({ response }: TikvReply): readonly KvPair[] =>
  hasPairs(response) ? pairsOfReply(response) : [];

const locksOf = ({ method, response }: TikvReply): readonly LockInfo[] =>
  method === "KvScanLock" ? response.locks : [];

const infoOf = ({ method, response }: TikvReply): MvccInfo | undefined =>
  method === "MvccGetByKey" || method === "MvccGetByStartTs" ? response.info : undefined;
