/**
 * Rewrites the keys in requests to stores and in their responses. kvproto gives a field of one name
 * the same meaning in all these messages, so fields are found by name.
 */
import { EMPTY_KEY, type Key } from "../base/bytes.ts";
import type { KeyRange } from "../base/range.ts";
import type { TikvCall, TikvReply } from "./services.ts";

export interface KeyMapping {
  key(key: Key): Key;
  /** `start` is the lower bound, also in a reverse scan. */
  range(range: KeyRange): KeyRange;
}

type Message = Readonly<Record<string, unknown>>;
type FieldKind = "key" | "message" | "startKey" | "start";

const named = (kind: FieldKind, names: string): readonly (readonly [string, FieldKind])[] =>
  names.split(" ").map((name) => [name, kind]);

/** Region descriptors and region errors are left out: their borders are encoded keys. */
export const KEY_FIELDS: ReadonlyMap<string, FieldKind> = new Map([
  ...named("key", "key keys primary primaryKey primaryLock secondaries splitKey splitKeys"),
  ...named("key", "lockKey deadlockKey"),
  ...named("startKey", "startKey"),
  ...named("start", "start"),
  ...named("message", "mutations pairs kvs range ranges keyRange tasks batchResponses entries"),
  ...named("message", "error errors lock locks locked lockInfo sharedLockInfos info mvcc mvccInfo"),
  ...named("message", "conflict alreadyExist deadlock waitChain commitTsExpired txnNotFound"),
  ...named("message", "assertionFailed primaryMismatch txnLockNotFound lockUpgradeConflict"),
  ...named("message", "sharedLockLost debugInfo"),
]);

export function mapRequestKeys<Call extends TikvCall>(call: Call, mapping: KeyMapping): Call {
  const { method, request }: TikvCall = call;
  const mapped = mapMessage(request, mapping, "reverse" in request && request.reverse);
  // `primaryKey` and `splitKey` are optional. Empty means absent, so they must then stay empty.
  if (method === "KvCommit" && request.primaryKey === EMPTY_KEY) mapped["primaryKey"] = EMPTY_KEY;
  if (method === "SplitRegion" && request.splitKeys.length > 0) mapped["splitKey"] = EMPTY_KEY;
  return { ...call, request: mapped } as unknown as Call;
}

export const mapResponseKeys = <Response extends TikvReply["response"]>(
  response: Response,
  mapping: KeyMapping,
): Response => mapMessage(response, mapping, false) as unknown as Response;

function mapMessage(
  message: object,
  mapping: KeyMapping,
  reverse: boolean,
): Record<string, unknown> {
  const copy = { ...(message as Message) };
  for (const name of Object.keys(copy)) {
    const kind = KEY_FIELDS.get(name);
    if (kind === undefined) continue;
    const value = copy[name];
    if (kind === "key") {
      copy[name] = Array.isArray(value)
        ? value.map((key: Key) => mapping.key(key))
        : mapping.key(value as Key);
    } else if (kind !== "message") {
      const other = kind === "start" ? "end" : "endKey";
      const [lower, upper] = reverse ? [other, kind] : [kind, other];
      const range = mapping.range({ start: copy[lower] as Key, end: copy[upper] as Key });
      copy[lower] = range.start;
      copy[upper] = range.end;
    } else if (Array.isArray(value)) {
      copy[name] = value.map((item: object) => mapMessage(item, mapping, reverse));
    } else if (typeof value === "object") {
      copy[name] = mapMessage(value as object, mapping, reverse);
    }
  }
  return copy;
}
