/** Estimates the sizes of messages without encoding them. */
import type { Key } from "../base/bytes.ts";
import type { KvPair, LockInfo, PrewriteRequest } from "./gen/kvrpcpb.ts";
import { batchesOf } from "./pair-batches.ts";

/** The allowance for the tag and length of a field. */
const FIELD_BYTES = 4;

/** The approximate encoded size of any response. */
export function responseBytes(response: unknown): number {
  // Gets and scans are nearly all calls, and need no walk over their fields.
  const reply = response as { value?: Uint8Array };
  if (reply.value !== undefined) return reply.value.length;
  return hasPairs(reply) ? replyPairsBytes(reply, 2 * FIELD_BYTES) : fieldBytes(response);
}

/** A reply with a list of pairs. The following functions make no objects for those in batches. */
export type PairsReply =
  { readonly kvs: readonly KvPair[] } | { readonly pairs: readonly KvPair[] };

export const hasPairs = (response: object): response is PairsReply =>
  "pairs" in response || "kvs" in response;

export const pairsOfReply = (reply: PairsReply): readonly KvPair[] =>
  "kvs" in reply ? reply.kvs : reply.pairs;

export const pairCount = (reply: PairsReply): number =>
  batchesOf(reply)?.reduce((sum, { count }) => sum + count, 0) ?? pairsOfReply(reply).length;

/** As `payloadBytes`. */
export const replyPayloadBytes = (reply: PairsReply): number =>
  batchesOf(reply)?.reduce((sum, { keys, valueBytes }) => sum + keys.length + valueBytes, 0) ??
  payloadBytes(pairsOfReply(reply));

/** As `pairsBytes`. */
export const replyPairsBytes = (reply: PairsReply, extraBytes: number): number =>
  batchesOf(reply) === undefined
    ? pairsBytes(pairsOfReply(reply), extraBytes)
    : replyPayloadBytes(reply) + extraBytes * pairCount(reply);

/** Keys and values only. */
export function payloadBytes(pairs: readonly Pick<KvPair, "key" | "value">[]): number {
  let bytes = 0;
  for (const { key, value } of pairs) bytes += key.length + value.length;
  return bytes;
}

/** A key of a request, with its value if it has one. */
export type Item = Key | Pick<KvPair, "key" | "value">;

export const keyOfItem = (item: Item): Key => (typeof item === "string" ? item : item.key);

export function itemBytes(items: readonly Item[]): number {
  let bytes = 0;
  for (const item of items)
    bytes += typeof item === "string" ? item.length : item.key.length + item.value.length;
  return bytes;
}

/** Keys, values and the locks reported in their place, plus `extraBytes` for each pair and lock. */
export function pairsBytes(pairs: readonly KvPair[], extraBytes: number): number {
  let bytes = 0;
  for (const { key, value, error } of pairs) {
    bytes += extraBytes + key.length + value.length;
    if (error?.locked !== undefined) bytes += lockBytes(error.locked, extraBytes);
  }
  return bytes;
}

export function lockBytes(lock: LockInfo, extraBytes: number): number {
  let bytes = extraBytes + lock.key.length + lock.primaryLock.length;
  for (const { length } of lock.secondaries) bytes += length;
  for (const holder of lock.sharedLockInfos) bytes += lockBytes(holder, extraBytes);
  return bytes;
}

function fieldBytes(value: unknown): number {
  if (typeof value === "string" || value instanceof Uint8Array) return value.length + FIELD_BYTES;
  if (typeof value !== "object" || value === null) return FIELD_BYTES;
  let bytes = 0;
  for (const field of Object.values(value)) bytes += fieldBytes(field);
  return bytes;
}

/** The most keys that a prewrite with a range deletes. */
export const MAX_RANGE_KEYS = 4096;

/** The only mutation of a prewrite with a range stands for the keys that `txn_size` announces. */
export const keysPerMutation = ({ range, txnSize }: PrewriteRequest): number =>
  range === undefined ? 1 : Math.min(Number(txnSize), MAX_RANGE_KEYS) || MAX_RANGE_KEYS;
