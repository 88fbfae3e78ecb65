/**
 * Raw calls of TiKV's protocol, translated: which keys a call touches, the commands a write turns
 * into, and the answer to each. Texts of errors follow TiKV's.
 */
import { fail, unreachable } from "../base/assert.ts";
import { EMPTY_KEY, type Key } from "../base/bytes.ts";
import { type KeyRange, within } from "../base/range.ts";
import { EMPTY_DELETION } from "../mvcc/command/delete-range.ts";
import type { RawCommand, RawMode, RawResult } from "./command.ts";
import {
  type RawBatchPutRequest,
  type RawBatchScanRequest,
  type RawCASRequest,
  type RawScanRequest,
  KeyError,
  KvPair,
  RawBatchDeleteResponse,
  RawBatchGetResponse,
  RawBatchPutResponse,
  RawBatchScanResponse,
  RawCASResponse,
  RawChecksumResponse,
  RawDeleteRangeResponse,
  RawDeleteResponse,
  RawGetKeyTTLResponse,
  RawGetResponse,
  RawPutResponse,
  RawScanResponse,
} from "../protocol/gen/kvrpcpb.ts";
import type { TikvCall, TikvReply } from "../protocol/services.ts";
import type { ColumnFamily } from "../storage/types.ts";
import {
  checksum,
  get,
  type RawPair,
  type RawScan,
  type RawView,
  scan,
  timeToLive,
} from "./read.ts";
import { wireKey } from "./keys.ts";

export type RawReadMethod =
  "RawGet" | "RawBatchGet" | "RawScan" | "RawBatchScan" | "RawGetKeyTTL" | "RawChecksum";
export type RawWriteMethod =
  | "RawPut"
  | "RawBatchPut"
  | "RawDelete"
  | "RawBatchDelete"
  | "RawDeleteRange"
  | "RawCompareAndSwap";
export type RawRead = Extract<TikvCall, { method: RawReadMethod }>;
export type RawWrite = Extract<TikvCall, { method: RawWriteMethod }>;

const TTL_DISABLED = "ttl is not enabled, but get put request with ttl";
const TTL_COUNT =
  "the number of ttls does not equal the number of pairs, and is neither zero nor one";
const INVALID_RANGE = "Invalid KeyRange";
const EMPTY_REQUEST = "an empty request: the batch has no keys";

/** The column family of this name ("" is default), or undefined. */
export function columnFamily(name: string): ColumnFamily | undefined {
  if (name === "" || name === "default") return "default";
  return name === "lock" || name === "write" ? name : undefined;
}

const badFamily = (name: string): string => `invalid cf name: ${name}`;

/** The first key of `call` that does not lie in `bounds`, if there is one. */
export function strayKey(call: RawRead | RawWrite, bounds: KeyRange): Key | undefined {
  const stray = (key: Key): boolean =>
    key < bounds.start || (bounds.end !== EMPTY_KEY && key >= bounds.end);
  switch (call.method) {
    case "RawGet":
    case "RawPut":
    case "RawDelete":
    case "RawGetKeyTTL":
    case "RawCompareAndSwap":
      return stray(call.request.key) ? call.request.key : undefined;
    case "RawBatchGet":
    case "RawBatchDelete":
      return call.request.keys.find(stray);
    case "RawBatchPut":
      return call.request.pairs.find((pair) => stray(pair.key))?.key;
    case "RawDeleteRange":
      return strayRange(call.request.startKey, call.request.endKey, bounds);
    case "RawScan":
      return strayStart(call.request, bounds);
    case "RawBatchScan":
    case "RawChecksum":
      return undefined; // Ranges are cut to the region, as TiKV's region iterators do.
    default:
      return unreachable(call);
  }
}

/**
 * In reverse, the start is exclusive and may equal the region's end. An empty one is a key, too.
 */
function strayStart({ startKey, reverse }: RawScanRequest, bounds: KeyRange): Key | undefined {
  const isBeyond = reverse ? startKey > bounds.end : startKey >= bounds.end;
  return startKey < bounds.start || (bounds.end !== EMPTY_KEY && isBeyond) ? startKey : undefined;
}

/** An exclusive upper end may equal the region's own. */
export function strayRange(start: Key, end: Key, bounds: KeyRange): Key | undefined {
  if (start < bounds.start || (bounds.end !== EMPTY_KEY && start >= bounds.end)) return start;
  if (bounds.end !== EMPTY_KEY && (end === EMPTY_KEY || end > bounds.end)) return end;
  return end !== EMPTY_KEY && end < bounds.start ? end : undefined;
}

/**
 * The commands of a write, or the reply that says why it can't be done. Keeps the request's values.
 */
export type Translation =
  | { readonly ok: true; readonly commands: readonly RawCommand[] }
  | { readonly ok: false; readonly reply: TikvReply };

