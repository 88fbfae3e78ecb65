/** Checks the keys of a request to a store against a user's grants. */
import { EMPTY_KEY, type Key, keyAfter } from "../base/bytes.ts";
import { type KeyMode, keyspaceOf, keyspaceRange, stripPrefix } from "../base/keyspace.ts";
import { EVERYWHERE, type KeyRange } from "../base/range.ts";
import { placeOfKey } from "../base/tuple-text.ts";
import { decodeKey } from "../mvcc/keys.ts";
import type { ChangeDataRequest } from "../protocol/gen/cdcpb.ts";
import {
  APIVersion,
  type CheckTxnStatusRequest,
  Context,
  type GetRequest,
  type KeyRange as RequestRange,
} from "../protocol/gen/kvrpcpb.ts";
import { mapRequestKeys } from "../protocol/message-keys.ts";
import { PROBE_SOURCE } from "../protocol/request-source.ts";
import type { TikvCall } from "../protocol/services.ts";
import { columnFamily } from "../raw/request.ts";
import { type Access, covers, type Rights } from "./rights.ts";
import { type Denial, describeKey, describeRange, type Verdict } from "./verdict.ts";

const NO_KEYSPACE = "the request names no keyspace: pass --keyspace, or the client's option for it";
const MAX_PLACE_BYTES = 256;

export function checkKeys(rights: Rights, access: Access, call: TikvCall): Verdict {
  const { method, request } = call;
  const mode: KeyMode = method.startsWith("Raw") ? "raw" : "transactional";
  const granted = rights[mode][access];
  const isV2 = "context" in request && request.context?.apiVersion === APIVersion.V2;
  let denial: Denial | undefined;
  // Even a lock on a key that the user may write can have a primary key that it may only read.
  const isReader = mode === "transactional" && !rights.hasGcRole && hasReadOnlyKeys(rights);
  const range = (needed: KeyRange): KeyRange => {
    if (!covers(granted, needed)) denial ??= denialOf(rights, access, mode, needed, isV2);
    return needed;
  };
  const key = (needed: Key): Key => range({ start: needed, end: keyAfter(needed) }).start;
  // A commit's primary key is an optional hint, and is not touched.
  if (method === "KvCommit") request.keys.forEach(key);
  else mapRequestKeys(call, { key, range });
  const beyond = reachOf(call, isV2);
  if (beyond !== undefined) range(beyond);

  if (denial !== undefined) {
    if (method === "KvGet" && isProbe(rights, request)) return { ...denial, isExpected: true };
    const query =
      method === "KvCheckTxnStatus" ? statusQuery(rights, request, isReader) : undefined;
    return query === undefined ? denial : { type: "allowed", request: query };
  }
  const isRegionWide =
    (method === "KvResolveLock" || method === "KVPessimisticRollback") && request.keys.length === 0;
  if (!isRegionWide)
    return { type: "allowed", request: isReader ? asReader(rights, request) : request };
  if (request.ranges.length > 0) return { type: "allowed", request: asReader(rights, request) };
  // The region may hold the locks of other users.
  if (granted.length === 0) return denialOf(rights, access, mode, EVERYWHERE, isV2);
  return { type: "allowed", request: asReader(rights, { ...request, ranges: onWire(granted) }) };
}

const hasReadOnlyKeys = ({ transactional: { read, write } }: Rights): boolean =>
  read.some(({ start, end }, i) => write[i]?.start !== start || write[i].end !== end);

const onWire = (ranges: readonly KeyRange[]): readonly RequestRange[] =>
  ranges.map(({ start, end }) => ({ startKey: start, endKey: end }));

/** Tells the store not to believe the request about locks that the user may only read. */
function asReader({ transactional }: Rights, request: object): object {
  const { context } = request as { readonly context?: Context };
  // A store refuses a request without a context.
  if (context === undefined) return request;
  const reader = { writable: onWire(transactional.write) };
  return { ...request, context: Context.make({ ...context, reader }) };
}

/** A store sends the whole region if a bound is no encoded key. */
export function checkSubscription(rights: Rights, request: ChangeDataRequest): Verdict {
  const [start, end] = [request.startKey, request.endKey].map((bound) =>
    bound === EMPTY_KEY ? bound : decodeKey(bound),
  );
  const range = start === undefined || end === undefined ? EVERYWHERE : { start, end };
  const kind = request.request?.case ?? "register";
  return kind !== "register" || covers(rights.transactional.read, range)
    ? { type: "allowed", request }
    : denialOf(rights, "read", "transactional", range, rights.needsKeyspace);
}

/**
 * A subspace's write asks for the definition of a collection under each shorter prefix. Only such a
 * key above one of the user's own grants counts, so that the mark cannot hide another attempt.
 */
const isProbe = ({ transactional }: Rights, { context, key }: GetRequest): boolean =>
  context?.requestSource === PROBE_SOURCE &&
  key.endsWith("\xfe") &&
  transactional.write.some(({ start }) => start.startsWith(key.slice(0, -1)));

/** What a request can read or write beyond the keys that it names. */
function reachOf({ method, request }: TikvCall, isV2: boolean): KeyRange | undefined {
  // The other column families hold the locks and commit records of transactions.
  if ("cf" in request && (columnFamily(request.cf) ?? "default") !== "default") return EVERYWHERE;
  // An index lookup reads rows outside the ranges. There are none with API version 2.
  if (method === "Coprocessor") return isV2 ? undefined : EVERYWHERE;
  if (method !== "RawCoprocessor") return undefined;
  // A plugin may use any key of the region. The store confines it to the keyspace of its ranges.
  const id = isV2 ? keyspaceOf("raw", request.ranges[0]?.startKey ?? EMPTY_KEY) : undefined;
  return id === undefined ? EVERYWHERE : keyspaceRange("raw", id);
}

/**
 * A lock within a user's prefix may have its primary outside. The user may then ask for the status
 * of that transaction, but can neither roll it back nor push its commit timestamp. A reader hears
 * that it is alive, until the finisher has resolved the lock that the reader met.
 */
function statusQuery(
  rights: Rights,
  request: CheckTxnStatusRequest,
  isReader: boolean,
): object | undefined {
  const { keyspaces } = rights;
  const waits = isReader && request.context !== undefined;
  if ((request.rollbackIfNotExist && !waits) || request.forceSyncCommit) return undefined;
  if (!keyspaces.has(undefined) && !keyspaces.has(keyspaceOf("transactional", request.primaryKey)))
    return undefined;
  const query = { ...request, currentTs: 0n, callerStartTs: 0n, verifyIsPrimary: true };
  return waits ? asReader(rights, query) : query;
}

function denialOf(
  { name, needsKeyspace }: Rights,
  access: Access,
  mode: KeyMode,
  { start, end }: KeyRange,
  isV2: boolean,
): Denial {
  const id = isV2 ? keyspaceOf(mode, start) : undefined;
  const prefix = id === undefined ? EMPTY_KEY : keyspaceRange(mode, id).start;
  const shown = { start: stripPrefix(prefix, start), end: stripPrefix(prefix, end) };
  return {
    type: "denied",
    user: name,
    right: `${access} access to ${mode} data${id === undefined ? "" : ` in keyspace ${id}`}`,
    keys: end === keyAfter(start) ? describeKey(shown.start) : describeRange(shown),
    place: placeOfKey(shown.start.slice(0, MAX_PLACE_BYTES) as Key),
    ...(needsKeyspace && id === undefined && { hint: NO_KEYSPACE }),
  };
}
