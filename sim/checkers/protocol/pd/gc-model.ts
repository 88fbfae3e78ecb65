/** The model of PD's safe points and GC barriers, in all three generations of their RPCs. */
import { keyFromBytes } from "../../../../engine/base/bytes.ts";
import type { PlacementCall } from "../../../../engine/placement/types.ts";
import { INVALID_ARGUMENT } from "../../../../engine/protocol/status.ts";
import { ANY } from "../match.ts";
import type { Expected } from "../match.ts";
import type { Attempt, Model } from "../search.ts";

export interface SafePointState {
  readonly gc: bigint;
  readonly txn: bigint;
  readonly external: bigint;
  /** By id. None expires during a history. */
  readonly barriers: readonly Barrier[];
}

interface Barrier {
  readonly id: string;
  readonly isGlobal: boolean;
  readonly ts: bigint;
  readonly ttl: bigint;
}

type Change = [state: SafePointState, reply: Expected];

export const FOREVER: bigint = 2n ** 63n - 1n;
export const PD_OK: Expected = { header: { clusterId: ANY } };
export const BAD_ARGUMENT: Expected = { code: INVALID_ARGUMENT, message: ANY };

export const pdError = (message: RegExp): Expected => ({
  header: { clusterId: ANY, error: { type: Boolean, message } },
});

/** Timestamps above `lastIssued` must be far ahead of the oracle. */
export const gcModel = (
  initial: SafePointState,
  lastIssued: bigint,
): Model<SafePointState, Attempt<PlacementCall>> => ({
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
      : execute(before, call);
    return [{ state, expected: "code" in reply ? reply : { ...PD_OK, ...reply } }];
  },
});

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

function readState(state: SafePointState, { method, request }: PlacementCall): Expected {
  const listed = (isGlobal: boolean, isExcluded = false): Expected[] =>
    state.barriers.filter((one) => !isExcluded && one.isGlobal === isGlobal).map(infoOf);
  const points = { keyspaceScope: ANY, gcSafePoint: state.gc, txnSafePoint: state.txn };
  switch (method) {
    case "GetGCState":
      return {
        gcState: { ...points, gcBarriers: listed(false, request.excludeGcBarriers) },
        globalGcBarriers: request.includeGlobalGcBarriers ? { barriers: listed(true) } : undefined,
      };
    case "GetAllKeyspacesGCStates":
      return {
        gcStates: [{ ...points, gcBarriers: listed(false, request.excludeGcBarriers) }],
        globalGcBarriers: listed(true, request.excludeGlobalGcBarriers),
      };
    case "GetExternalTimestamp":
      return { timestamp: state.external };
    default:
      return method === "GetAllGCSafePointV2" ? {} : { safePoint: state.gc };
  }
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
