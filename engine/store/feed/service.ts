/** `cdcpb.ChangeData`: streams, and the registration of their subscriptions. */
import { describeStop } from "../../storage/disk.ts";
import { EMPTY_KEY, type Key } from "../../base/bytes.ts";
import * as idMap from "../../base/id-map.ts";
import type { RegionId, Ticket } from "../../base/ids.ts";
import { itemsOf, queueOf } from "../../base/queue.ts";
import { EVERYWHERE, within } from "../../base/range.ts";
import { Timestamp } from "../../base/timestamp.ts";
import * as tree from "../../base/tree.ts";
import { decodeKey } from "../../mvcc/keys.ts";
import { type ChangeDataRequest, ChangeDataRequest_KvAPI } from "../../protocol/gen/cdcpb.ts";
import { Error as FeedError } from "../../protocol/gen/cdcpb.ts";
import type { FeedCall, StoreStreamCall } from "../../protocol/services.ts";
import { CANCELLED, UNAVAILABLE } from "../../protocol/status.ts";
import { endStream, readStream, type StreamInput } from "../../protocol/stream.ts";
import { term } from "../../raft/query.ts";
import { isRawOnly } from "../../raw/keys.ts";
import type { Replica } from "../../region/replica.ts";
import { takeTicket } from "../context.ts";
import { busyError, finalError, regionErrorOf, replayErrorOf } from "./errors.ts";
import { handleFeedEvents } from "./live.ts";
import { onResolveRequest } from "./requested-rounds.ts";
import { tickRound } from "./resolve.ts";
import { canSend } from "./send.ts";
import type { FeedStream } from "./state.ts";
import * as subscriptions from "./subscriptions.ts";
import { type FeedTurn, setFeeds } from "./turn.ts";
import { limitUnconfirmed, markUnconfirmed } from "./unchanged-regions.ts";

export function isFeedInput(
  { feeds }: FeedTurn,
  input: StreamInput<StoreStreamCall>,
): input is StreamInput<FeedCall> {
  if (input.event === "opened") return input.call.method.startsWith("EventFeed");
  return idMap.get(feeds.streams, input.ticket) !== undefined;
}

export function onFeedStream(turn: FeedTurn, input: StreamInput<FeedCall>): void {
  const { ticket } = input;
  if (input.event === "opened") return onOpened(turn, ticket, input.call);
  if (turn.disk.failure !== undefined) return;
  if (input.event === "message") onRequest(turn, ticket, input.call.request);
  else if (input.event === "cancelled")
    subscriptions.closeStream(turn, ticket, CANCELLED, "cancelled");
  else if (input.event === "writable") {
    const stream = { ...subscriptions.streamOf(turn, ticket), blockedAt: undefined };
    subscriptions.setStream(turn, stream);
    if (!canSend(stream)) return;
    if (stream.sendsResolve) subscriptions.sendNow(turn, ticket);
    else setFeeds(turn, { isUrgent: true });
  }
}

function onOpened(turn: FeedTurn, ticket: Ticket, { method, request }: FeedCall): void {
  const rejection = rejectionOf(turn);
  if (rejection !== undefined)
    return void turn.effects.push(endStream(ticket, UNAVAILABLE, rejection));
  const version = request.header?.ticdcVersion ?? "";
  subscriptions.setStream(turn, {
    ticket,
    method,
    batchesResolvedTs: isAtLeast(version, [4, 0, 8]),
    checksClusterId: isAtLeast(version, [5, 3, 0]),
    sendsResolve: request.sendsResolve,
    sendsNextCommit: request.sendsResolve,
    blockedAt: undefined,
    resolved: undefined,
    notices: queueOf(),
    ready: queueOf(),
  });
  return onRequest(turn, ticket, request);
}

function rejectionOf({ disk, identity }: FeedTurn): string | undefined {
  if (disk.failure !== undefined) return describeStop(disk.failure.reason, disk.failure.file);
  return identity === undefined || !disk.opened ? "the store is starting" : undefined;
}

function isAtLeast(version: string, least: readonly number[]): boolean {
  const components = /^v?(\d+)\.(\d+)\.(\d+)/.exec(version)?.slice(1).map(Number) ?? [0, 0, 0];
  const at = components.findIndex((component, i) => component !== least[i]);
  return at < 0 || components[at]! > least[at]!;
}

function onRequest(turn: FeedTurn, ticket: Ticket, request: ChangeDataRequest): void {
  const kind = request.request?.case ?? "register";
  if (kind === "register") register(turn, subscriptions.streamOf(turn, ticket), request);
  else if (kind === "deregister") deregister(turn, ticket, request);
  else if (request.request?.case === "resolve")
    onResolveRequest(turn, ticket, request.requestId, request.request.value);
  if (!subscriptions.closeIfFlooded(turn, ticket)) turn.effects.push(readStream(ticket));
}

