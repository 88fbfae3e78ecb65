/**
 * Rounds of resolved timestamps that watches request when they hold a commit. Such a round has the
 * steps of a periodic one (`resolve.ts`), but visits only the subscriptions that were named. If
 * a watch asks for all, it visits the active ones, and the idle ones share one event. A request
 * that cannot be served is dropped, because the next periodic round covers it.
 */
import * as idMap from "../../base/id-map.ts";
import type { RegionId, Ticket } from "../../base/ids.ts";
import { composeTimestamp, Timestamp } from "../../base/timestamp.ts";
import * as tree from "../../base/tree.ts";
import { boundInMemory } from "../../concurrency/resolved-ts.ts";
import type { ChangeDataRequest_Resolve } from "../../protocol/gen/cdcpb.ts";
import type { TsoResponse } from "../../protocol/gen/pdpb.ts";
import { committed } from "../../raft/query.ts";
import type { Replica } from "../../region/replica.ts";
import { isHibernating } from "../../region/wake.ts";
import { canPoll, pollFollowers } from "../leases/polls.ts";
import { isPdCallPending } from "../pd/calls.ts";
import { hasLease } from "../resolved-ts/rounds.ts";
import { raiseMaxTs } from "../timestamps/max-ts.ts";
import { requestTimestamp } from "../timestamps/oracle.ts";
import { handleFeedEvents } from "./live.ts";
import { canResolve, resolveUpTo } from "./resolve.ts";
import type { RegionFeed, ResolveRequest, Subscription } from "./state.ts";
import type { SubscriptionRef, WatchRequest } from "./state.ts";
import {
  activate,
  checkSubscription,
  findSubscription,
  firstNamed,
  nameOf,
  queueNotice,
  regionFeedOf,
  sendNow,
  setStream,
  streamOf,
  subscriptionsNamed,
  withIdleTs,
} from "./subscriptions.ts";
import { type FeedTurn, setRequested } from "./turn.ts";
import { unresolvedRegions } from "./unchanged-regions.ts";

/** The most subscriptions in one round. */
const MAX_REQUESTS = 2048;
/** A round delays the next by the first time, and by the second for each of its subscriptions. */
const [ROUND_MS, SUBSCRIPTION_MS] = [4, 0.125];
/** So much unused time is saved, because a delayed round may have to wait for a tick. */
const BURST_MS = 100;

export function onResolveRequest(
  turn: FeedTurn,
  ticket: Ticket,
  requestId: bigint,
  { regions, ts, all }: ChangeDataRequest_Resolve,
): void {
  if (!streamOf(turn, ticket).sendsResolve) return;
  setStream(turn, { ...streamOf(turn, ticket), sendsNextCommit: true });
  let { waiting, waitingWatches } = turn.feeds.requested;
  if (all && waitingWatches.size < MAX_REQUESTS) {
    const request = { stream: ticket, requestId, ts: Timestamp(ts) };
    waitingWatches = tree.set(waitingWatches, nameOf(ticket, requestId), request);
  }
  for (const region of regions.slice(0, MAX_REQUESTS - waiting.size)) {
    const [ref] = subscriptionsNamed(turn, ticket, requestId, region);
    const request = ref && { ...ref, ts: Timestamp(ts) };
    if (request !== undefined && laggingSubscription(turn, request) !== undefined)
      waiting = idMap.set(waiting, request.id, request);
  }
  setRequested(turn, { waiting, waitingWatches });
}

/** Runs in every step. All events must have been handled. */
export function advanceRequestedRounds(turn: FeedTurn): void {
  const { waiting, waitingWatches, confirmed, nextAt } = turn.feeds.requested;
  if (confirmed.size > 0) resolveApplied(turn);
  const { monotonicMs } = turn.now;
  const count = waiting.size + waitingWatches.size;
  if (count === 0 || monotonicMs < nextAt || turn.pd.registration.type !== "joined") return;
  if (isPdCallPending(turn, { type: "watch_timestamp" })) return;
  setRequested(turn, {
    waiting: idMap.empty(),
    started: idMap.values(waiting),
    waitingWatches: tree.empty(),
    startedWatches: waitingWatches,
    nextAt: Math.max(nextAt, monotonicMs - BURST_MS) + ROUND_MS + count * SUBSCRIPTION_MS,
  });
  requestTimestamp(turn, { type: "watch_timestamp" });
}

