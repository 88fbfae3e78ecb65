/** What admission needs to know of a request before it runs: its kind, work and size. */
import type { Response as CoprocessorResponse } from "../../protocol/gen/coprocessor.ts";
import type { TikvCall } from "../../protocol/services.ts";
import { payloadBytes } from "../../protocol/sizes.ts";
import { readWork, writeWork } from "../../protocol/work.ts";

/** Each kind waits apart from the others, because different things can block it. */
export type Kind =
  /** Commits, rolls back or resolves locks, or prewrites keys that are locked already. */
  | "finish"
  /** Locks further keys for a transaction that holds some. */
  | "next_lock"
  | "first_lock"
  | "write"
  /** These start in the order of their arrival, also in an overload. */
  | "raw_write"
  | "read"
  /** A read of many keys, or of an unknown number. */
  | "scan";

export interface Cost {
  readonly kind: Kind;
  /** For a read, this is an estimate. */
  readonly work: number;
  /** The size of its keys and values. */
  readonly bytes: number;
}

/** A write of this much work gains little from sharing its step with others. */
export const LARGE_WORK: number = writeWork(1, 64, 0);
const FEW_KEYS = 64;

export const SCAN: Cost = { kind: "scan", work: readWork(1, FEW_KEYS, 0), bytes: 0 };
/** Others wait for these locks, so it counts as small whatever its size. */
const RESOLUTION: Cost = { kind: "finish", work: writeWork(1, 1, 0), bytes: 0 };

export const hasBegun = (kind: Kind): boolean => kind === "finish" || kind === "next_lock";
export const isRead = (kind: Kind): boolean => kind === "read" || kind === "scan";

/** Undefined for a request that never waits, such as a heartbeat or a split. */
export function costOf({ method, request }: TikvCall): Cost | undefined {
  switch (method) {
    case "KvGet":
    case "RawGet":
    case "RawGetKeyTTL":
      return read(1, request.key.length);
    case "KvBatchGet":
    case "KvBufferBatchGet":
    case "RawBatchGet":
      // With a read of no keys, a client asks whether the store is alive and leads.
      return request.keys.length === 0 ? undefined : read(request.keys.length, sum(request.keys));
    case "KvScan":
    case "RawScan":
      return read(request.limit, request.startKey.length + request.endKey.length);
    case "Coprocessor":
      return read(Infinity, request.data.length + sum(request.ranges.flatMap(Object.values)));
    case "RawBatchScan":
    case "RawChecksum":
      return read(Infinity, sum(request.ranges.flatMap(Object.values)));
    case "KvScanLock":
    case "MvccGetByKey":
    case "MvccGetByStartTs":
      return SCAN;
    case "RawPut":
      return write("raw_write", 1, request.key.length + request.value.length);
    case "RawCompareAndSwap":
      return write("raw_write", 1, sum([request.key, request.value, request.previousValue]));
    case "RawDelete":
      return write("raw_write", 1, request.key.length);
    case "RawDeleteRange":
      return write("raw_write", 1, request.startKey.length + request.endKey.length);
    case "RawBatchPut":
      // Uploaded files have limits of their own, as all imports do.
      if (request.file !== undefined) return undefined;
      return write("raw_write", request.pairs.length, payloadBytes(request.pairs));
    case "RawBatchDelete":
      return write("raw_write", request.keys.length, sum(request.keys));
    case "KvPrewrite": {
      const kind = request.forUpdateTs > 0n ? "finish" : "write";
      return write(kind, request.mutations.length, payloadBytes(request.mutations));
    }
    case "KvFlush":
      return write("write", request.mutations.length, payloadBytes(request.mutations));
    case "KvPessimisticLock": {
      const kind = request.isFirstLock ? "first_lock" : "next_lock";
      return write(kind, request.mutations.length, payloadBytes(request.mutations));
    }
    case "KvCommit":
    case "KvBatchRollback":
      return write("finish", request.keys.length, sum(request.keys));
    case "KVPessimisticRollback":
    case "KvCheckTxnStatus":
    case "KvCheckSecondaryLocks":
    case "KvResolveLock":
    case "KvCleanup":
      return RESOLUTION;
    default:
      return undefined;
  }
}

/** The work that a read has taken, judged by its reply of `bytes`. */
export function workOfReply(response: unknown, bytes: number): number {
  const reply = response as Partial<CoprocessorResponse> & { kvs?: unknown[]; pairs?: unknown[] };
  const keys =
    (reply.kvs ?? reply.pairs)?.length ?? reply.execDetailsV2?.scanDetailV2?.processedVersions;
  return readWork(1, keys ?? 1, bytes);
}

/** The start timestamp of the request's transaction or snapshot. Raw requests have none. */
export function startTsOf(request: unknown): bigint | undefined {
  const { startVersion, version, startTs } = request as Partial<Record<string, bigint>>;
  return startVersion ?? version ?? startTs;
}

const read = (keys: number, bytes: number): Cost => ({
  kind: keys > FEW_KEYS ? "scan" : "read",
  work: readWork(1, Math.min(keys, FEW_KEYS), 0),
  bytes,
});

const write = (kind: Kind, keys: number, bytes: number): Cost => ({
  kind,
  work: writeWork(1, keys, bytes),
  bytes,
});

function sum(items: readonly { readonly length: number }[]): number {
  let bytes = 0;
  for (const { length } of items) bytes += length;
  return bytes;
}
