/**
 * The resolved timestamps of subscriptions, by the argument of `concurrency/resolved-ts.ts`. Unlike
 * those of stale reads they scan no data: a subscription tracks the locks of its range.
 */
import * as idMap from "../../base/id-map.ts";
import type { RegionId } from "../../base/ids.ts";
import { composeTimestamp, maxTimestamp, type Timestamp } from "../../base/timestamp.ts";
import * as tree from "../../base/tree.ts";
import { boundInMemory } from "../../concurrency/resolved-ts.ts";
import type { TsoResponse } from "../../protocol/gen/pdpb.ts";
import { committed } from "../../raft/query.ts";
import { isMergeSource } from "../../region/merge-state.ts";
import type { Replica } from "../../region/replica.ts";
import { isHibernating } from "../../region/wake.ts";
import { canPoll, pollFollowers } from "../leases/polls.ts";
import { isPdCallPending } from "../pd/calls.ts";
import { hasLease } from "../resolved-ts/rounds.ts";
import { raiseMaxTs } from "../timestamps/max-ts.ts";
import { requestTimestamp } from "../timestamps/oracle.ts";
import { Rows } from "./rows.ts";
import type { RegionFeed, Subscription } from "./state.ts";
import { activeOf, checkSubscriptions, MAX_SUBSCRIPTIONS, queueNotice } from "./subscriptions.ts";
import { regionFeedOf, setRegionFeed, setSubscription, streamOf } from "./subscriptions.ts";
import { type FeedTurn, setFeeds } from "./turn.ts";

export function tickRound(turn: FeedTurn): void {
  const { round, count } = turn.feeds;
  const { monotonicMs } = turn.now;
  if (round.next !== undefined) return continueRound(turn, round.next);
  if (count === 0 || monotonicMs - round.askedAt < turn.storeConfig.feed.resolveMs) return;
  if (turn.pd.registration.type !== "joined") return;
  if (isPdCallPending(turn, { type: "feed_timestamp" })) return;
  setFeeds(turn, { round: { ...round, askedAt: monotonicMs } });
  return requestTimestamp(turn, { type: "feed_timestamp" });
}

/** `response` is undefined if the call failed. */
export function onFeedTimestamp(turn: FeedTurn, response: TsoResponse | undefined): void {
  const drawn = response?.timestamp;
  if (drawn === undefined) return;
  const ts = composeTimestamp(drawn.physical, drawn.logical);
  raiseMaxTs(turn, ts);
  setFeeds(turn, { round: { ...turn.feeds.round, ts } });
  continueRound(turn, 0);
}

/** A lease confirms leadership at once. A hibernating leader without one asks its followers. */
function continueRound(turn: FeedTurn, from: number): void {
  const { round, regions } = turn.feeds;
  const hibernating: Replica[] = [];
  let visits = 0;
  const next = idMap.findId(regions, from, ({ region }) => {
    if (visits++ === turn.storeConfig.limits.maxVisits) return true;
    if (checkSubscriptions(turn, region) === undefined) return false;
    const replica = turn.replicas.get(region) as Replica;
    if (hasLease(turn, replica)) turn.events.push({ type: "confirmed", region, ts: round.ts });
    else if (isHibernating(turn, replica) && canPoll(turn, replica)) hibernating.push(replica);
    return false;
  });
  setFeeds(turn, { round: { ...round, next } });
  pollFollowers(turn, hibernating, round.ts);
}

/**
 * The target of a merge may already commit to the source's keys. A flashback locks only one key.
 */
export const canResolve = (replica: Replica): boolean =>
  !isMergeSource(replica) && !replica.region.isInFlashback;

