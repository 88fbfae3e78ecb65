/**
 * Decides whether a caller may make a call. Both drivers ask before a request reaches a state
 * machine, and only on a node with permissions, so the machines know nothing of users.
 */
import { unreachable } from "../base/assert.ts";
import { EMPTY_KEY } from "../base/bytes.ts";
import { MAX_KEYSPACE_ID } from "../base/keyspace.ts";
import type { ChangeDataRequest } from "../protocol/gen/cdcpb.ts";
import type { RangeRequest } from "../protocol/gen/etcdserverpb.ts";
import type { GetRequest } from "../protocol/gen/meta_storagepb.ts";
import type { DeleteGCBarrierRequest } from "../protocol/gen/pdpb.ts";
import type { TikvCall } from "../protocol/services.ts";
import { checkKeys, checkSubscription } from "./keys.ts";
import { METHOD_CLASSES, type MethodClass } from "./methods.ts";
import { ADMIN_ROLE, GC_ROLE } from "./policy.ts";
import type { Rights } from "./rights.ts";
import type { Denial, Refusal, Verdict } from "./verdict.ts";

/** The classes that do not depend on the request. HTTP routes and peer connections have these. */
export type CallerClass = Extract<MethodClass, "anyone" | "user" | "admin" | "node">;

const ETCD_RANGE = "/etcdserverpb.KV/Range";
/** Where client-go reads the transaction safe point, if it does not ask PD for it. */
const SAFE_POINT_KEY = /^(\/keyspaces\/tidb\/\d+)?\/tidb\/store\/gcworker\/saved_safe_point$/;
const META_STORAGE_GET = "/meta_storagepb.MetaStorage/Get";
/** Where PD's Go client looks for the addresses of PD's microservices. */
const DISCOVERY_PREFIX = /^\/ms\/\d+\//;
const DEFAULT_KEYSPACE_ID = 0;
const ADD_USER = "an administrator can add the user with rutile ctl user add NAME ROLE";

/** `request` is the decoded message of the method at `path`. */
export function authorize(rights: Rights, path: string, request: unknown): Verdict {
  const needed = METHOD_CLASSES.get(path);
  const allowed = { type: "allowed", request } as const;
  if (needed === undefined || needed === "anyone" || needed === "user" || needed === "node")
    return checkCaller(rights, needed) ?? allowed;
  if (rights.kind !== "user") return checkCaller(rights, "admin") ?? allowed;
  switch (needed) {
    case "read":
    case "write":
      return checkKeys(rights, needed, withoutAdminFields(callAt(path, request)));
    case "resolve":
      return rights.hasGcRole ? allowed : checkKeys(rights, "read", callAt(path, request));
    case "feed":
      return checkSubscription(rights, request as ChangeDataRequest);
    case "barrier":
      return rights.hasGcRole ? allowed : ownBarrier(rights, request as DeleteGCBarrierRequest);
    case "gc":
      return rights.hasGcRole ? allowed : lacks(rights, `the role ${GC_ROLE}`);
    case "admin":
    case "change":
      if (path === ETCD_RANGE && readsSafePoint(request as RangeRequest)) return allowed;
      if (path === META_STORAGE_GET && discoversServices(request as GetRequest)) return allowed;
      return lacks(rights, `the role ${ADMIN_ROLE}`);
    default:
      return unreachable(needed);
  }
}

/** Undefined if the caller is of class `needed`. What has no class is refused, even to nodes. */
export function checkCaller(rights: Rights, needed: CallerClass | undefined): Refusal | undefined {
  const { kind } = rights;
  if (needed === undefined) return lacks(rights, "a right to this call, which has no class");
  if (needed === "anyone" || kind === "node") return undefined;
  if (needed === "node") return lacks(rights, "the certificate of a node");
  if (kind === "undecided") return { type: "undecided" };
  if (kind === "unknown")
    return { ...lacks(rights, "an entry in the access policy"), hint: ADD_USER };
  return kind === "admin" || needed === "user"
    ? undefined
    : lacks(rights, `the role ${ADMIN_ROLE}`);
}

const lacks = ({ name }: Rights, right: string): Denial => ({
  type: "denied",
  user: name,
  right,
  keys: "",
});

const callAt = (path: string, request: unknown): TikvCall =>
  ({ method: path.slice(path.lastIndexOf("/") + 1), request }) as TikvCall;

/** Only administrators may have a store write or ingest a backup's file, or record a mark. */
function withoutAdminFields(call: TikvCall): TikvCall {
  if (call.method === "RawBatchPut" && call.request.file !== undefined)
    return { ...call, request: { ...call.request, file: undefined, range: undefined } };
  if (call.method !== "KvScan" && call.method !== "RawScan") return call;
  if (call.request.file === undefined) return call;
  const file = { ...call.request.file, location: undefined, mark: 0n };
  return { method: call.method, request: { ...call.request, file } } as TikvCall;
}

const readsSafePoint = ({ key, rangeEnd }: RangeRequest): boolean =>
  rangeEnd === EMPTY_KEY && SAFE_POINT_KEY.test(key);

function discoversServices({ key, rangeEnd }: GetRequest): boolean {
  const prefix = DISCOVERY_PREFIX.exec(key)?.[0];
  return prefix !== undefined && (rangeEnd === EMPTY_KEY || rangeEnd.startsWith(prefix));
}

/** The id gets the user's name in front, so that nobody can move or delete another's barrier. */
function ownBarrier(rights: Rights, request: DeleteGCBarrierRequest): Verdict {
  const named = request.keyspaceScope?.keyspace;
  if (named !== undefined && named.case !== "keyspaceId")
    return lacks(rights, `the role ${GC_ROLE}`);
  // The default keyspace shares its safe points with the keys outside all keyspaces.
  const id =
    named === undefined || named.value > MAX_KEYSPACE_ID ? DEFAULT_KEYSPACE_ID : named.value;
  if (!rights.keyspaces.has(id) && !(id === DEFAULT_KEYSPACE_ID && rights.keyspaces.has(undefined)))
    return lacks(rights, `read access to transactional data in keyspace ${id}`);
  const prefix = `user/${encodeURIComponent(rights.name)}/`;
  // A forwarded call is checked twice.
  const isOwn = request.barrierId.startsWith(prefix);
  return {
    type: "allowed",
    request: isOwn ? request : { ...request, barrierId: prefix + request.barrierId },
  };
}
