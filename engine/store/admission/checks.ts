/**
 * The checks that decide whether this store may serve a call: cluster, store, region, peer, epoch,
 * term and leadership, with the answers that tell a client where to go.
 */
import type { RegionId, Ticket } from "../../base/ids.ts";
import type { Context } from "../../protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../protocol/services.ts";
import { INVALID_ARGUMENT, UNAVAILABLE } from "../../protocol/status.ts";
import { isLeader, leader, term } from "../../raft/query.ts";
import { epochOf, isInitialized, peerById } from "../../region/descriptor.ts";
import { isDetached } from "../../region/detached.ts";
import {
  epochNotMatch,
  mismatchPeerId,
  notLeader,
  type RegionError,
  regionNotFound,
  regionNotInitialized,
  staleCommand,
  storeNotMatch,
} from "../../region/errors.ts";
import { protectionLog } from "../../protocol/protections.ts";
import { closedFor } from "../../region/flashback.ts";
import type { Replica } from "../../region/replica.ts";
import { refusedByMerge } from "../../region/merge-propose.ts";
import { isJustDequeued, prepareForRequest } from "../../region/wake.ts";
import { apiVersionOf, refuseVersion } from "./api-version.ts";
import type { AdmissionTurn } from "./turn.ts";
import { refuse, answerError, diskFailureError } from "./errors.ts";

/**
 * Returns the replica for a request, or answers with an error and returns undefined. With
 * `byLeader` it must be the leader.
 */
export function admit(
  turn: AdmissionTurn,
  ticket: Ticket,
  call: TikvCall,
  context: Context | undefined,
  byLeader: boolean,
): Replica | undefined {
  const { identity } = turn;
  if (identity === undefined || !turn.disk.opened) {
    refuse(turn, ticket, UNAVAILABLE, "the store is starting");
    return undefined;
  }
  if (context === undefined) {
    refuse(turn, ticket, INVALID_ARGUMENT, "the request has no context");
    return undefined;
  }
  if (refusesOtherCluster(turn, ticket, context)) return undefined;
  if (context.apiVersion !== 0 && context.apiVersion !== apiVersionOf(turn)) {
    refuseVersion(turn, ticket, call.method, context.apiVersion);
    return undefined;
  }
  const found = turn.replicas.get(context.regionId as RegionId);
  const replica = found === undefined || context.staleRead ? found : prepareForRequest(turn, found);
  const closed =
    replica === undefined ? undefined : (closedFor(replica, call) ?? refusedByMerge(replica, call));
  const error = checkContext(turn, replica, context, byLeader) ?? closed;
  if (error === undefined) return replica;
  answerError(turn, ticket, call, withSafeHint(turn, call, error));
  return undefined;
}

/** A client that would keep the route to a dead leader gets no hint of one, and so asks PD. */
function withSafeHint(turn: AdmissionTurn, { traits }: TikvCall, error: RegionError): RegionError {
  const hint = error.notLeader;
  if (traits?.keepsUnconnectedRoute !== true || hint?.leader === undefined) return error;
  if (!turn.delays.unreachable.includes(hint.leader.storeId)) return error;
  turn.effects.push(protectionLog("keepsUnconnectedRoute"));
  return notLeader(hint.regionId, undefined);
}

/**
 * Refuses a request that names a region but no store, as TiKV does for all calls but a split. The
 * contexts of feeds and imports need not name one, so `checkContext` accepts that.
 */
export function refusesWithoutPeer(turn: AdmissionTurn, ticket: Ticket, call: TikvCall): boolean {
  const { context } = call.request as { readonly context?: Context | undefined };
  if (context === undefined || context.regionId === 0 || context.peer?.storeId) return false;
  if (call.method === "SplitRegion" || turn.identity === undefined) return false;
  answerError(turn, ticket, call, storeNotMatch(0, turn.store));
  return true;
}

/** Refuses a request that names another cluster, whose store once had this address. */
export function refusesOtherCluster(
  turn: AdmissionTurn,
  ticket: Ticket,
  context: Context | undefined,
): boolean {
  const [named, own] = [context?.clusterId ?? 0n, turn.identity?.cluster];
  if (named === 0n || own === undefined || named === own) return false;
  refuse(turn, ticket, INVALID_ARGUMENT, `the request is for cluster ${named}, this is ${own}`);
  return true;
}

/** The region error for a context that does not match `replica`, if any. */
export function checkContext(
  turn: AdmissionTurn,
  replica: Replica | undefined,
  context: Context,
  byLeader: boolean,
): RegionError | undefined {
  const requested = context.peer?.storeId ?? 0;
  if (requested !== 0 && requested !== turn.store) return storeNotMatch(requested, turn.store);
  if (turn.disk.failure !== undefined) return diskFailureError(turn);
  // This makes the client reload the region from PD and try another replica.
  if (replica === undefined || replica.damaged !== undefined || isDetached(replica)) {
    return regionNotFound(context.regionId);
  }
  const peer = context.peer?.id ?? 0;
  if (peer !== 0 && peer !== replica.peer.id) return mismatchPeerId(peer, replica.peer.id);
  if (!isInitialized(replica.region)) return regionNotInitialized(context.regionId);
  if (byLeader && !isLeader(replica.raft))
    return notLeader(context.regionId, leaderOf(turn, replica));
  // A request may be one term behind just after an election.
  if (context.term !== 0 && context.term + 1 < term(replica.raft)) return staleCommand();
  if (context.regionEpoch?.version !== epochOf(replica.region).version) {
    return epochNotMatch(currentRegions(turn, replica, context));
  }
  return undefined;
}

/** A follower that has waited in the wake queue sends no client back to its silent leader. */
function leaderOf(turn: AdmissionTurn, replica: Replica): ReturnType<typeof peerById> {
  const { heardMs, timeoutMs } = replica.raft;
  if (isJustDequeued(turn, replica) && turn.now.monotonicMs - heardMs >= timeoutMs)
    return undefined;
  const id = leader(replica.raft);
  return id === undefined ? undefined : peerById(replica.region, id);
}

/** The region, and the neighbours that splits may have moved the client's key to. */
function currentRegions(
  turn: AdmissionTurn,
  { region }: Replica,
  context: Context,
): readonly Replica["region"][] {
  const version = context.regionEpoch?.version ?? 0;
  const splits = epochOf(region).version - version;
  if (splits <= 0) return [region];
  const siblings: Replica["region"][] = [];
  let left = region;
  // New regions lie to the left of the one they were split from.
  for (let i = 0; i < splits && left.startKey !== ""; i++) {
    const neighbour = turn.replicas.before(left.startKey);
    if (neighbour === undefined || neighbour.region.endKey !== left.startKey) break;
    siblings.push(neighbour.region);
    left = neighbour.region;
  }
  return [region, ...siblings];
}

/** The monotonic time after which a request that arrives now is no longer worked on. */
export function deadlineOf(
  { now }: AdmissionTurn,
  context: Context | undefined,
  defaultMs: number = Number.POSITIVE_INFINITY,
): number {
  const namedMs = context?.maxExecutionDurationMs ?? 0;
  return now.monotonicMs + (namedMs > 0 ? namedMs : defaultMs);
}
