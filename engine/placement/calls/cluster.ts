/** Calls about the cluster as a whole: who its members and stores are, ids, configuration. */
import { idKey } from "../../base/big-endian.ts";
import * as idMap from "../../base/id-map.ts";
import * as tree from "../../base/tree.ts";
import { Cluster, StoreState } from "../../protocol/gen/metapb.ts";
import type { Region, Store } from "../../protocol/gen/metapb.ts";
import {
  ErrorType,
  GetMembersResponse,
  Member as MemberInfo,
  PutStoreResponse,
  ReportMinResolvedTsResponse,
  ServiceMode,
  StoreHeartbeatResponse,
} from "../../protocol/gen/pdpb.ts";
import type {
  AllocIDRequest,
  BootstrapRequest,
  GetAllStoresRequest,
  GetStoreRequest,
  PutClusterConfigRequest,
  PutStoreRequest,
  ReportMinResolvedTsRequest,
  StoreHeartbeatRequest,
} from "../../protocol/gen/pdpb.ts";
import { RecoveryPlan } from "../../protocol/gen/recoverypb.ts";
import { INVALID_ARGUMENT } from "../../protocol/status.ts";
import { recoveryResponse } from "../recovery/rounds.ts";
import { isRecovering } from "../catalog/recovery-state.ts";
import { failure, header, LATER, noteProblem, propose, refuse, reply } from "../answer.ts";
import type { Answer, CallContext } from "../answer.ts";
import type { Catalog } from "../catalog/catalog.ts";
import { presentMembers } from "../catalog/peers.ts";
import { isRemoved, removalMessage } from "../catalog/removed-stores.ts";
import type { PlacementConfig } from "../config.ts";
import { takeIds } from "../leadership.ts";
import { leaderPriority } from "../policy/policy.ts";
import { strictLabelProblem } from "../policy/store-labels.ts";
import { settingsOf } from "../schedule/cluster/view.ts";
import { MAX_REPLICAS } from "../policy/settings.ts";
import { checkLevel, checkStore, checkTtl, storeById } from "../catalog/stores.ts";
import type { Member } from "../types.ts";
import { onStoreHeartbeat } from "../schedule/dispatch.ts";
import { inconsistency } from "../../base/problems.ts";
import {
  addressResponse,
  checkCommits,
  checkDirectory,
  floorFor,
  hasReached,
  passCommits,
  isValidEvidence,
  markOf,
} from "../recovery/old-copies.ts";

/** More ids than this in one call are a mistake of the caller. */
const MOST_IDS = 100_000;
/** Limits on the number and the length of the problems in one store heartbeat. */
const MAX_PROBLEMS = 32;
const MAX_PROBLEM_LENGTH = 512;
const NANOS_PER_MS = 1_000_000n;

/**
 * Any member answers: clients find the leader by this. `leader` is undefined during an election.
 */
export function getMembers(
  catalog: Catalog,
  config: PlacementConfig,
  leader: Member | undefined,
): Answer {
  const info = (member: Member): MemberInfo =>
    MemberInfo.make({
      name: member.name,
      memberId: BigInt(member.id),
      peerUrls: member.peerUrls,
      clientUrls: member.clientUrls,
      leaderPriority: leaderPriority(catalog.policy, member.id),
      binaryVersion: config.version,
    });
  const members = presentMembers(config.members, catalog.peers).map(info);
  const response = GetMembersResponse.make({ header: header(catalog), members });
  if (leader === undefined) return reply("GetMembers", withoutLeader(response));
  const leading = info(leader);
  return reply("GetMembers", { ...response, leader: leading, etcdLeader: leading });
}

/**
 * The answer of a member that cannot direct a client to the leader. The Python client panics if the
 * field `leader` is absent, so it holds an empty member. The error makes the Rust client ask the
 * next member. The list stays, because Rutile's clients find other members by it.
 */
export function withoutLeader(response: GetMembersResponse): GetMembersResponse {
  const error = { type: ErrorType.UNKNOWN, message: "no leader is elected" };
  const clusterId = response.header?.clusterId ?? 0n;
  const leader = MemberInfo.make();
  return { ...response, header: { clusterId, error }, leader, etcdLeader: undefined };
}

export function getClusterInfo(catalog: Catalog): Answer {
  const serviceModes = [ServiceMode.PD_SVC_MODE];
  return reply("GetClusterInfo", { header: header(catalog), serviceModes, tsoUrls: [] });
}

export function allocId(context: CallContext, request: AllocIDRequest): Answer {
  const count = Math.max(request.count, 1);
  if (count > MOST_IDS) return refuse(INVALID_ARGUMENT, `${count} ids are too many for one call`);
  const taken = takeIds(context.leadership, count);
  context.leadership = taken.leadership;
  if (taken.first === undefined) return LATER;
  return reply("AllocID", { header: header(context.catalog), id: taken.first + count - 1, count });
}

