/** Calls about garbage collection, for the unified scope or for one keyspace. */
import {
  GCBarrierInfo,
  GCState,
  GlobalGCBarrierInfo,
  KeyspaceScope,
} from "../../protocol/gen/pdpb.ts";
import type {
  AdvanceGCSafePointRequest,
  AdvanceTxnSafePointRequest,
  DeleteGCBarrierRequest,
  DeleteGlobalGCBarrierRequest,
  GetGCStateRequest,
  SetGCBarrierRequest,
  SetGlobalGCBarrierRequest,
  UpdateGCSafePointRequest,
  UpdateGCSafePointV2Request,
  UpdateServiceGCSafePointRequest,
  UpdateServiceSafePointV2Request,
} from "../../protocol/gen/pdpb.ts";
import { readUtf8, utf8Size, writeUtf8 } from "../../protocol/utf8.ts";
import { INVALID_ARGUMENT } from "../../protocol/status.ts";
import { header, propose, refuse, reply, secondsOf } from "../answer.ts";
import type { Answer, CallContext } from "../answer.ts";
import { expire, GC_WORKER, isClientGcMark, lowestService, NEVER } from "../safe-point.ts";
import type { Barrier, SafePointCommand, SafePoints } from "../safe-point.ts";
import { requestedScope, type ScopedRequest } from "./gc-scope.ts";
import { keyspaceScopes, safePointsOf, type Scope } from "../catalog/keyspace-gc.ts";
import { NULL_KEYSPACE_ID } from "../../base/keyspace.ts";
import { BUILT_IN_COLLECTOR } from "../../protocol/collector.ts";
import { isApiV2 } from "../catalog/stores.ts";
import { keyspaceById, listKeyspaces } from "../keyspaces/keyspaces.ts";

/** The TTL that means "no expiry" in requests and replies. */
const ENDLESS = 2n ** 63n - 1n;

export const getGcSafePoint = (context: CallContext): Answer =>
  reply("GetGCSafePoint", {
    header: header(context.catalog),
    safePoint: context.catalog.safePoints.gc,
  });

export const getGcSafePointV2 = (context: CallContext, request: ScopedRequest): Answer =>
  reply("GetGCSafePointV2", {
    header: header(context.catalog),
    safePoint: pointsFor(context, request).gc,
  });

export const getAllGcSafePointV2 = ({ catalog }: CallContext): Answer =>
  reply("GetAllGCSafePointV2", {
    header: header(catalog),
    gcSafePoints: keyspaceScopes(catalog).map((id) => ({
      keyspace: { case: "keyspaceId", value: id },
      gcSafePoint: safePointsOf(catalog, id).gc,
    })),
    revision: 0,
  });

/**
 * Also advances the transaction safe point. PD refuses a target beyond that point, but `GC` in
 * tagged releases of client-go makes only this call.
 */
export const updateGcSafePoint = (
  context: CallContext,
  request: UpdateGCSafePointRequest | UpdateGCSafePointV2Request,
): Answer =>
  proposeFor(context, request, {
    type: "advance_both",
    target: request.safePoint,
    now: secondsOf(context.now),
    ...checkOf(request),
  });

/**
 * The service `gc_worker` advances the transaction safe point. Any other service sets a barrier, or
 * removes it if the TTL is not positive.
 */
export function updateServiceGcSafePoint(
  context: CallContext,
  request: UpdateServiceGCSafePointRequest | UpdateServiceSafePointV2Request,
): Answer {
  const id = readUtf8(request.serviceId, 0, request.serviceId.length) ?? "";
  const now = secondsOf(context.now);
  if (id === "") return refuse(INVALID_ARGUMENT, "a service safe point has a service id in UTF-8");
  if (id === GC_WORKER) {
    if (request.ttl !== ENDLESS) {
      return refuse(INVALID_ARGUMENT, "TTL of gc_worker's service safe point must be infinity");
    }
    const target = request.safePoint;
    const command = { type: "advance_transaction", target, lenient: true, now } as const;
    return proposeFor(context, request, command);
  }
  if (request.ttl <= 0n) {
    return proposeFor(context, request, { type: "delete_barrier", id, global: false });
  }
  const expiresAt = expiry(request.ttl, now);
  const barrier = { id, timestamp: request.safePoint, expiresAt, global: false };
  return proposeFor(context, request, { type: "set_barrier", barrier, lenient: true });
}

/** Replies with the lowest service safe point, after the call has been applied. */
export function serviceSafePointReply(
  context: CallContext,
  request: ScopedRequest,
  method: "UpdateServiceGCSafePoint" | "UpdateServiceSafePointV2",
): Answer {
  const now = secondsOf(context.now);
  const lowest = lowestService(pointsFor(context, request), now);
  const serviceId = new Uint8Array(utf8Size(lowest.id));
  writeUtf8(lowest.id, serviceId, 0);
  return reply(method, {
    header: header(context.catalog),
    serviceId,
    ttl: remaining(lowest, now),
    minSafePoint: lowest.timestamp,
  });
}

export const advanceGcSafePoint = (
  context: CallContext,
  request: AdvanceGCSafePointRequest,
): Answer =>
  proposeFor(context, request, {
    type: "advance_gc",
    target: request.target,
    ...checkOf(request),
  });

const checkOf = (request: ScopedRequest): { readonly isUnchecked?: true } =>
  request.header?.callerComponent !== BUILT_IN_COLLECTOR ? { isUnchecked: true } : {};

