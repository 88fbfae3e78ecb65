/**
 * Checks requests against the store's API version. A version 2 store keeps each request within one
 * keyspace. Like TiKV it also serves version 1 transactions on TiDB's keys.
 */
import { EMPTY_KEY, hex, type Key, prefixEnd } from "../../base/bytes.ts";
import type { Ticket } from "../../base/ids.ts";
import {
  API_MISMATCH,
  type KeyMode,
  keyspaceOf,
  keyspaceRange,
  MAX_KEYSPACE_ID,
} from "../../base/keyspace.ts";
import { encodeMemcomparable } from "../../base/memcomparable.ts";
import { isMvccRead, isMvccWrite, refuseCall } from "../../mvcc/calls.ts";
import {
  APIVersion,
  APIVersionName,
  type Context,
  KeyError,
  KvPair,
} from "../../protocol/gen/kvrpcpb.ts";
import { type KeyMapping, mapRequestKeys } from "../../protocol/message-keys.ts";
import { TIKV_SERVICE, type TikvCall, type TikvReply } from "../../protocol/services.ts";
import { INVALID_ARGUMENT } from "../../protocol/status.ts";
import { columnFamily } from "../../raw/request.ts";
import { reply } from "../../region/turn.ts";
import type { AdmissionTurn } from "./turn.ts";

type Method = TikvCall["method"];

/**
 * The transactional methods that read, lock or delete user data. The others finish or inspect
 * transactions, which garbage collection does across keyspaces with version 1 requests.
 */
const DATA_METHODS: ReadonlySet<Method> = new Set<Method>([
  "KvGet",
  "KvBatchGet",
  "KvBufferBatchGet",
  "KvScan",
  "Coprocessor",
  "KvPrewrite",
  "KvPessimisticLock",
  "KvFlush",
  "KvImport",
  "KvDeleteRange",
  "UnsafeDestroyRange",
  "KvPrepareFlashbackToVersion",
  "KvFlashbackToVersion",
]);

const SHOWN_KEY_BYTES = 32;

export const apiVersionOf = ({ regionConfig }: AdmissionTurn): APIVersion =>
  regionConfig.raw.apiV2 === true ? APIVersion.V2 : APIVersion.V1;

/**
 * On a version 2 store: returns the call with raw keys in their stored form and with its keyspace
 * in the context, or answers it and returns undefined.
 */
export function admitKeys<Call extends TikvCall>(
  turn: AdmissionTurn,
  ticket: Ticket,
  call: Call,
): Call | undefined {
  const { method, request }: TikvCall = call;
  const context = "context" in request ? request.context : undefined;
  const version = context?.apiVersion ?? APIVersion.V1;
  const isRaw = method.startsWith("Raw");
  if (version === APIVersion.V2 || (version === APIVersion.V1 && !isRaw)) {
    if (!isRaw && !DATA_METHODS.has(method)) return call;
    if (context?.apiVersion === APIVersion.V2) {
      const confined = confine(call, context, isRaw ? "raw" : "transactional");
      if (typeof confined !== "string") return confined;
      refuseRequest(turn, ticket, method, confined);
      return undefined;
    }
    if (hasTidbKeys(call)) return call;
  }
  refuseVersion(turn, ticket, method, version);
  return undefined;
}

export function refuseVersion(
  turn: AdmissionTurn,
  ticket: Ticket,
  method: Method,
  version: APIVersion,
): void {
  const own =
    apiVersionOf(turn) === APIVersion.V2
      ? "2: connect with a keyspace (the option keyspace, or the flag --keyspace)"
      : "1";
  const text = `${API_MISMATCH}: the request has ${APIVersionName(version)}, the store has storage.api-version = ${own}`;
  refuseRequest(turn, ticket, method, text);
}

/** Returns the cause if a key lies outside the keyspace. */
function confine<Call extends TikvCall>(
  call: Call,
  context: Context,
  mode: KeyMode,
): Call | string {
  const { method, request }: TikvCall = call;
  if ("cf" in request && columnFamily(request.cf) !== "default") {
    return "API version 2 has only the default column family";
  }
  const { keyspace } = context;
  const named =
    keyspace?.case === "keyspaceId" && keyspace.value <= MAX_KEYSPACE_ID
      ? keyspace.value
      : undefined;
  // Older clients send no id. Their first key decides.
  let id = named;
  let outside: Key | undefined;
  // A plugin's own requests pass through here again.
  const encodes = mode === "raw" && method !== "RawCoprocessor";
  const stored = (key: Key): Key => (encodes ? encodeMemcomparable(key) : key);
  const key = (given: Key): Key => {
    const own = keyspaceOf(mode, given);
    id ??= own;
    if (own === undefined || own !== id) outside ??= given;
    return stored(given);
  };
  const range: KeyMapping["range"] = ({ start, end }) => ({
    start: key(start),
    end: id !== undefined && end === keyspaceRange(mode, id).end ? stored(end) : key(end),
  });
  const mapped = mapRequestKeys(call, { key, range });
  if (outside !== undefined) {
    const what =
      outside === EMPTY_KEY
        ? "an empty key or bound"
        : `key ${hex(outside.slice(0, SHOWN_KEY_BYTES) as Key)}`;
    return `API version 2: ${what} is outside the ${mode} keys of ${id === undefined ? "any keyspace" : `keyspace ${id}`}`;
  }
  if (id === named) return mapped;
  const completed = { ...context, keyspace: { case: "keyspaceId", value: id } };
  return { ...mapped, request: { ...mapped.request, context: completed } };
}

/** TiDB's keys start with `m` or `t`. Raw keyspaces lie between the two. */
function hasTidbKeys(call: TikvCall): boolean {
  let isTidb = true;
  const key = (given: Key): Key => {
    isTidb &&= given.startsWith("t") || given.startsWith("m");
    return given;
  };
  const range: KeyMapping["range"] = (given) => {
    const last = prefixEnd(key(given.start).slice(0, 1) as Key);
    isTidb &&= given.end !== EMPTY_KEY && given.end <= last;
    return given;
  };
  mapRequestKeys(call, { key, range });
  return isTidb;
}

/** Uses the response's error field: a batch of commands cannot carry a gRPC status. */
function refuseRequest(turn: AdmissionTurn, ticket: Ticket, method: Method, detail: string): void {
  if (isMvccRead(method) || isMvccWrite(method)) {
    reply(turn, ticket, refuseCall(method, { type: "invalid_request", detail }));
  } else if (method.startsWith("Raw") || method === "UnsafeDestroyRange") {
    const pairs = [KvPair.make({ error: KeyError.make({ abort: detail }) })];
    // Each response has one of these fields.
    const fields: object = { error: detail, pairs, kvs: pairs };
    const response = TIKV_SERVICE.methods[method].response.make(fields);
    reply(turn, ticket, { method, response } as TikvReply);
  } else {
    turn.effects.push({ type: "refuse", ticket, code: INVALID_ARGUMENT, message: detail });
  }
}