export function bootstrap(context: CallContext, request: BootstrapRequest): Answer {
  const { store, region } = request;
  if (context.catalog.bootstrapped) {
    const message = "cluster is already bootstrapped";
    return failure(context.catalog, "Bootstrap", "already_bootstrapped", message);
  }
  if (store === undefined || region === undefined) {
    return refuse(INVALID_ARGUMENT, "a cluster is bootstrapped with a store and a region");
  }
  const problem =
    checkStore(store) ??
    checkLevel(context.catalog.level, store)?.message ??
    checkFirstRegion(store, region);
  if (problem !== undefined) return refuse(INVALID_ARGUMENT, problem);
  const mislabelled = strictLabelProblem(settingsOf(context), context.catalog.stores, store);
  if (mislabelled !== undefined)
    return failure(context.catalog, "Bootstrap", "invalid_value", mislabelled);
  return propose({ type: "bootstrap", store: { ...store, state: StoreState.Up }, region });
}

function checkFirstRegion(store: Store, region: Region): string | undefined {
  const [peer, ...others] = region.peers;
  if (region.id === 0) return "invalid first region: the id is zero";
  if (region.startKey.length > 0 || region.endKey.length > 0) {
    return "invalid first region key range: it must cover all keys";
  }
  if (peer === undefined || others.length > 0) {
    return `invalid first region peer count: ${region.peers.length}, must be 1`;
  }
  if (peer.storeId !== store.id) {
    return `invalid peer store id ${peer.storeId}, must be ${store.id}`;
  }
  return peer.id === 0 ? "invalid first region: the id of its peer is zero" : undefined;
}

export function isBootstrapped(context: CallContext): Answer {
  const { bootstrapped } = context.catalog;
  return reply("IsBootstrapped", {
    header: header(context.catalog),
    featureLevel: context.catalog.level,
    bootstrapped,
  });
}

export const CANNOT_REGISTER = "a store cannot register";

export function putStore(context: CallContext, request: PutStoreRequest): Answer {
  const { store, evidence } = request;
  if (store === undefined) return refuse(INVALID_ARGUMENT, "a store is to be put");
  if (evidence !== undefined && !isValidEvidence(evidence))
    return refuse(INVALID_ARGUMENT, "an id or a timestamp of the store is out of range");
  if (isRemoved(context.catalog, store.id)) {
    const [subject, cause] = [`store ${store.id}`, removalMessage(store.id)];
    noteProblem(context, { message: CANNOT_REGISTER, subject, cause, graceMs: 0 });
    return failure(context.catalog, "PutStore", "store_tombstone", cause);
  }
  const mismatch = checkTtl(context.catalog.stores, store);
  if (mismatch !== undefined)
    return failure(context.catalog, "PutStore", "incompatible_version", mismatch);
  const mislabelled = strictLabelProblem(settingsOf(context), context.catalog.stores, store);
  if (mislabelled !== undefined)
    return failure(context.catalog, "PutStore", "unknown", mislabelled);
  const problem = checkDirectory(context, store);
  if (problem !== undefined) {
    noteProblem(context, inconsistency(`store ${store.id}`, problem));
    return failure(context.catalog, "PutStore", "unknown", problem);
  }
  // The store serves only after this, so it refuses transactions that began below its commits.
  const floor = evidence && floorFor(context, store.id, evidence);
  if (floor !== undefined && !hasReached(context, floor))
    return propose({ type: "recovery", command: { type: "raise", floor } });
  const cause = floor && checkCommits(floor, evidence);
  if (cause !== undefined) {
    const subject = `store ${store.id}`;
    noteProblem(context, { message: CANNOT_REGISTER, subject, cause, graceMs: 0 });
    const error = { type: ErrorType.UNKNOWN, message: cause };
    const fields = { header: { ...header(context.catalog), error }, mustRegister: true };
    return reply("PutStore", PutStoreResponse.make(fields));
  }
  if (evidence !== undefined) passCommits(context, evidence);
  return propose({ type: "put_store", store });
}

export function getStore(context: CallContext, request: GetStoreRequest): Answer {
  const store = storeById(context.catalog.stores, request.storeId);
  if (store === undefined) {
    const message = `invalid store ID ${request.storeId}, not found`;
    return failure(context.catalog, "GetStore", "unknown", message);
  }
  const stats = idMap.get(context.leadership.lastContact, store.id)?.stats;
  return reply("GetStore", {
    header: header(context.catalog),
    store: withHeartbeat(context, store),
    stats,
  });
}

export function getAllStores(context: CallContext, request: GetAllStoresRequest): Answer {
  const stores = context.catalog.stores
    .filter(({ state }) => !request.excludeTombstoneStores || state !== StoreState.Tombstone)
    .map((store) => withHeartbeat(context, store));
  return reply("GetAllStores", { header: header(context.catalog), stores });
}

/**
 * `store` with the wall-clock time of its last heartbeat, reckoned back from how long ago it was.
 */
