/** The model of PD's safe points and GC barriers, in all three generations of their RPCs. */
import { keyFromBytes } from "../../../../engine/base/bytes.ts";
import type { ScopedRequest } from "../../../../engine/placement/calls/gc-scope.ts";
import type { PlacementCall } from "../../../../engine/placement/types.ts";
import { INVALID_ARGUMENT } from "../../../../engine/protocol/status.ts";
import { ANY, type Expected } from "../match.ts";
import type { Attempt, Model } from "../search.ts";

/** One GC scope, with the external timestamp and the global barriers that all scopes share. */
export interface SafePointState {
  /** The id of the keyspace; `NULL_KEYSPACE_ID` for the unified GC, which is the first scope. */
  readonly id: number;
  /** False for a keyspace that uses the unified GC. */
  readonly isKeyspaceLevel: boolean;
  readonly gc: bigint;
  readonly txn: bigint;
  readonly external: bigint;
  /** The barriers, by id. None expires during a history. */
  readonly barriers: readonly Barrier[];
}

interface Barrier {
  readonly id: string;
  readonly isGlobal: boolean;
  readonly ts: bigint;
  readonly ttl: bigint;
}

type Scopes = readonly SafePointState[];
type Change = [state: SafePointState, reply: Expected];

export const FOREVER: bigint = 2n ** 63n - 1n;
export const PD_OK: Expected = { header: { clusterId: ANY } };
export const BAD_ARGUMENT: Expected = { code: INVALID_ARGUMENT, message: ANY };

export const pdError = (message: RegExp): Expected => ({
  header: { clusterId: ANY, error: { type: Boolean, message } },
});

/** Timestamps above `lastIssued` must be far ahead of the oracle. */
export const gcModel = (
  initial: Scopes,
  lastIssued: bigint,
): Model<Scopes, Attempt<PlacementCall>> => ({
  initial,
  isRead: ({ call }) => call.method.startsWith("Get"),
  transitions(before, { call }) {
    const { target, safePoint, barrierTs, timestamp, ttl } = call.request as Partial<
      Record<string, bigint>
    >;
    const isAhead =
      (target ?? safePoint ?? barrierTs ?? timestamp ?? 0n) > lastIssued && ttl !== 0n;
    const [state, reply] = isAhead
      ? [before, pdError(/ahead of|larger than/)]
      : executeInScope(before, call);
    return [{ state, expected: "code" in reply ? reply : { ...PD_OK, ...reply } }];
  },
});

function executeInScope(scopes: Scopes, call: PlacementCall): [Scopes, Expected] {
  const { method, request } = call;
  if (method.startsWith("GetAll")) return [scopes, readAll(scopes, call)];
  const { keyspace, keyspaceScope } = request as ScopedRequest;
  const named = scopes.find(({ id }) => id === (keyspace ?? keyspaceScope?.keyspace)?.value);
  const isWorker = "serviceId" in request && keyFromBytes(request.serviceId) === "gc_worker";
  const advances = isWorker || /^(Advance|UpdateGC)/.test(method);
  if (advances && named !== undefined && named !== scopes[0] && !named.isKeyspaceLevel)
    return [scopes, pdError(/ErrGCOnInvalidKeyspace/)];
  const own = named?.isKeyspaceLevel === true ? named : scopes[0]!;
  const affected = /Global|SetExternal/.test(method)
    ? scopes.filter((one) => one === own || one.isKeyspaceLevel)
    : [own];
  const changes = new Map(affected.map((scope) => [scope, execute(scope, call)]));
  // A call changes all of its scopes or none.
  const unchanged = [...changes].find(([scope, [after]]) => after === scope);
  if (unchanged !== undefined) return [scopes, unchanged[1][1]];
  return [scopes.map((scope) => changes.get(scope)?.[0] ?? scope), changes.get(own)![1]];
}

