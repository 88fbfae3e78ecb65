/**
 * Keeps subscriptions and their sums, and ends them. A subscription sends nothing after its error.
 */
import { assert } from "../../base/assert.ts";
import { type Key, prefixEnd } from "../../base/bytes.ts";
import * as idMap from "../../base/id-map.ts";
import type { RegionId, Ticket } from "../../base/ids.ts";
import * as intervals from "../../base/interval-tree.ts";
import { enqueue } from "../../base/queue.ts";
import { maxTimestamp, ZERO_TIMESTAMP } from "../../base/timestamp.ts";
import * as tree from "../../base/tree.ts";
import { type ChangeDataRequest, Error as FeedError, Event } from "../../protocol/gen/cdcpb.ts";
import { RESOURCE_EXHAUSTED } from "../../protocol/status.ts";
import { endStream } from "../../protocol/stream.ts";
import { term } from "../../raft/query.ts";
import { staleLeaderError, regionErrorOf } from "./errors.ts";
import type { Feeds, FeedStream, RegionFeed, Subscription, SubscriptionRef } from "./state.ts";
import { type FeedTurn, setFeeds } from "./turn.ts";

export const MAX_SUBSCRIPTIONS: number = 1 << 17;

/** Acknowledges a registration, and tells that an idle subscription is active again. */
export const NO_ROWS: Partial<Event> = { event: { case: "entries", value: { entries: [] } } };

export const regionFeedOf = ({ feeds }: FeedTurn, region: RegionId): RegionFeed | undefined =>
  idMap.get(feeds.regions, region);

export function setRegionFeed(turn: FeedTurn, feed: RegionFeed): void {
  setFeeds(turn, { regions: idMap.set(turn.feeds.regions, feed.region, feed) });
}

export function findSubscription(
  turn: FeedTurn,
  { region, id }: SubscriptionRef,
): Subscription | undefined {
  const feed = regionFeedOf(turn, region);
  return feed && idMap.get(feed.byId, id);
}

export const activeOf = ({ active, byId }: RegionFeed): readonly Subscription[] =>
  idMap.values(active).map((id) => idMap.get(byId, id) as Subscription);

/** An idle subscription has the resolved ts of its region. */
export const withIdleTs = ({ idleTs }: RegionFeed, found: Subscription): Subscription =>
  found.isIdle ? { ...found, resolvedTs: maxTimestamp(found.resolvedTs, idleTs) } : found;

export const nameOf = (...elements: readonly (number | bigint)[]): Key =>
  `${elements.join("/")}/` as Key;

/** The subscriptions of a stream; of one of its request ids; or of that in one region. */
export function subscriptionsNamed(
  { feeds }: FeedTurn,
  ...elements: readonly [stream: Ticket, ...requestAndRegion: (number | bigint)[]]
): readonly SubscriptionRef[] {
  return firstNamed(feeds.names, nameOf(...elements), Infinity);
}

/** The first `limit` subscriptions in `names` whose name begins with `prefix`. */
export function firstNamed(names: Feeds["names"], prefix: Key, limit: number): SubscriptionRef[] {
  const refs: SubscriptionRef[] = [];
  for (const [, ref] of tree.entries(names, prefix, prefixEnd(prefix))) {
    if (refs.length >= limit) break;
    refs.push(ref);
  }
  return refs;
}

export function streamOf({ feeds }: FeedTurn, ticket: Ticket): FeedStream {
  const stream = idMap.get(feeds.streams, ticket);
  assert(stream !== undefined, "a subscription ends with its stream");
  return stream;
}

export function setStream(turn: FeedTurn, stream: FeedStream): void {
  setFeeds(turn, { streams: idMap.set(turn.feeds.streams, stream.ticket, stream) });
}

/** The stream sends what it has without waiting for the tick. */
export function sendNow(turn: FeedTurn, ticket: Ticket): void {
  setFeeds(turn, { urgentStreams: idMap.set(turn.feeds.urgentStreams, ticket, ticket) });
}

/** Adds or replaces a subscription, and lists it in its stream if it has something to send. */
export function setSubscription(turn: FeedTurn, given: Subscription): void {
  const { region, id, isListed, queue, scanFrom } = given;
  if (given.isIdle && queue.length + given.locks.size > 0) return activate(turn, given);
  if (isListed || (queue.length === 0 && scanFrom === undefined))
    return replace(turn, given, given);
  const stream = streamOf(turn, given.stream);
  setStream(turn, { ...stream, ready: enqueue(stream.ready, { region, id }) });
  return replace(turn, given, { ...given, isListed: true });
}

/** Ends the idleness of a subscription. */
export function activate(turn: FeedTurn, given: Subscription): void {
  // The notice precedes the next resolved ts of the idle subscriptions, which the rows might not.
  queueNotice(turn, given.stream, given.request, NO_ROWS);
  setSubscription(turn, { ...given, isIdle: false });
}

export const removeSubscription = (turn: FeedTurn, ref: SubscriptionRef): void =>
  replace(turn, ref, undefined);

