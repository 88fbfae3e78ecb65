/**
 * Copies messages between the client and the store, so that the application never holds bytes of a
 * memtable or of the block cache. Frequent requests need no copy: keys are strings, and the client
 * has already copied the values that it writes.
 */
import { GetResponse, type KvPair } from "../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall, TikvReply } from "../engine/protocol/services.ts";

/** Undefined if a caller's `lockTtlMs` is too large for the protocol. */
export function copyOfRequest({ method, request }: TikvCall): unknown {
  switch (method) {
    case "KvGet":
    case "KvBatchGet":
    case "KvScan":
    case "KvCommit":
      return request;
    case "KvPrewrite":
    case "KvPessimisticLock":
      return Number.isSafeInteger(request.lockTtl) ? request : undefined;
    case "KvTxnHeartBeat":
      return Number.isSafeInteger(request.adviseLockTtl) ? request : undefined;
    default:
      return copyOf(request);
  }
}

export function copyOfResponse({ method, response }: TikvReply): unknown {
  switch (method) {
    case "KvPrewrite":
    case "KvCommit":
      return response;
    case "KvGet":
      return copyOfGet(response);
    case "KvBatchGet":
    case "KvScan":
      return { ...response, pairs: copyOfPairs(response.pairs) };
    default:
      return copyOf(response);
  }
}

export function copyOfGet(response: GetResponse): GetResponse {
  const { regionError, error, notFound, commitTs, expiresAtMs } = response;
  const value = new Uint8Array(response.value);
  return GetResponse.make({ regionError, error, value, notFound, commitTs, expiresAtMs });
}

/** The values share one buffer, as those of a decoded message do. */
export function copyOfPairs(pairs: readonly KvPair[]): KvPair[] {
  const buffer = new ArrayBuffer(pairs.reduce((sum, { value }) => sum + value.length, 0));
  let offset = 0;
  return pairs.map((pair) => {
    const value = new Uint8Array(buffer, offset, pair.value.length);
    value.set(pair.value);
    offset += value.length;
    const { error, key, commitTs, expiresAt, startTs, isDeleted, expiresAtMs } = pair;
    return { error, key, value, commitTs, expiresAt, startTs, isDeleted, expiresAtMs };
  });
}

export function copyOf<T>(field: T): T {
  if (typeof field !== "object" || field === null) return field;
  if (field instanceof Uint8Array) return new Uint8Array(field) as T;
  if (Array.isArray(field)) return field.map(copyOf) as T;
  if (field instanceof Map) return new Map([...field].map(copyOf)) as T;
  const message = { ...field };
  for (const name of Object.keys(message) as (keyof T)[]) message[name] = copyOf(message[name]);
  return message;
}