export function commandsOf(call: RawWrite, mode: RawMode, nowSeconds: number): Translation {
  const cf = columnFamily(call.request.cf);
  if (cf === undefined) {
    return { ok: false, reply: writeReply(call.method, badFamily(call.request.cf)) };
  }
  switch (call.method) {
    case "RawPut": {
      const { key, value, ttl } = call.request;
      if (ttl !== 0n && !mode.ttlEnabled) return ttlRefusal(call.method);
      return commands([{ type: "put", cf, key, value, expiresAt: expiry(ttl, nowSeconds) }]);
    }
    case "RawBatchPut":
      return batchPut(call.request, cf, mode, nowSeconds);
    case "RawDelete":
      return commands([{ type: "delete", cf, key: call.request.key }]);
    case "RawBatchDelete":
      return commands(call.request.keys.map((key) => ({ type: "delete", cf, key })));
    case "RawDeleteRange":
      return commands([
        { type: "delete_range", cf, start: call.request.startKey, end: call.request.endKey },
      ]);
    case "RawCompareAndSwap":
      return compareAndSwap(call.request, cf, mode, nowSeconds);
    default:
      return unreachable(call);
  }
}

/**
 * The error for a client's write that covers no key. An upload may be empty, and so may a batch
 * with a TTL, by which a restore asks whether TTLs are enabled. So may a range with equal bounds:
 * TiKV's clients pass one on, and Java's repeats a refused deletion for ten minutes.
 */
export function emptyWriteError({ method, request }: RawWrite): string | undefined {
  switch (method) {
    case "RawDeleteRange":
      return request.endKey !== EMPTY_KEY && request.startKey > request.endKey
        ? EMPTY_DELETION
        : undefined;
    case "RawBatchDelete":
      return request.keys.length > 0 ? undefined : EMPTY_REQUEST;
    case "RawBatchPut": {
      const hasContent =
        request.pairs.length + request.ttls.length > 0 || request.upload !== undefined;
      return hasContent ? undefined : EMPTY_REQUEST;
    }
    default:
      return undefined;
  }
}

const commands = (list: readonly RawCommand[]): Translation => ({ ok: true, commands: list });
/** Further away than a number can say is as good as that far. */
const expiry = (ttl: bigint, nowSeconds: number): number =>
  ttl === 0n ? 0 : Math.min(nowSeconds + Number(ttl), Number.MAX_SAFE_INTEGER);
const ttlRefusal = (method: RawWriteMethod): Translation => ({
  ok: false,
  reply: writeReply(method, TTL_DISABLED),
});

function batchPut(
  request: RawBatchPutRequest,
  cf: ColumnFamily,
  mode: RawMode,
  nowSeconds: number,
): Translation {
  const { pairs, ttls } = request;
  if (ttls.length > 1 && ttls.length !== pairs.length) {
    return { ok: false, reply: writeReply("RawBatchPut", TTL_COUNT) };
  }
  const hasTtl = ttls.some((ttl) => ttl !== 0n) || pairs.some(({ expiresAt }) => expiresAt !== 0);
  if (!mode.ttlEnabled && hasTtl) return ttlRefusal("RawBatchPut");
  return commands(
    pairs.map(({ key, value, expiresAt }, i) => {
      if (expiresAt !== 0) return { type: "put", cf, key, value, expiresAt };
      const ttl = ttls.length === 1 ? ttls[0] : ttls[i];
      return { type: "put", cf, key, value, expiresAt: expiry(ttl ?? 0n, nowSeconds) };
    }),
  );
}

function compareAndSwap(
  request: RawCASRequest,
  cf: ColumnFamily,
  mode: RawMode,
  nowSeconds: number,
): Translation {
  const expiresAt = request.expiresAt || expiry(request.ttl, nowSeconds);
  if (expiresAt !== 0 && !mode.ttlEnabled) return ttlRefusal("RawCompareAndSwap");
  return commands([
    {
      type: "compare_and_swap",
      cf,
      key: request.key,
      expected: request.previousNotExist ? undefined : request.previousValue,
      replacement: request.delete ? undefined : request.value,
      expiresAt,
    },
  ]);
}

/** The answer to a write whose commands had these results, or that failed with `error`. */
export function writeReply(
  method: RawWriteMethod,
  error: string,
  results: readonly RawResult[] = [],
): TikvReply {
  switch (method) {
    case "RawPut":
      return { method, response: RawPutResponse.make({ error }) };
    case "RawBatchPut":
      return { method, response: RawBatchPutResponse.make({ error }) };
    case "RawDelete":
      return { method, response: RawDeleteResponse.make({ error }) };
    case "RawBatchDelete":
      return { method, response: RawBatchDeleteResponse.make({ error }) };
    case "RawDeleteRange":
      return { method, response: RawDeleteRangeResponse.make({ error }) };
    case "RawCompareAndSwap": {
      if (error !== "") return { method, response: RawCASResponse.make({ error }) };
      const { succeeded, previous } = results[0] ?? fail("a compare-and-swap has one result");
      return {
        method,
        response: RawCASResponse.make({
          succeed: succeeded,
          previousNotExist: previous === undefined,
          ...(previous === undefined ? {} : { previousValue: previous }),
        }),
      };
    }
    default:
      return unreachable(method);
  }
}

