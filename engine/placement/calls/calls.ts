/**
 * Which handler answers which call, and how a call that changed the catalog is answered afterwards.
 */
import { assert } from "../../base/assert.ts";
import { withoutProblems } from "../../base/problems.ts";
import {
  BootstrapResponse,
  PutStoreResponse,
  StoreHeartbeatResponse,
} from "../../protocol/gen/pdpb.ts";
import type { PdMethods } from "../../protocol/gen/pdpb.ts";
import { FAILED_PRECONDITION, UNIMPLEMENTED } from "../../protocol/status.ts";
import { failure, header, noteProblem, refuse, reply } from "../answer.ts";
import type { Answer, CallContext } from "../answer.ts";
import * as cluster from "./cluster.ts";
import * as etcd from "./etcd.ts";
import * as keyspace from "./keyspace.ts";
import * as operators from "./operators.ts";
import * as region from "./region.ts";
import * as safePoint from "./safe-point.ts";
import * as schedule from "./schedule.ts";
import * as time from "./time.ts";
import type { Catalog } from "../catalog/catalog.ts";
import type { Outcome } from "../catalog/command.ts";
import type { PlacementCall } from "../types.ts";
import { checkTimestamp } from "./timestamp-check.ts";
import { proposeEtcd, startKeyCall } from "../etcd-service/key-call.ts";
import * as leases from "../etcd-service/leases.ts";
import { acquireTokenBuckets } from "./resource-groups.ts";
import { checkRequestLimits } from "./request-limits.ts";
import { checkScope } from "./gc-scope.ts";
import { markOf } from "../recovery/old-copies.ts";
import { getAccessPolicy } from "./access.ts";

type Method = PlacementCall["method"];
type RequestOf<M extends Method> = Extract<PlacementCall, { readonly method: M }>["request"];
type Handlers = {
  readonly [M in Method]?: (context: CallContext, request: RequestOf<M>) => Answer;
};
type Moved = Extract<Outcome, { readonly type: "moved" }>;
type MovedReplies = {
  readonly [M in Method]?: (context: CallContext, outcome: Moved, request: RequestOf<M>) => Answer;
};

/**
 * What the leader answers. Calls that any member answers are not among them; the rest is not
 * served.
 */
const HANDLERS: Handlers = {
  Tso: time.tso,
  GetMinTS: time.getMinTs,
  SyncMaxTS: time.syncMaxTs,
  SetExternalTimestamp: time.setExternalTimestamp,
  GetExternalTimestamp: time.getExternalTimestamp,

  Bootstrap: cluster.bootstrap,
  IsBootstrapped: cluster.isBootstrapped,
  AllocID: cluster.allocId,
  IsSnapshotRecovering: ({ catalog }) =>
    reply("IsSnapshotRecovering", { header: header(catalog), marked: false }),
  GetStore: cluster.getStore,
  PutStore: cluster.putStore,
  GetAllStores: cluster.getAllStores,
  StoreHeartbeat: cluster.storeHeartbeat,
  GetAccessPolicy: getAccessPolicy,
  GetClusterConfig: cluster.getClusterConfig,
  PutClusterConfig: (_, request) => cluster.putClusterConfig(request),

  GetRegion: region.getRegion,
  GetPrevRegion: region.getPrevRegion,
  GetRegionByID: region.getRegionById,
  QueryRegion: region.queryRegion,
  ScanRegions: region.scanRegions,
  BatchScanRegions: region.batchScanRegions,

  RegionHeartbeat: schedule.regionHeartbeat,
  AskSplit: schedule.askSplit,
  ReportSplit: schedule.reportSplit,
  AskBatchSplit: schedule.askBatchSplit,
  ReportBatchSplit: schedule.reportBatchSplit,
  ScatterRegion: operators.scatterRegion,
  SplitRegions: (context, { splitKeys }) =>
    operators.splitRegions(context, "SplitRegions", splitKeys, ""),
  SplitAndScatterRegions: (context, { splitKeys, group }) =>
    operators.splitRegions(context, "SplitAndScatterRegions", splitKeys, group),
  GetOperator: operators.getOperator,
  ReportBuckets: ({ catalog }) => reply("ReportBuckets", { header: header(catalog) }),
  ReportMinResolvedTS: cluster.reportMinResolvedTs,

  GetGCSafePoint: safePoint.getGcSafePoint,
  UpdateGCSafePoint: safePoint.updateGcSafePoint,
  UpdateServiceGCSafePoint: safePoint.updateServiceGcSafePoint,
  AdvanceGCSafePoint: safePoint.advanceGcSafePoint,
  AdvanceTxnSafePoint: safePoint.advanceTxnSafePoint,
  SetGCBarrier: (context, request) => safePoint.setGcBarrier(context, request, false),
  DeleteGCBarrier: (context, request) => safePoint.deleteGcBarrier(context, request, false),
  SetGlobalGCBarrier: (context, request) => safePoint.setGcBarrier(context, request, true),
  DeleteGlobalGCBarrier: (context, request) => safePoint.deleteGcBarrier(context, request, true),
  GetGCState: safePoint.getGcState,
  GetAllKeyspacesGCStates: safePoint.getAllGcStates,
  GetGCSafePointV2: safePoint.getGcSafePointV2,
  UpdateGCSafePointV2: safePoint.updateGcSafePoint,
  UpdateServiceSafePointV2: safePoint.updateServiceGcSafePoint,
  GetAllGCSafePointV2: safePoint.getAllGcSafePointV2,

  LoadKeyspace: (context, { name }) => keyspace.loadKeyspace(context, name),
  UpdateKeyspaceState: keyspace.updateKeyspaceState,
  LoadKeyspaceByID: ({ catalog }, request) => keyspace.loadKeyspaceById(catalog, request),
  GetAllKeyspaces: ({ catalog }, request) => keyspace.getAllKeyspaces(catalog, request),

  Compact: (_, { revision }) => proposeEtcd({ type: "compact", revision: Math.max(revision, 0) }),
  LeaseGrant: leases.grant,
  LeaseRevoke: (_, { id }) => proposeEtcd({ type: "revoke", id, serial: 0 }),
  LeaseKeepAlive: leases.keepAlive,
  LeaseTimeToLive: leases.timeToLive,
  LeaseLeases: leases.list,
  AcquireTokenBuckets: acquireTokenBuckets,
};