function execute(state: SafePointState, call: PlacementCall): Change {
  const { method, request } = call;
  const isGlobal = method.includes("Global");
  switch (method) {
    case "AdvanceTxnSafePoint": {
      if (request.target < state.txn) return [state, pdError(/ErrDecreasingTxnSafePoint/)];
      const txn = allowed(state, request.target);
      const blockerDescription = txn < request.target ? new RegExp(`BarrierTS:${txn}`) : "";
      return [
        { ...state, txn },
        { oldTxnSafePoint: state.txn, newTxnSafePoint: txn, blockerDescription },
      ];
    }
    case "AdvanceGCSafePoint":
      if (request.target < state.gc) return [state, pdError(/ErrDecreasingGCSafePoint/)];
      if (request.target > state.txn) return [state, pdError(/ExceedsTxnSafePoint/)];
      return [
        { ...state, gc: request.target },
        { oldGcSafePoint: state.gc, newGcSafePoint: request.target },
      ];
    case "UpdateGCSafePoint":
    case "UpdateGCSafePointV2": {
      const gc = later(state.gc, allowed(state, request.safePoint));
      return [{ ...state, gc, txn: later(state.txn, gc) }, { newSafePoint: gc }];
    }
    case "UpdateServiceGCSafePoint":
    case "UpdateServiceSafePointV2":
      return updateService(state, {
        id: keyFromBytes(request.serviceId),
        isGlobal,
        ts: request.safePoint,
        ttl: request.ttl,
      });
    case "SetGCBarrier":
    case "SetGlobalGCBarrier": {
      const barrier = {
        id: request.barrierId,
        isGlobal,
        ts: request.barrierTs,
        ttl: request.ttlSeconds,
      };
      if (["", "gc_worker"].includes(barrier.id) || barrier.ttl <= 0n) return [state, BAD_ARGUMENT];
      if (barrier.ts < state.txn) return [state, pdError(/BehindTxnSafePoint/)];
      return [withBarrier(state, barrier), { newBarrierInfo: infoOf(barrier) }];
    }
    case "DeleteGCBarrier":
    case "DeleteGlobalGCBarrier": {
      const old = state.barriers.find(
        (one) => one.id === request.barrierId && one.isGlobal === isGlobal,
      );
      return old
        ? [withBarrier(state, { ...old, ttl: 0n }), { deletedBarrierInfo: infoOf(old) }]
        : [state, {}];
    }
    case "SetExternalTimestamp":
      return request.timestamp > state.external
        ? [{ ...state, external: request.timestamp }, {}]
        : [state, pdError(/external/)];
    default:
      return [state, readState(state, call)];
  }
}

const listed = ({ barriers }: SafePointState, isGlobal: boolean, isExcluded = false): Expected[] =>
  barriers.filter((one) => !isExcluded && one.isGlobal === isGlobal).map(infoOf);

const gcStateOf = (state: SafePointState, excludesBarriers: boolean): Expected => ({
  keyspaceScope: { keyspace: { case: "keyspaceId", value: state.id } },
  isKeyspaceLevelGc: state.isKeyspaceLevel,
  gcSafePoint: state.gc,
  uncheckedFrom: (from: bigint): boolean => from <= state.gc,
  txnSafePoint: state.txn,
  gcBarriers: listed(state, false, excludesBarriers),
});

function readState(state: SafePointState, { method, request }: PlacementCall): Expected {
  if (method === "GetExternalTimestamp") return { timestamp: state.external };
  if (method !== "GetGCState") return { safePoint: state.gc };
  const global = request.includeGlobalGcBarriers ? { barriers: listed(state, true) } : undefined;
  return { gcState: gcStateOf(state, request.excludeGcBarriers), globalGcBarriers: global };
}

function readAll(scopes: Scopes, { method, request }: PlacementCall): Expected {
  if (method === "GetAllKeyspacesGCStates") {
    return {
      gcStates: scopes.map((scope) => gcStateOf(scope, request.excludeGcBarriers)),
      globalGcBarriers: listed(scopes[0]!, true, request.excludeGlobalGcBarriers),
    };
  }
  const gcSafePoints = scopes
    .filter(({ isKeyspaceLevel }) => isKeyspaceLevel)
    .map(({ id, gc }) => ({ keyspace: { case: "keyspaceId", value: id }, gcSafePoint: gc }));
  return { gcSafePoints };
}

function updateService(state: SafePointState, service: Barrier): Change {
  const isWorker = service.id === "gc_worker";
  if (service.id === "" || (isWorker && service.ttl !== FOREVER)) return [state, BAD_ARGUMENT];
  let next = state;
  if (isWorker) next = { ...state, txn: later(state.txn, allowed(state, service.ts)) };
  else if (service.ttl === 0n || service.ts >= state.txn) next = withBarrier(state, service);
  return [next, { serviceId: "gc_worker", ttl: FOREVER, minSafePoint: next.txn }];
}

const later = (a: bigint, b: bigint): bigint => (a > b ? a : b);

const allowed = ({ barriers }: SafePointState, target: bigint): bigint =>
  barriers.reduce((least, { ts }) => (ts < least ? ts : least), target);

/** A TTL of 0 removes it. */
function withBarrier(state: SafePointState, barrier: Barrier): SafePointState {
  const others = state.barriers.filter(
    ({ id, isGlobal }) => id !== barrier.id || isGlobal !== barrier.isGlobal,
  );
  return {
    ...state,
    barriers: [...others, barrier]
      .filter(({ ttl }) => ttl > 0n)
      .sort((a, b) => (a.id < b.id ? -1 : 1)),
  };
}

const infoOf = ({ id, ts, ttl }: Barrier): Expected => ({
  barrierId: id,
  barrierTs: ts,
  ttlSeconds:
    ttl === FOREVER ? ttl : (left: bigint): boolean => left > ttl / 2n && left <= ttl + 1n,
});
