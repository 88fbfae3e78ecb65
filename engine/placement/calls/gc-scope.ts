/** Which safe points a call about garbage collection means. */
import { keyFromBytes } from "../../base/bytes.ts";
import { MAX_KEYSPACE_ID } from "../../base/keyspace.ts";
import type { KeyspaceScope, PdMethods, RequestHeader } from "../../protocol/gen/pdpb.ts";
import type { Catalog } from "../catalog/catalog.ts";
import { GC_WORKER } from "../safe-point.ts";
import { isApiV2 } from "../catalog/stores.ts";
import { type Scope, scopeOf } from "../catalog/keyspace-gc.ts";
import { keyspaceById } from "../keyspaces/keyspaces.ts";
import type { PlacementCall } from "../types.ts";
import { type Answer, failure } from "../answer.ts";

/** Each generation of calls names its keyspace differently, and the first names none. */
export interface ScopedRequest {
  readonly header: RequestHeader | undefined;
  readonly keyspace?: KeyspaceScope["keyspace"];
  readonly keyspaceScope?: KeyspaceScope | undefined;
}

export const requestedScope = (catalog: Catalog, request: ScopedRequest): Scope =>
  scopeOf(catalog, keyspaceIdOf(request));

/** Undefined if the call may proceed. */
export function checkScope(
  catalog: Catalog,
  { method, request }: PlacementCall,
): Answer | undefined {
  switch (method) {
    case "AdvanceGCSafePoint":
    case "AdvanceTxnSafePoint":
    case "UpdateGCSafePointV2":
      return check(catalog, method, request, true);
    case "UpdateServiceSafePointV2":
      return check(catalog, method, request, keyFromBytes(request.serviceId) === GC_WORKER);
    case "GetGCSafePointV2":
    case "GetGCState":
    case "SetGCBarrier":
    case "DeleteGCBarrier":
      return check(catalog, method, request, false);
    default:
      return undefined;
  }
}

function check(
  catalog: Catalog,
  method: keyof PdMethods,
  request: ScopedRequest,
  advances: boolean,
): Answer | undefined {
  if (!isApiV2(catalog.stores)) return undefined;
  if (namedBy(request)?.case === "keyspaceIdentity") {
    return failure(catalog, method, "invalid_value", "API version 3 is not supported");
  }
  const id = keyspaceIdOf(request);
  if (id === undefined) return undefined;
  const keyspace = keyspaceById(catalog.keyspaces, id);
  if (keyspace === undefined)
    return failure(catalog, method, "entry_not_found", `keyspace ${id} does not exist`);
  if (!advances || keyspace.safePoints !== undefined) return undefined;
  // The caller has resolved the locks of its own keyspace only.
  const message = `[PD:gc:ErrGCOnInvalidKeyspace]keyspace ${keyspace.meta.name} has no keyspace-level GC`;
  return failure(catalog, method, "unknown", message);
}

const namedBy = (request: ScopedRequest): KeyspaceScope["keyspace"] =>
  request.keyspace ?? request.keyspaceScope?.keyspace;

function keyspaceIdOf(request: ScopedRequest): number | undefined {
  const named = namedBy(request);
  return named?.case === "keyspaceId" && named.value <= MAX_KEYSPACE_ID ? named.value : undefined;
}