function register(turn: FeedTurn, stream: FeedStream, request: ChangeDataRequest): void {
  // The events of this step so far are not for the new subscription.
  handleFeedEvents(turn);
  const region = request.regionId as RegionId;
  const found = turn.replicas.get(region);
  const error =
    refusalOf(turn, stream, request) ??
    regionErrorOf(turn, found, request) ??
    replayErrorOf(found as Replica);
  if (error !== undefined) {
    const storeId = request.complete ? turn.store : 0;
    return subscriptions.queueError(turn, stream.ticket, request, { ...error, storeId });
  }
  const { region: descriptor, raft } = found as Replica;
  const { startKey: start, endKey: end } = request;
  const isBound = (key: Key): boolean => key === EMPTY_KEY || decodeKey(key) !== undefined;
  const range = within(isBound(start) && isBound(end) ? { start, end } : EVERYWHERE, {
    start: descriptor.startKey,
    end: descriptor.endKey,
  });
  subscriptions.setSubscription(turn, {
    region,
    id: takeTicket(turn),
    stream: stream.ticket,
    request,
    term: term(raft),
    range,
    scanFrom: range.start,
    locks: tree.empty(),
    queue: queueOf(),
    bytes: 0,
    isListed: false,
    skipped: undefined,
    resolvedTs: Timestamp(request.checkpointTs),
    confirmed: undefined,
    isIdle: false,
  });
  markUnconfirmed(turn, region);
  const { sendsResolve } = stream;
  const acknowledgement = {
    ...subscriptions.NO_ROWS,
    acceptsResolve: sendsResolve,
    acceptsResolveAll: sendsResolve,
  };
  // A scan may find nothing for a long time. TiKV's clients expect no event before its rows.
  if (request.complete) subscriptions.queueNotice(turn, stream.ticket, request, acknowledgement);
  return setFeeds(turn, { isUrgent: true });
}

function refusalOf(
  turn: FeedTurn,
  { ticket, checksClusterId }: FeedStream,
  { header, kvApi, regionId, requestId }: ChangeDataRequest,
): FeedError | undefined {
  const [current, request] = [turn.identity?.cluster ?? 0n, header?.clusterId ?? 0n];
  if (checksClusterId && request !== current)
    return FeedError.make({ clusterIdMismatch: { current, request } });
  if (kvApi !== ChangeDataRequest_KvAPI.TiDB || isRawOnly(turn.regionConfig.raw))
    return finalError("the change feed carries only transactional keys (kv_api TiDB)");
  if (subscriptions.subscriptionsNamed(turn, ticket, requestId, regionId).length > 0)
    return FeedError.make({ duplicateRequest: { regionId } });
  if (turn.feeds.scans >= turn.storeConfig.limits.maxFeedScans)
    return busyError(`${turn.feeds.scans} incremental scans are pending`);
  if (turn.feeds.count >= subscriptions.MAX_SUBSCRIPTIONS)
    return busyError("too many subscriptions");
  return undefined;
}

/** Region 0 stands for all regions. */
function deregister(turn: FeedTurn, ticket: Ticket, request: ChangeDataRequest): void {
  const { requestId, regionId } = request;
  const name = regionId === 0 ? [requestId] : [requestId, regionId];
  for (const one of subscriptions.subscriptionsNamed(turn, ticket, ...name))
    subscriptions.removeSubscription(turn, one);
}

export const hasFeedWork = ({ feeds }: Pick<FeedTurn, "feeds">): boolean => feeds.streams.size > 0;

/** A client that accepts nothing loses the subscriptions that wait for it, and their memory. */
export function tickFeeds(turn: FeedTurn): void {
  limitUnconfirmed(turn);
  if (turn.feeds.streams.size === 0) return;
  tickRound(turn);
  for (const stream of idMap.values(turn.feeds.streams)) {
    const { blockedAt = Infinity, ready } = stream;
    if (stream.sendsResolve && !stream.sendsNextCommit && ready.length === 0)
      subscriptions.setStream(turn, { ...stream, sendsNextCommit: true });
    if (ready.length === 0 || turn.now.monotonicMs - blockedAt < turn.storeConfig.feed.stallMs)
      continue;
    subscriptions.setStream(turn, { ...stream, ready: queueOf() });
    for (const ref of itemsOf(ready)) {
      const found = subscriptions.findSubscription(turn, ref);
      if (found !== undefined) subscriptions.endCongested(turn, found);
    }
  }
}

/** The last phase of a step: no event is left, and another step follows if a stream can send. */
export function finishFeeds(turn: FeedTurn): void {
  handleFeedEvents(turn);
  const { isUrgent, urgentStreams } = turn.feeds;
  if ((isUrgent || urgentStreams.size > 0) && !turn.effects.some(({ type }) => type === "yield"))
    turn.effects.push({ type: "yield" });
}

/** Fails the feeds after a fatal disk error. */
export function failFeeds(turn: FeedTurn): void {
  for (const { ticket } of idMap.values(turn.feeds.streams))
    turn.effects.push(endStream(ticket, UNAVAILABLE, "the store cannot write its files"));
}