function replace(turn: FeedTurn, ref: SubscriptionRef, next: Subscription | undefined): void {
  const { region, id } = ref;
  const { regions, count, scans, bytes } = turn.feeds;
  let { names, activeNames } = turn.feeds;
  const old = findSubscription(turn, ref);
  const either = next ?? old;
  if (either === undefined) return;
  const feed = withSubscription(regionFeedOf(turn, region) ?? emptyFeed(region), either, old, next);
  if (old?.isIdle !== next?.isIdle) {
    const name = nameOf(either.stream, either.request.requestId, region);
    if (old === undefined) names = tree.set(names, name, { region, id });
    if (next === undefined) names = tree.remove(names, name);
    activeNames =
      next?.isIdle === false
        ? tree.set(activeNames, name, { region, id })
        : tree.remove(activeNames, name);
  }
  setFeeds(turn, {
    regions:
      feed.byId.size === 0 ? idMap.remove(regions, region) : idMap.set(regions, region, feed),
    names,
    activeNames,
    count: count + Number(next !== undefined) - Number(old !== undefined),
    scans: scans + Number(next?.scanFrom !== undefined) - Number(old?.scanFrom !== undefined),
    bytes: bytes + (next?.bytes ?? 0) - (old?.bytes ?? 0),
  });
}

const emptyFeed = (region: RegionId): RegionFeed => ({
  region,
  byId: idMap.empty(),
  byRange: undefined,
  active: idMap.empty(),
  idle: idMap.empty(),
  confirmed: undefined,
  idleTs: ZERO_TIMESTAMP,
});

function withSubscription(
  feed: RegionFeed,
  { id, range, stream }: Subscription,
  old: Subscription | undefined,
  next: Subscription | undefined,
): RegionFeed {
  let { byRange, active, idle } = feed;
  if (old === undefined) byRange = intervals.insert(byRange, { ...range, id });
  if (next === undefined) byRange = intervals.remove(byRange, { ...range, id });
  if (old?.isIdle !== next?.isIdle) {
    active = next?.isIdle === false ? idMap.set(active, id, id) : idMap.remove(active, id);
    const change = Number(next?.isIdle === true) - Number(old?.isIdle === true);
    const count = (idMap.get(idle, stream)?.count ?? 0) + change;
    idle = count === 0 ? idMap.remove(idle, stream) : idMap.set(idle, stream, { stream, count });
  }
  const byId = next === undefined ? idMap.remove(feed.byId, id) : idMap.set(feed.byId, id, next);
  const { region, confirmed, idleTs } = feed;
  return { region, byId, byRange, active, idle, confirmed, idleTs };
}

/** Drops what the subscription has not sent: the client registers again at its resolved ts. */
export function endSubscription(turn: FeedTurn, ended: Subscription, error: FeedError): void {
  removeSubscription(turn, ended);
  queueError(turn, ended.stream, ended.request, error);
}

export function queueError(
  turn: FeedTurn,
  ticket: Ticket,
  request: ChangeDataRequest,
  error: FeedError,
): void {
  queueNotice(turn, ticket, request, { event: { case: "error", value: error } });
  setFeeds(turn, { isUrgent: true });
}

export function queueNotice(
  turn: FeedTurn,
  ticket: Ticket,
  { regionId, requestId }: Pick<ChangeDataRequest, "regionId" | "requestId">,
  fields: Partial<Event>,
): void {
  const stream = streamOf(turn, ticket);
  const notices = enqueue(stream.notices, Event.make({ regionId, requestId, ...fields }));
  setStream(turn, { ...stream, notices });
}

/**
 * Ends the subscriptions of `region` whose leader or epoch has changed, and returns the rest. Terms
 * and epochs only grow, so all that are younger than a valid one are valid.
 */
export function checkSubscriptions(turn: FeedTurn, region: RegionId): RegionFeed | undefined {
  const feed = regionFeedOf(turn, region);
  if (feed !== undefined) idMap.findId(feed.byId, 0, (one) => checkSubscription(turn, one));
  return regionFeedOf(turn, region);
}

/** False if it has ended. */
export function checkSubscription(turn: FeedTurn, subscription: Subscription): boolean {
  const replica = turn.replicas.get(subscription.region);
  let error = regionErrorOf(turn, replica, subscription.request);
  if (replica !== undefined && term(replica.raft) !== subscription.term)
    error ??= staleLeaderError(replica);
  if (error !== undefined) endSubscription(turn, subscription, error);
  return error === undefined;
}

export function endCongested(turn: FeedTurn, subscription: Subscription): void {
  const error = FeedError.make({ congested: { regionId: subscription.region } });
  endSubscription(turn, subscription, error);
}

/** Ends the largest subscriptions until all fit into the quota. */
export function enforceQuota(turn: FeedTurn): void {
  const { quotaBytes } = turn.storeConfig.feed;
  if (turn.feeds.bytes <= quotaBytes) return;
  const all = idMap.values(turn.feeds.regions).flatMap(activeOf);
  for (const subscription of all.toSorted((a, b) => b.bytes - a.bytes)) {
    if (turn.feeds.bytes > quotaBytes) endCongested(turn, subscription);
  }
}

export function closeStream(turn: FeedTurn, ticket: Ticket, code: number, message: string): void {
  for (const one of subscriptionsNamed(turn, ticket)) removeSubscription(turn, one);
  setFeeds(turn, { streams: idMap.remove(turn.feeds.streams, ticket) });
  turn.effects.push(endStream(ticket, code, message));
}

/**
 * A client that registers but does not read would fill the stream with errors and stale entries.
 */
export function closeIfFlooded(turn: FeedTurn, ticket: Ticket): boolean {
  const { notices, ready } = streamOf(turn, ticket);
  if (notices.length + ready.length <= 4 * MAX_SUBSCRIPTIONS) return false;
  closeStream(turn, ticket, RESOURCE_EXHAUSTED, "the client does not read its events");
  return true;
}