export const advanceTxnSafePoint = (
  context: CallContext,
  request: AdvanceTxnSafePointRequest,
): Answer =>
  proposeFor(context, request, {
    type: "advance_transaction",
    target: request.target,
    lenient: false,
    now: secondsOf(context.now),
  });

export function setGcBarrier(
  context: CallContext,
  request: SetGCBarrierRequest | SetGlobalGCBarrierRequest,
  global: boolean,
): Answer {
  const { barrierId, barrierTs, ttlSeconds } = request;
  if (barrierId === "" || barrierId === GC_WORKER || ttlSeconds <= 0n) {
    return refuse(INVALID_ARGUMENT, "a barrier has a name of its own and a time to live");
  }
  const expiresAt = expiry(ttlSeconds, secondsOf(context.now));
  const barrier = { id: barrierId, timestamp: barrierTs, expiresAt, global };
  return proposeFor(context, request, { type: "set_barrier", barrier, lenient: false });
}

export const deleteGcBarrier = (
  context: CallContext,
  request: DeleteGCBarrierRequest | DeleteGlobalGCBarrierRequest,
  global: boolean,
): Answer =>
  proposeFor(context, request, { type: "delete_barrier", id: request.barrierId, global });

export const getGcState = (context: CallContext, request: GetGCStateRequest): Answer =>
  reply("GetGCState", {
    header: header(context.catalog),
    gcState: stateOf(context, requestedScope(context.catalog, request), request.excludeGcBarriers),
    globalGcBarriers: request.includeGlobalGcBarriers
      ? { barriers: globalBarriers(context) }
      : undefined,
  });

export const getAllGcStates = (
  context: CallContext,
  request: { readonly excludeGcBarriers: boolean; readonly excludeGlobalGcBarriers: boolean },
): Answer =>
  reply("GetAllKeyspacesGCStates", {
    header: header(context.catalog),
    gcStates: [
      stateOf(context, undefined, request.excludeGcBarriers),
      ...keyspaceStates(context, request.excludeGcBarriers),
    ],
    globalGcBarriers: request.excludeGlobalGcBarriers ? [] : globalBarriers(context),
  });

/** As in PD, a keyspace with unified GC is listed without safe points. */
const keyspaceStates = (context: CallContext, excludeBarriers: boolean): readonly GCState[] =>
  (isApiV2(context.catalog.stores) ? listKeyspaces(context.catalog.keyspaces) : []).map(
    ({ id, safePoints }) =>
      safePoints === undefined
        ? GCState.make({ keyspaceScope: { keyspace: { case: "keyspaceId", value: id } } })
        : stateOf(context, id, excludeBarriers),
  );

function globalBarriers(context: CallContext): GlobalGCBarrierInfo[] {
  const now = secondsOf(context.now);
  const { barriers } = expire(context.catalog.safePoints, now);
  return barriers.filter(({ global }) => global).map((barrier) => barrierInfo(barrier, now));
}

function stateOf(context: CallContext, scope: Scope, excludeBarriers: boolean): GCState {
  const now = secondsOf(context.now);
  const { keyspaces, safePoints } = context.catalog;
  const {
    gc,
    uncheckedFrom = 0n,
    transaction,
    barriers,
  } = keyspaceById(keyspaces, scope)?.safePoints ?? safePoints;
  return GCState.make({
    keyspaceScope: KeyspaceScope.make({
      keyspace: { case: "keyspaceId", value: scope ?? NULL_KEYSPACE_ID },
    }),
    isKeyspaceLevelGc: scope !== undefined,
    txnSafePoint: transaction,
    gcSafePoint: gc,
    uncheckedFrom,
    gcBarriers: excludeBarriers
      ? []
      : barriers
          .filter((one) => !one.global && one.expiresAt > now && !isClientGcMark(one))
          .map((barrier) => barrierInfo(barrier, now)),
  });
}

/** Global barriers and those of one scope have the same fields. */
export const barrierInfo = (barrier: Barrier, now: number): GCBarrierInfo & GlobalGCBarrierInfo =>
  GCBarrierInfo.make({
    barrierId: barrier.id,
    barrierTs: barrier.timestamp,
    ttlSeconds: remaining(barrier, now),
  });

/** An expired barrier counts as absent, also while the catalog still has it. */
export function infoOf(
  context: CallContext,
  barrier: Barrier | undefined,
): (GCBarrierInfo & GlobalGCBarrierInfo) | undefined {
  const now = secondsOf(context.now);
  const isAbsent = barrier === undefined || barrier.expiresAt <= now || isClientGcMark(barrier);
  return isAbsent ? undefined : barrierInfo(barrier, now);
}

const expiry = (ttl: bigint, now: number): number =>
  ttl > BigInt(NEVER - now) ? NEVER : now + Number(ttl);

const remaining = (barrier: Barrier, now: number): bigint =>
  barrier.expiresAt === NEVER ? ENDLESS : BigInt(Math.max(barrier.expiresAt - now, 0));

const pointsFor = ({ catalog }: CallContext, request: ScopedRequest): SafePoints =>
  safePointsOf(catalog, requestedScope(catalog, request));

function proposeFor(
  { catalog }: CallContext,
  request: ScopedRequest,
  command: SafePointCommand,
): Answer {
  const keyspace = requestedScope(catalog, request);
  return propose({ type: "safe_point", command, ...(keyspace === undefined ? {} : { keyspace }) });
}