/** The region had no later leader when `ts` was drawn. */
export function onLeadershipConfirmed(turn: FeedTurn, region: RegionId, ts: Timestamp): void {
  const replica = turn.replicas.get(region);
  if (replica === undefined || !canResolve(replica)) return;
  const index = committed(replica.raft);
  const feed = checkSubscriptions(turn, region);
  if (feed === undefined) return;
  const { concurrency } = turn.timestamps;
  const { startKey: start, endKey: end } = replica.region;
  const confirmed = { index, ts: boundInMemory(concurrency, { start, end }, ts) };
  setRegionFeed(turn, { ...feed, confirmed });
  for (const subscription of activeOf(feed)) {
    if (subscription.request.allowsIdle && isHeldByLock(subscription)) continue;
    const bound = boundInMemory(concurrency, subscription.range, ts);
    setSubscription(turn, { ...subscription, confirmed: { index, ts: bound } });
  }
}

/** One transaction can hold thousands of watches, and no round can advance those. */
function isHeldByLock({ locks, resolvedTs }: Subscription): boolean {
  const first = tree.first(locks);
  return first.valid && first.value.bound <= resolvedTs;
}

/** Ends the round of `region` if its index is applied. All events must have been handled. */
export function resolveRegion(turn: FeedTurn, region: RegionId): void {
  const feed = regionFeedOf(turn, region);
  const applied = turn.replicas.get(region)?.applied;
  if (feed?.confirmed === undefined || applied === undefined || applied < feed.confirmed.index)
    return;
  const idleTs = maxTimestamp(feed.idleTs, feed.confirmed.ts);
  setRegionFeed(turn, { ...feed, confirmed: undefined, idleTs });
  for (const subscription of activeOf(feed)) {
    if (mayIdle(subscription)) {
      queueNotice(turn, subscription.stream, subscription.request, { idle: {} });
      setSubscription(turn, { ...subscription, confirmed: undefined, isIdle: true });
    } else resolveIfReady(turn, subscription);
  }
  for (const { stream } of idMap.values((regionFeedOf(turn, region) as RegionFeed).idle)) {
    const { blockedAt = Infinity, notices } = streamOf(turn, stream);
    const isStalled = turn.now.monotonicMs - blockedAt >= turn.storeConfig.feed.stallMs;
    if (!isStalled && notices.length < MAX_SUBSCRIPTIONS)
      queueNotice(turn, stream, { regionId: region, requestId: 0n }, { idleResolvedTs: idleTs });
    setFeeds(turn, { isUrgent: true });
  }
}

/** The first resolved ts follows the scan and the gaps. An unlisted one has sent all its rows. */
const mayIdle = ({ request, resolvedTs, isListed, locks }: Subscription): boolean =>
  request.allowsIdle &&
  request.endTs === 0n &&
  resolvedTs > request.checkpointTs &&
  !isListed &&
  locks.size === 0;

/**
 * Ends the round of `subscription` if its scan and index allow. All events must have been handled.
 */
export function resolveIfReady(turn: FeedTurn, subscription: Subscription): void {
  const { confirmed, scanFrom, region } = subscription;
  if (confirmed === undefined || scanFrom !== undefined) return;
  const replica = turn.replicas.get(region);
  if (replica === undefined || replica.applied < confirmed.index) return;
  const next = { ...subscription, confirmed: undefined };
  if (resolveUpTo(turn, replica, next, confirmed.ts)) setFeeds(turn, { isUrgent: true });
  else setSubscription(turn, next);
}

/** Queues a resolved ts behind the rows that it covers. False if the locks allow no new one. */
export function resolveUpTo(
  turn: FeedTurn,
  replica: Replica,
  subscription: Subscription,
  confirmedTs: Timestamp,
): boolean {
  const { locks, request, resolvedTs } = subscription;
  let ts = confirmedTs;
  for (const [, { bound }] of tree.entries(locks)) {
    if (bound < ts) ts = bound;
    if (ts <= resolvedTs) break;
  }
  if (ts <= resolvedTs) return false;
  const rows = new Rows(subscription);
  // As late as possible, so that a gap just before the checkpoint has got its timestamp.
  if (resolvedTs === request.checkpointTs)
    rows.gaps(replica.region.feedGaps.filter((gap) => gap.ts === 0n || gap.ts > resolvedTs));
  rows.resolved(ts);
  setSubscription(turn, { ...rows.done(), resolvedTs: ts });
  return true;
}
