/** What the senders of raw writes have in common. */
import { EMPTY_BYTES } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import {
  type Context,
  KvPair,
  RawBatchDeleteRequest,
  RawBatchPutRequest,
  RawCASRequest,
  RawDeleteRangeRequest,
  RawDeleteRequest,
  RawPutRequest,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { ClientError } from "../errors.ts";
import { REPEATABLE, type SendOptions } from "../routing/send-options.ts";
import type { FencedWrite } from "../routing/write-fence.ts";
import type { Change } from "./change.ts";

export type KeysMethod = "RawPut" | "RawDelete" | "RawBatchPut" | "RawBatchDelete";
export type KeysCall = Extract<TikvCall, { readonly method: KeysMethod }>;
export type RangeCall = Extract<TikvCall, { readonly method: "RawDeleteRange" }>;
type SwapCall = Extract<TikvCall, { readonly method: "RawCompareAndSwap" }>;

/** TiKV serializes a write with `compareAndSwap` only if it has this flag. */
const forCas = true;

export const keyCallOf = (context: Context, cf: string, { key, value, ttl }: Change): KeysCall =>
  value === undefined
    ? { method: "RawDelete", request: RawDeleteRequest.make({ context, key, cf, forCas }) }
    : { method: "RawPut", request: RawPutRequest.make({ context, key, value, cf, ttl, forCas }) };

/** `changes` are all deletions, or all puts with one TTL. */
export function batchCallOf(context: Context, cf: string, changes: readonly Change[]): KeysCall {
  const fields = { context, cf, forCas };
  if (changes[0]!.value === undefined) {
    const keys = changes.map(({ key }) => key);
    return { method: "RawBatchDelete", request: RawBatchDeleteRequest.make({ ...fields, keys }) };
  }
  const pairs = changes.map(({ key, value }) => KvPair.make({ key, value: value! }));
  const ttls = [changes[0]!.ttl];
  return { method: "RawBatchPut", request: RawBatchPutRequest.make({ ...fields, pairs, ttls }) };
}

export const swapCallOf = (context: Context, cf: string, change: Change): SwapCall => ({
  method: "RawCompareAndSwap",
  request: RawCASRequest.make({
    context: withoutSignal(context),
    key: change.key,
    value: change.value!,
    previousNotExist: change.expected!.value === undefined,
    previousValue: change.expected!.value ?? EMPTY_BYTES,
    cf,
    ttl: change.ttl,
  }),
});

export const rangeCallOf = (context: Context, cf: string, part: KeyRange): RangeCall => ({
  method: "RawDeleteRange",
  request: RawDeleteRangeRequest.make({
    context: withoutSignal(context),
    startKey: part.start,
    endKey: part.end,
    cf,
  }),
});

/** An overloaded store then refuses the call only if its timeout is short. */
const withoutSignal = (context: Context): Context =>
  context.signalAgeMs === 0 ? context : { ...context, signalAgeMs: 0 };

/** Whether a request has failed because of what it contains. */
export const isRefusal = (error: unknown): boolean =>
  error instanceof ClientError && (error.reason === "refused" || error.reason === "misuse");

/** Whether `write` has lost an attempt besides those that it inherited from `parent`. */
export const hasLostOwnAttempt = (write: FencedWrite, parent: FencedWrite | undefined): boolean =>
  write.lost.length > (parent?.lost.length ?? 0);

export const fencedOptions = (write: FencedWrite): SendOptions => ({
  timeoutMs: REPEATABLE.timeoutMs,
  repeatable: true,
  isFenced: true,
  write,
});

/** `error` is the field of a raw response, which is empty after a success. */
export function throwIfRefused(error: string): void {
  if (error !== "") throw new ClientError("refused", error);
}