/** Answers a read from `view`, within `bounds`. */
export function answerRead(call: RawRead, view: RawView, bounds: KeyRange): TikvReply {
  switch (call.method) {
    case "RawGet": {
      const { method, request } = call;
      const cf = columnFamily(request.cf);
      if (cf === undefined) {
        return { method, response: RawGetResponse.make({ error: badFamily(request.cf) }) };
      }
      const value = get(view, cf, request.key);
      return {
        method,
        response: RawGetResponse.make(value === undefined ? { notFound: true } : { value }),
      };
    }
    case "RawBatchGet":
      return { method: call.method, response: batchGet(call.request.keys, call.request.cf, view) };
    case "RawScan":
      return { method: call.method, response: rawScan(call.request, view, bounds) };
    case "RawBatchScan":
      return { method: call.method, response: batchScan(call.request, view, bounds) };
    case "RawGetKeyTTL": {
      const { method, request } = call;
      const cf = columnFamily(request.cf);
      if (cf === undefined) {
        return { method, response: RawGetKeyTTLResponse.make({ error: badFamily(request.cf) }) };
      }
      const ttl = timeToLive(view, cf, request.key);
      return {
        method,
        response: RawGetKeyTTLResponse.make(
          ttl === undefined ? { notFound: true } : { ttl: BigInt(ttl) },
        ),
      };
    }
    case "RawChecksum": {
      let sum = { checksum: 0n, pairs: 0, bytes: 0 };
      for (const range of call.request.ranges) {
        sum = checksum(view, within({ start: range.startKey, end: range.endKey }, bounds), sum);
      }
      return {
        method: call.method,
        response: RawChecksumResponse.make({
          checksum: sum.checksum,
          totalKvs: sum.pairs,
          totalBytes: sum.bytes,
        }),
      };
    }
    default:
      return unreachable(call);
  }
}

export function batchGet(keys: Iterable<Key>, family: string, view: RawView): RawBatchGetResponse {
  const cf = columnFamily(family);
  if (cf === undefined) return RawBatchGetResponse.make({ pairs: errorPairs(badFamily(family)) });
  const pairs: KvPair[] = [];
  for (const key of keys) {
    const value = get(view, cf, key);
    if (value !== undefined) pairs.push(KvPair.make({ key: wireKey(view.mode, key), value }));
  }
  return RawBatchGetResponse.make({ pairs });
}

export function rawScan(request: RawScanRequest, view: RawView, bounds: KeyRange): RawScanResponse {
  const cf = columnFamily(request.cf);
  if (cf === undefined) {
    return RawScanResponse.make({ kvs: errorPairs(badFamily(request.cf)) });
  }
  return RawScanResponse.make({ kvs: scanned(view, cf, request, request, request.limit, bounds) });
}

export function batchScan(
  request: RawBatchScanRequest,
  view: RawView,
  bounds: KeyRange,
): RawBatchScanResponse {
  const cf = columnFamily(request.cf);
  if (cf === undefined) {
    return RawBatchScanResponse.make({ kvs: errorPairs(badFamily(request.cf)) });
  }
  const { ranges, eachLimit, reverse } = request;
  const kvs: KvPair[][] = [];
  for (const [i, range] of ranges.entries()) {
    // A range without an end goes on to the start of the next one.
    const end = range.endKey === EMPTY_KEY ? (ranges[i + 1]?.startKey ?? EMPTY_KEY) : range.endKey;
    if (end !== EMPTY_KEY && (reverse ? range.startKey <= end : range.startKey >= end)) {
      return RawBatchScanResponse.make({ kvs: errorPairs(INVALID_RANGE) });
    }
    const { startKey } = range;
    kvs.push(scanned(view, cf, { startKey, endKey: end }, request, eachLimit, bounds));
  }
  return RawBatchScanResponse.make({ kvs: kvs.flat() });
}

/**
 * What lies in a range as the protocol has it. In reverse, its start is the exclusive upper end,
 * and below an empty one there is nothing.
 */
function scanned(
  view: RawView,
  cf: ColumnFamily,
  { startKey, endKey }: { readonly startKey: Key; readonly endKey: Key },
  { keyOnly, reverse, withExpiry = false }: Omit<RawScan, "cf" | "range" | "limit">,
  limit: number,
  bounds: KeyRange,
): KvPair[] {
  if (reverse && startKey === EMPTY_KEY) return [];
  const asked = reverse ? { start: endKey, end: startKey } : { start: startKey, end: endKey };
  const range = within(asked, bounds);
  return scan(view, { cf, range, limit, keyOnly, reverse, withExpiry }).map(toKvPair);
}

const toKvPair = (pair: RawPair): KvPair => KvPair.make(pair);
const errorPairs = (abort: string): readonly KvPair[] => [
  KvPair.make({ error: KeyError.make({ abort }) }),
];