/** Calls that make sense before there is a first store. */
const BEFORE_BOOTSTRAP: ReadonlySet<Method> = new Set<Method>([
  "Tso",
  "GetMinTS",
  "AllocID",
  "Bootstrap",
  "IsBootstrapped",
  "IsSnapshotRecovering",
  "LoadKeyspace",
  "LoadKeyspaceByID",
  "GetAllKeyspaces",
  "UpdateKeyspaceState",
  "Compact",
  "LeaseGrant",
  "LeaseRevoke",
  "LeaseKeepAlive",
  "LeaseTimeToLive",
  "LeaseLeases",
  "AcquireTokenBuckets",
]);

/** Calls that are also made before a client knows the cluster's id. */
const BEFORE_ID: ReadonlySet<Method> = new Set<Method>(["Get", "Put", "Delete", "LoadKeyspace"]);

/** A refusal where the call is meant for another cluster. The catalog must have its id. */
export function checkCluster(catalog: Catalog, call: PlacementCall): Answer | undefined {
  assert(catalog.clusterId !== undefined, "a call is checked once there is a cluster id");
  if (!("header" in call.request)) return undefined;
  const given = call.request.header?.clusterId ?? 0n;
  if (given === catalog.clusterId || (given === 0n && BEFORE_ID.has(call.method))) return undefined;
  const message = `mismatch cluster id, need ${catalog.clusterId} but got ${given}`;
  const isLost = !catalog.bootstrapped && call.method === "StoreHeartbeat";
  const remedy =
    ": the placement driver is empty. If it has lost its data, run rutile ctl recover-pd";
  return refuse(FAILED_PRECONDITION, isLost ? message + remedy : message);
}

/** The leader's answer to `call`, which is meant for this cluster. */
export function answer(context: CallContext, call: PlacementCall): Answer {
  const { method } = call;
  const keyCall = etcd.keyCallOf(call);
  if (keyCall !== undefined) return startKeyCall(context, keyCall, call.request);
  const handler = HANDLERS[method] as
    ((context: CallContext, request: unknown) => Answer) | undefined;
  if (handler === undefined) return refuse(UNIMPLEMENTED, `${method} is not served`);
  if (!context.catalog.bootstrapped && !BEFORE_BOOTSTRAP.has(method)) {
    const message = "cluster is not bootstrapped";
    return failure(context.catalog, method as keyof PdMethods, "not_bootstrapped", message);
  }
  return (
    checkRequestLimits(context, call) ??
    checkTimestamp(context, call) ??
    checkScope(context.catalog, call) ??
    handler(context, call.request)
  );
}

