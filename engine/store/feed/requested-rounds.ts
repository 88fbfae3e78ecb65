/**
 * Rounds of resolved timestamps that watches request when they hold a commit. Such a round has the
 * steps of a periodic one (`resolve.ts`), but visits only the subscriptions that were named. A
 * request that cannot be served is dropped, because the next periodic round covers it.
 */
import { allows } from "../../base/features.ts";
import * as idMap from "../../base/id-map.ts";
import type { Ticket } from "../../base/ids.ts";
import { composeTimestamp, Timestamp } from "../../base/timestamp.ts";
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
import { canResolve, resolveUpTo } from "./resolve.ts";
import type { RegionFeed, RequestedRounds, ResolveRequest, Subscription } from "./state.ts";
import { checkSubscription, findSubscription, regionFeedOf, sendNow } from "./subscriptions.ts";
import {
  queueNotice,
  setStream,
  streamOf,
  subscriptionsNamed,
  withIdleTs,
} from "./subscriptions.ts";
import { type FeedTurn, setFeeds } from "./turn.ts";

/** The most subscriptions in one round. */
const MAX_REQUESTS = 2048;
/** A round delays the next by the first time, and by the second for each of its subscriptions. */
const [ROUND_MS, SUBSCRIPTION_MS] = [4, 0.125];
/** So much unused time is saved, because a delayed round may have to wait for a tick. */
const BURST_MS = 100;

/** Tells the streams that were opened during an upgrade that they may now request rounds. */
export function announceRequestedRounds(turn: FeedTurn): void {
  if (!allows(turn.level, "requested_rounds")) return;
  for (const stream of idMap.values(turn.feeds.streams)) {
    if (stream.acceptsResolve || !stream.sendsResolve) continue;
    setStream(turn, { ...stream, acceptsResolve: true });
    queueNotice(turn, stream.ticket, { regionId: 0, requestId: 0n }, { acceptsResolve: true });
  }
}

export function onResolveRequest(
  turn: FeedTurn,
  ticket: Ticket,
  requestId: bigint,
  { regions, ts }: ChangeDataRequest_Resolve,
): void {
  if (!streamOf(turn, ticket).acceptsResolve) return;
  setStream(turn, { ...streamOf(turn, ticket), sendsNextCommit: true });
  let { waiting } = turn.feeds.requested;
  for (const region of regions.slice(0, MAX_REQUESTS - waiting.size)) {
    const [ref] = subscriptionsNamed(turn, ticket, requestId, region);
    const request = ref && { ...ref, ts: Timestamp(ts) };
    if (request !== undefined && laggingSubscription(turn, request) !== undefined)
      waiting = idMap.set(waiting, request.id, request);
  }
  setRequested(turn, { waiting });
}

/** Runs in every step. All events must have been handled. */
export function advanceRequestedRounds(turn: FeedTurn): void {
  const { waiting, confirmed, nextAt } = turn.feeds.requested;
  if (confirmed.size > 0) resolveApplied(turn);
  const { monotonicMs } = turn.now;
  if (waiting.size === 0 || monotonicMs < nextAt || turn.pd.registration.type !== "joined") return;
  if (isPdCallPending(turn, { type: "watch_timestamp" })) return;
  setRequested(turn, {
    waiting: idMap.empty(),
    started: idMap.values(waiting),
    nextAt: Math.max(nextAt, monotonicMs - BURST_MS) + ROUND_MS + waiting.size * SUBSCRIPTION_MS,
  });
  requestTimestamp(turn, { type: "watch_timestamp" });
}

/** `response` is undefined if the call failed. */
export function onWatchTimestamp(turn: FeedTurn, response: TsoResponse | undefined): void {
  const { started } = turn.feeds.requested;
  setRequested(turn, { started: [] });
  if (response?.timestamp === undefined) return;
  const drawn = composeTimestamp(response.timestamp.physical, response.timestamp.logical);
  raiseMaxTs(turn, drawn);
  let { confirmed } = turn.feeds.requested;
  const hibernating = new Set<Replica>();
  for (const request of started) {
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

function setRequested(turn: FeedTurn, change: Partial<RequestedRounds>): void {
  setFeeds(turn, { requested: { ...turn.feeds.requested, ...change } });
}
