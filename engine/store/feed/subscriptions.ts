/** Keeps subscriptions and their sums, and ends them. Nothing of one follows its error. */
import { assert } from "../../base/assert.ts";
import * as idMap from "../../base/id-map.ts";
import type { RegionId, Ticket } from "../../base/ids.ts";
import { enqueue } from "../../base/queue.ts";
import { type ChangeDataRequest, Error as FeedError, Event } from "../../protocol/gen/cdcpb.ts";
import { RESOURCE_EXHAUSTED } from "../../protocol/status.ts";
import { endStream } from "../../protocol/stream.ts";
import { term } from "../../raft/query.ts";
import { staleLeaderError, regionErrorOf } from "./errors.ts";
import type { FeedStream, Subscription, SubscriptionRef } from "./state.ts";
import { type FeedTurn, setFeeds } from "./turn.ts";

export const MAX_SUBSCRIPTIONS: number = 1 << 17;

const NONE: readonly Subscription[] = [];

export const subscriptionsOf = ({ feeds }: FeedTurn, region: RegionId): readonly Subscription[] =>
  idMap.get(feeds.subscriptions, region) ?? NONE;

export const allSubscriptions = ({ feeds }: FeedTurn): readonly Subscription[] =>
  idMap.values(feeds.subscriptions).flat();

export const findSubscription = (
  turn: FeedTurn,
  { region, id }: SubscriptionRef,
): Subscription | undefined => subscriptionsOf(turn, region).find((one) => one.id === id);

export function streamOf({ feeds }: FeedTurn, ticket: Ticket): FeedStream {
  const stream = idMap.get(feeds.streams, ticket);
  assert(stream !== undefined, "a subscription ends with its stream");
  return stream;
}

export function setStream(turn: FeedTurn, stream: FeedStream): void {
  setFeeds(turn, { streams: idMap.set(turn.feeds.streams, stream.ticket, stream) });
}

/** Adds or replaces a subscription, and lists it in its stream if it has something to send. */
export function setSubscription(turn: FeedTurn, given: Subscription): void {
  const { region, id, isListed, queue, scanFrom } = given;
  if (isListed || (queue.length === 0 && scanFrom === undefined))
    return replace(turn, given, given);
  const stream = streamOf(turn, given.stream);
  setStream(turn, { ...stream, ready: enqueue(stream.ready, { region, id }) });
  return replace(turn, given, { ...given, isListed: true });
}

export const removeSubscription = (turn: FeedTurn, ref: SubscriptionRef): void =>
  replace(turn, ref, undefined);

function replace(turn: FeedTurn, ref: SubscriptionRef, next: Subscription | undefined): void {
  const { subscriptions, count, scans, bytes } = turn.feeds;
  const all = subscriptionsOf(turn, ref.region);
  const old = all.find(({ id }) => id === ref.id);
  const others = all.filter((one) => one !== old);
  const list = next === undefined ? others : [...others, next];
  setFeeds(turn, {
    subscriptions:
      list.length === 0
        ? idMap.remove(subscriptions, ref.region)
        : idMap.set(subscriptions, ref.region, list),
    count: count + list.length - all.length,
    scans: scans + Number(next?.scanFrom !== undefined) - Number(old?.scanFrom !== undefined),
    bytes: bytes + (next?.bytes ?? 0) - (old?.bytes ?? 0),
  });
}

/** Drops what the subscription has not sent: the client registers again at its resolved ts. */
export function endSubscription(turn: FeedTurn, ended: Subscription, error: FeedError): void {
  removeSubscription(turn, ended);
  queueError(turn, ended.stream, ended.request, error);
}

export function queueError(
  turn: FeedTurn,
  ticket: Ticket,
  { regionId, requestId }: ChangeDataRequest,
  error: FeedError,
): void {
  const stream = streamOf(turn, ticket);
  const event = Event.make({ regionId, requestId, event: { case: "error", value: error } });
  setStream(turn, { ...stream, errors: enqueue(stream.errors, event) });
  setFeeds(turn, { isUrgent: true });
}

/** Ends the subscriptions of `region` whose leader or epoch has changed. Returns the others. */
export function checkSubscriptions(turn: FeedTurn, region: RegionId): readonly Subscription[] {
  return subscriptionsOf(turn, region).filter((one) => checkSubscription(turn, one));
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
  const { quotaBytes } = turn.settings.feed;
  if (turn.feeds.bytes <= quotaBytes) return;
  for (const subscription of allSubscriptions(turn).toSorted((a, b) => b.bytes - a.bytes)) {
    if (turn.feeds.bytes > quotaBytes) endCongested(turn, subscription);
  }
}

export function closeStream(turn: FeedTurn, ticket: Ticket, code: number, message: string): void {
  for (const one of allSubscriptions(turn))
    if (one.stream === ticket) removeSubscription(turn, one);
  setFeeds(turn, { streams: idMap.remove(turn.feeds.streams, ticket) });
  turn.effects.push(endStream(ticket, code, message));
}

/**
 * A client that registers but does not read would fill the stream with errors and stale entries.
 */
export function closeIfFlooded(turn: FeedTurn, ticket: Ticket): boolean {
  const { errors, ready } = streamOf(turn, ticket);
  if (errors.length + ready.length <= 2 * MAX_SUBSCRIPTIONS) return false;
  closeStream(turn, ticket, RESOURCE_EXHAUSTED, "the client does not read its events");
  return true;
}
