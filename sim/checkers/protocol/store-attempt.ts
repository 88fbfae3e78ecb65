/** A recorded request to a store. */
import { EMPTY_KEY, inRange, type Key } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import type { ScanRequest } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import type { Attempt } from "./search.ts";

export interface StoreAttempt extends Attempt {
  /** The range of the addressed region, in user keys. */
  readonly bounds: KeyRange;
  /** The store has answered that it did not execute the request. */
  isRejected: boolean;
  /** The store's `max_ts` when the reply arrived, unless it had restarted. */
  maxTs: bigint | undefined;
  /** The store's time for raw values at the request and at the reply. */
  readonly sentMs: number;
  answeredMs: number;
}

export const overlap = (a: Attempt, b: Attempt): boolean => a.start < b.end && b.start < a.end;

/** The keys that a request lists; none if it covers a range. */
export function namedKeys({ request }: TikvCall): readonly Key[] {
  if ("mutations" in request) return request.mutations.map(({ key }) => key);
  if ("pairs" in request) return request.pairs.map(({ key }) => key);
  if ("keys" in request) return request.keys;
  if ("key" in request) return [request.key];
  if ("primaryKey" in request) return [request.primaryKey];
  return "primaryLock" in request ? [request.primaryLock] : [];
}

/** The keys that a request lists, or those of `all` in its range and region. */
export function coveredKeys({ call, bounds }: StoreAttempt, all: readonly Key[]): readonly Key[] {
  const named = namedKeys(call);
  if (named.length > 0) return named;
  const {
    startKey = EMPTY_KEY,
    endKey = EMPTY_KEY,
    reverse,
  } = call.request as Partial<ScanRequest>;
  return all.filter(
    (key) =>
      inRange(key, bounds.start, bounds.end) &&
      (reverse === true ? key >= endKey && key < startKey : inRange(key, startKey, endKey)),
  );
}