function withHeartbeat(context: CallContext, store: Store): Store {
  const contact = idMap.get(context.leadership.lastContact, store.id);
  if (contact === undefined) return store;
  const agoMs = Math.max(context.now.monotonicMs - contact.atMs, 0);
  const atMs = BigInt(Math.max(Math.floor(context.now.wallMs - agoMs), 0));
  return { ...store, lastHeartbeat: atMs * NANOS_PER_MS };
}

export function storeHeartbeat(context: CallContext, request: StoreHeartbeatRequest): Answer {
  const { catalog, leadership } = context;
  const { stats, evidence } = request;
  if (stats === undefined) return refuse(INVALID_ARGUMENT, "a heartbeat carries statistics");
  if (evidence !== undefined && !isValidEvidence(evidence))
    return refuse(INVALID_ARGUMENT, "an id or a timestamp in the heartbeat is out of range");
  const store = storeById(catalog.stores, stats.storeId);
  const floor = evidence && floorFor(context, stats.storeId, evidence);
  if (floor !== undefined) return propose({ type: "recovery", command: { type: "raise", floor } });
  const forRecovery =
    recoveryResponse(context, stats.storeId, request.recovery) ??
    // A restored catalog may lack the store, or the feature level that it supports.
    (evidence &&
      (store === undefined || (floor !== undefined && store.startTimestamp < stats.startTime)
        ? { mustRegister: true }
        : addressResponse(context, store, stats, evidence)));
  if (forRecovery !== undefined)
    return reply(
      "StoreHeartbeat",
      StoreHeartbeatResponse.make({ header: header(catalog), ...forRecovery }),
    );
  if (store === undefined) {
    const message = `invalid store ID ${stats.storeId}, not found`;
    return failure(catalog, "StoreHeartbeat", "unknown", message);
  }
  if (store.state === StoreState.Tombstone) {
    return failure(catalog, "StoreHeartbeat", "store_tombstone", `store ${store.id} is tombstone`);
  }
  const contact = {
    atMs: context.now.monotonicMs,
    stats,
    directoryMark: Math.max(
      evidence?.directoryMark ?? 0,
      idMap.get(leadership.lastContact, store.id)?.directoryMark ?? 0,
    ),
    problems: request.problems
      .slice(0, MAX_PROBLEMS)
      .map((line) => line.slice(0, MAX_PROBLEM_LENGTH)),
    load: request.load && {
      ...request.load,
      hotspots: request.load.hotspots.slice(0, MAX_PROBLEMS),
      unsplittableRegions: request.load.unsplittableRegions.slice(0, MAX_PROBLEMS),
      // Only the heat map uses them, and it reads them from the call.
      readSamples: [],
      writeSamples: [],
    },
  };
  context.leadership = {
    ...leadership,
    lastContact: idMap.set(leadership.lastContact, store.id, contact),
  };
  if (evidence !== undefined) passCommits(context, evidence);
  return reply(
    "StoreHeartbeat",
    StoreHeartbeatResponse.make({
      header: header(catalog),
      clusterVersion: catalog.clusterVersion,
      featureLevel: catalog.level,
      state: store.nodeState,
      mark: markOf(context),
      recovery: isRecovering(catalog) ? RecoveryPlan.make() : undefined,
      ...onStoreHeartbeat(context, stats, idMap.get(leadership.lastContact, store.id)),
    }),
  );
}

/** Records a store's minimum safe ts. It falls when the store gets a replica with a lower one. */
export function reportMinResolvedTs(
  context: CallContext,
  request: ReportMinResolvedTsRequest,
): Answer {
  const { catalog, leadership } = context;
  const { storeId, minResolvedTs } = request;
  if (storeById(catalog.stores, storeId) === undefined) {
    const message = `invalid store ID ${storeId}, not found`;
    return failure(catalog, "ReportMinResolvedTS", "unknown", message);
  }
  const resolved = tree.set(leadership.resolved, idKey(storeId), minResolvedTs);
  context.leadership = { ...leadership, resolved };
  const response = ReportMinResolvedTsResponse.make({ header: header(catalog) });
  return reply("ReportMinResolvedTS", response);
}

export function getClusterConfig(context: CallContext): Answer {
  const { catalog } = context;
  const id = catalog.clusterId ?? 0n;
  const cluster = Cluster.make({ id, maxPeerCount: maxReplicas(context) });
  return reply("GetClusterConfig", { header: header(catalog), cluster });
}

export function putClusterConfig(request: PutClusterConfigRequest): Answer {
  const count = request.cluster?.maxPeerCount ?? 0;
  if (count > MAX_REPLICAS)
    return refuse(INVALID_ARGUMENT, `max_peer_count must be at most ${MAX_REPLICAS}, not ${count}`);
  return propose({ type: "set_max_peers", count });
}

/** How many voters a region is to have. */
export const maxReplicas = (context: CallContext): number =>
  context.catalog.maxPeerCount > 0 ? context.catalog.maxPeerCount : context.config.maxReplicas;