/** `response` is undefined if the call failed. */
export function onWatchTimestamp(turn: FeedTurn, response: TsoResponse | undefined): void {
  const { started, startedWatches } = turn.feeds.requested;
  setRequested(turn, { started: [], startedWatches: tree.empty() });
  if (response?.timestamp === undefined) return;
  const drawn = composeTimestamp(response.timestamp.physical, response.timestamp.logical);
  raiseMaxTs(turn, drawn);
  const active = resolveIdle(turn, startedWatches, drawn);
  let { confirmed } = turn.feeds.requested;
  const hibernating = new Set<Replica>();
  for (const request of [...started, ...active]) {
    const subscription = laggingSubscription(turn, request);
    const replica = turn.replicas.get(request.region);
    if (subscription === undefined || replica === undefined || !canResolve(replica)) continue;
    if (hasLease(turn, replica)) {
      // A later resolved ts would add a `progress` event to every commit.
      const wanted = request.ts < drawn ? request.ts : drawn;
      const ts = boundInMemory(turn.timestamps.concurrency, subscription.range, wanted);
      const index = committed(replica.raft);
      confirmed = idMap.set(confirmed, request.id, { ...request, index, ts });
    } else if (isHibernating(turn, replica) && canPoll(turn, replica)) hibernating.add(replica);
  }
  setRequested(turn, { confirmed });
  pollFollowers(turn, [...hibernating], drawn);
}

/** Resolves the idle subscriptions of these watches, and returns the requests of their others. */
function resolveIdle(
  turn: FeedTurn,
  watches: tree.Tree<WatchRequest>,
  drawn: Timestamp,
): readonly ResolveRequest[] {
  if (watches.size === 0) return [];
  handleFeedEvents(turn);
  const unresolved = unresolvedRegions(turn);
  const requests: ResolveRequest[] = [];
  for (const [name, watch] of tree.entries(watches)) {
    const { stream, requestId } = watch;
    if (!idMap.has(turn.feeds.streams, stream)) continue;
    const excluded = subscriptionsIn(turn, watch, unresolved);
    const room = MAX_REQUESTS - requests.length;
    if (excluded.length > room) continue;
    const ts = watch.ts < drawn ? watch.ts : drawn;
    for (const ref of excluded) {
      const subscription = laggingSubscription(turn, { ...ref, ts });
      if (subscription?.isIdle === true) activate(turn, subscription);
    }
    for (const ref of firstNamed(turn.feeds.activeNames, name, room)) requests.push({ ...ref, ts });
    queueNotice(turn, stream, { regionId: 0, requestId }, { sharedResolvedTs: ts });
    sendNow(turn, stream);
  }
  setRequested(turn, { nextAt: turn.feeds.requested.nextAt + requests.length * SUBSCRIPTION_MS });
  return requests;
}

/** Visits the subscriptions of the watch or the regions, whichever are fewer. */
function subscriptionsIn(
  turn: FeedTurn,
  { stream, requestId }: WatchRequest,
  regions: ReadonlySet<RegionId>,
): readonly SubscriptionRef[] {
  const first = firstNamed(turn.feeds.names, nameOf(stream, requestId), regions.size);
  return first.length < regions.size
    ? first.filter(({ region }) => regions.has(region))
    : [...regions].flatMap((region) => subscriptionsNamed(turn, stream, requestId, region));
}

function resolveApplied(turn: FeedTurn): void {
  let { confirmed } = turn.feeds.requested;
  for (const request of idMap.values(confirmed)) {
    const subscription = laggingSubscription(turn, request);
    if (subscription !== undefined && checkSubscription(turn, subscription)) {
      const replica = turn.replicas.get(request.region) as Replica;
      if (replica.applied < request.index) continue;
      if (resolveUpTo(turn, replica, subscription, request.ts)) sendNow(turn, subscription.stream);
    }
    confirmed = idMap.remove(confirmed, request.id);
  }
  setRequested(turn, { confirmed });
}

/** Undefined if the subscription has ended, is still scanning, or has reached the timestamp. */
function laggingSubscription(turn: FeedTurn, request: ResolveRequest): Subscription | undefined {
  const found = findSubscription(turn, request);
  if (found === undefined || found.scanFrom !== undefined) return undefined;
  const subscription = withIdleTs(regionFeedOf(turn, request.region) as RegionFeed, found);
  return subscription.resolvedTs < request.ts ? subscription : undefined;
}