/** The answers to calls that have moved a safe point or a barrier. */
const MOVED_REPLIES: MovedReplies = {
  UpdateGCSafePoint: ({ catalog }, { after }) =>
    reply("UpdateGCSafePoint", { header: header(catalog), newSafePoint: after }),
  UpdateGCSafePointV2: ({ catalog }, { after }) =>
    reply("UpdateGCSafePointV2", { header: header(catalog), newSafePoint: after }),
  UpdateServiceGCSafePoint: (context, _, request) =>
    safePoint.serviceSafePointReply(context, request, "UpdateServiceGCSafePoint"),
  UpdateServiceSafePointV2: (context, _, request) =>
    safePoint.serviceSafePointReply(context, request, "UpdateServiceSafePointV2"),
  AdvanceGCSafePoint: ({ catalog }, { before, after }) =>
    reply("AdvanceGCSafePoint", {
      header: header(catalog),
      oldGcSafePoint: before,
      newGcSafePoint: after,
    }),
  AdvanceTxnSafePoint: ({ catalog }, { before, after, blocker }) =>
    reply("AdvanceTxnSafePoint", {
      header: header(catalog),
      oldTxnSafePoint: before,
      newTxnSafePoint: after,
      blockerDescription: blocker,
    }),
  SetGCBarrier: ({ catalog }, _, { barrierId, barrierTs, ttlSeconds }) =>
    reply("SetGCBarrier", {
      header: header(catalog),
      newBarrierInfo: { barrierId, barrierTs, ttlSeconds },
    }),
  SetGlobalGCBarrier: ({ catalog }, _, { barrierId, barrierTs, ttlSeconds }) =>
    reply("SetGlobalGCBarrier", {
      header: header(catalog),
      newBarrierInfo: { barrierId, barrierTs, ttlSeconds },
    }),
  DeleteGCBarrier: (context, { removed }) =>
    reply("DeleteGCBarrier", {
      header: header(context.catalog),
      deletedBarrierInfo: safePoint.infoOf(context, removed),
    }),
  DeleteGlobalGCBarrier: (context, { removed }) =>
    reply("DeleteGlobalGCBarrier", {
      header: header(context.catalog),
      deletedBarrierInfo: safePoint.infoOf(context, removed),
    }),
};

/** The answer to a call whose command has been applied with `outcome`. */
export function answerApplied(context: CallContext, call: PlacementCall, outcome: Outcome): Answer {
  const { catalog } = context;
  const { method } = call;
  if (outcome.type === "etcd") return etcd.answerResult(context, call, outcome.result);
  if (call.method === "UpdateKeyspaceState")
    return keyspace.stateUpdated(catalog, call.request, outcome);
  if (outcome.type === "raised") {
    if (method === "PutStore")
      return reply(method, PutStoreResponse.make({ header: header(catalog), mustRegister: true }));
    const fields = { header: header(catalog), mark: markOf(context), mustRegister: true };
    return reply("StoreHeartbeat", StoreHeartbeatResponse.make(fields));
  }
  if (outcome.type === "refused") {
    if (call.method === "PutStore") {
      const subject = `store ${call.request.store?.id}`;
      const cause = outcome.message.slice(0, 512);
      noteProblem(context, { message: cluster.CANNOT_REGISTER, subject, cause, graceMs: 0 });
    }
    return failure(catalog, method as keyof PdMethods, outcome.reason, outcome.message);
  }
  if (outcome.type === "moved") {
    type Reply = (context: CallContext, outcome: Moved, request: unknown) => Answer;
    const movedReply = MOVED_REPLIES[method] as Reply | undefined;
    assert(movedReply !== undefined, () => `${method} moves no safe point`);
    return movedReply(context, outcome, call.request);
  }
  if (method === "Bootstrap") {
    return reply(method, BootstrapResponse.make({ header: header(catalog) }));
  }
  if (method === "PutStore") {
    const registered = `store ${call.request.store?.id}`;
    context.problems = withoutProblems(
      context.problems,
      ({ message, subject }) => message === cluster.CANNOT_REGISTER && subject === registered,
    );
    return reply(
      method,
      PutStoreResponse.make({ header: header(catalog), featureLevel: catalog.level }),
    );
  }
  assert(
    method === "PutClusterConfig" || method === "SetExternalTimestamp",
    () => `${method} changes nothing`,
  );
  return reply(method, { header: header(catalog) });
}
