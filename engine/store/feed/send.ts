/**
 * Sends one message on each writable stream, within the read budget of a step. Scans and old values
 * are read only here, so they advance at the pace of the client.
 */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import * as idMap from "../../base/id-map.ts";
import type { Ticket } from "../../base/ids.ts";
import { itemsOf, queueOf } from "../../base/queue.ts";
import { isExpiredAt } from "../../mvcc/expiry.ts";
import { MvccReader } from "../../mvcc/read/reader.ts";
import { ChangeDataEvent, Event, Event_Row } from "../../protocol/gen/cdcpb.ts";
import { sendStream } from "../../protocol/stream.ts";
import { isWaiting, tryRead } from "../../region/try-read.ts";
import { stackView } from "../../storage/lsm/reading/view.ts";
import { ReadBudget } from "../../storage/read-budget.ts";
import { chargeWork } from "../reads/work.ts";
import { damageErrorOf, gcErrorOf } from "./errors.ts";
import { handleFeedEvents } from "./live.ts";
import { advanceRequestedRounds } from "./requested-rounds.ts";
import { resolveIfReady } from "./resolve.ts";
import { scanSlice } from "./scan.ts";
import { bytesOfRow, type FeedStream, type OldValueRead } from "./state.ts";
import type { Resolved, ResolvedGroup, Subscription, SubscriptionRef } from "./state.ts";
import { checkSubscription, endSubscription, enforceQuota } from "./subscriptions.ts";
import { findSubscription, setStream, setSubscription, streamOf } from "./subscriptions.ts";
import { type FeedTurn, setFeeds } from "./turn.ts";

const MAX_NOTICES_PER_MESSAGE = 4096;
/** The slowest regions share a resolved ts. Each further group is four times as large. */
const FIRST_GROUP = 8;

/** One message as it is put together. */
interface Message {
  readonly events: Event[];
  /** Resolved timestamps, which follow the events in messages of their own. */
  readonly resolved: Resolved[];
}

export function serveFeeds(turn: FeedTurn): void {
  handleFeedEvents(turn);
  advanceRequestedRounds(turn);
  const { streams, isUrgent, urgentStreams, served } = turn.feeds;
  const servesAll = isUrgent || (streams.size > 0 && turn.work.resumes);
  if (!servesAll && urgentStreams.size === 0) return;
  const limit = turn.work.resumedReads + turn.work.config.resumeWork;
  const isDue = (stream: FeedStream): boolean =>
    canSend(stream) && !awaitsDisk(turn, stream.ticket);
  const chosen = (): readonly FeedStream[] =>
    servesAll
      ? idMap.values(turn.feeds.streams)
      : idMap.values(urgentStreams).flatMap((one) => idMap.get(turn.feeds.streams, one) ?? []);
  const tickets = chosen()
    .filter(isDue)
    .map(({ ticket }) => ticket);
  const inTurn = [...tickets.filter((t) => t > served), ...tickets.filter((t) => t <= served)];
  for (const ticket of inTurn) {
    if (turn.work.resumedReads >= limit) break;
    if (!sendResolved(turn, ticket)) sendEvents(turn, ticket, limit);
    if (!servesAll && canSend(streamOf(turn, ticket))) sendResolved(turn, ticket);
    setFeeds(turn, { served: ticket });
  }
  enforceQuota(turn);
  setFeeds(turn, { isUrgent: chosen().some(isDue), urgentStreams: idMap.empty() });
}

export const canSend = ({ blockedAt, resolved, notices, ready }: FeedStream): boolean =>
  blockedAt === undefined && (resolved !== undefined || notices.length + ready.length > 0);

const awaitsDisk = (turn: FeedTurn, ticket: Ticket): boolean =>
  isWaiting(turn, "feed_scan", ticket) || isWaiting(turn, "feed_values", ticket);

function send(turn: FeedTurn, stream: FeedStream, fields: Partial<ChangeDataEvent>): void {
  const reply = { method: stream.method, response: ChangeDataEvent.make(fields) };
  turn.effects.push(sendStream(stream.ticket, reply));
  setStream(turn, { ...stream, blockedAt: turn.now.monotonicMs });
}

/** False if the stream has no group of resolved timestamps. */
function sendResolved(turn: FeedTurn, ticket: Ticket): boolean {
  const group = streamOf(turn, ticket).resolved;
  if (group === undefined) return false;
  const stream = { ...streamOf(turn, ticket), resolved: group.next };
  const members = group.members.filter((member) => findSubscription(turn, member) !== undefined);
  const [slowest] = members;
  if (slowest === undefined) setStream(turn, stream);
  else {
    const requestId = stream.method === "EventFeedV2" ? slowest.requestId : 0n;
    const regions = members.map(({ region }) => region);
    send(turn, stream, { resolvedTs: { regions, ts: slowest.ts, requestId } });
  }
  return true;
}

/** Subscriptions take turns until the read work of the step reaches `limit`. */
function sendEvents(turn: FeedTurn, ticket: Ticket, limit: number): void {
  const before = streamOf(turn, ticket);
  const notices = itemsOf(before.notices);
  const message: Message = { events: notices.slice(0, MAX_NOTICES_PER_MESSAGE), resolved: [] };
  const laterNotices = notices.slice(MAX_NOTICES_PER_MESSAGE);
  const ready = itemsOf(before.ready);
  setStream(turn, { ...before, notices: queueOf(laterNotices), ready: queueOf() });
  let at = 0;
  // An error must precede the rows of a later subscription with the same ids.
  const canRead = (): boolean => turn.work.resumedReads < limit && !awaitsDisk(turn, ticket);
  while (at < ready.length && laterNotices.length === 0 && canRead())
    if (takeTurn(turn, ready[at]!, message, limit)) at += 1;
  const after = streamOf(turn, ticket);
  const stream = {
    ...after,
    resolved: groupsOf(message.resolved, after.sendsResolve),
    ready: queueOf([...ready.slice(at), ...itemsOf(after.ready)]),
  };
  if (message.events.length === 0) setStream(turn, stream);
  else send(turn, stream, { events: message.events });
}

/**
 * Sends what is queued, and then scans one slice. False if the subscription keeps its turn, as it
 * does until the rows of that slice are sent, and while it waits for the disk.
 */
function takeTurn(turn: FeedTurn, ref: SubscriptionRef, message: Message, limit: number): boolean {
  const found = findSubscription(turn, ref);
  if (found === undefined || !checkSubscription(turn, found)) return true;
  if (found.queue.length > 0) takeItems(turn, found, message, limit);
  if (!hasScanRows(found)) continueScan(turn, ref);
  const rest = findSubscription(turn, ref);
  if (rest !== undefined && (hasScanRows(rest) || awaitsDisk(turn, rest.stream))) return false;
  if (rest !== undefined) setSubscription(turn, { ...rest, isListed: false });
  return true;
}

const hasScanRows = ({ queue }: Subscription): boolean => itemsOf(queue)[0]?.bytes === 0;

/** Moves items of `given` into `message`. */
function takeItems(turn: FeedTurn, given: Subscription, message: Message, limit: number): void {
  const { region, id, request } = given;
  const { requestId } = request;
  const { batchesResolvedTs } = streamOf(turn, given.stream);
  const items = itemsOf(given.queue);
  const entries: Event_Row[] = [];
  const budget = new ReadBudget(limit - turn.work.resumedReads, undefined, given.skipped);
  const stack = turn.data.current();
  let { bytes } = given;
  let resolved: Resolved | undefined;
  let oldest: bigint | undefined;
  let at = 0;
  const read = tryRead(turn, "feed_values", given.stream, (view) => {
    const reader = new MvccReader(stackView(stack, view, budget));
    for (; at < items.length && !budget.isExhausted; at++) {
      const item = items[at]!;
      if (item.type === "resolved") resolved = { region, id, requestId, ts: item.ts };
      else if (item.oldValue === undefined) entries.push(item.row);
      else {
        const row = withOldValue(reader, item.row, item.oldValue);
        if (budget.interrupted) break;
        if (oldest === undefined || item.oldValue.bound < oldest) oldest = item.oldValue.bound;
        entries.push(row);
      }
      bytes -= item.bytes;
      if (item.type === "row") budget.used += bytesOfRow(item.row);
    }
    return { damage: reader.damage };
  });
  chargeWork(turn, "resumedReads", budget.used);
  const error =
    damageErrorOf(region, read) ??
    (oldest === undefined ? undefined : gcErrorOf(turn, given.range, oldest));
  if (error !== undefined) return endSubscription(turn, given, error);
  if (read.type !== "value") return undefined;

  const eventOf = (event: Event["event"]): Event =>
    Event.make({ regionId: region, requestId, event });
  if (entries.length > 0) message.events.push(eventOf({ case: "entries", value: { entries } }));
  if (resolved !== undefined && batchesResolvedTs) message.resolved.push(resolved);
  else if (resolved !== undefined)
    message.events.push(eventOf({ case: "resolvedTs", value: resolved.ts }));
  const queue = queueOf(items.slice(at));
  const skipped = budget.interrupted ? budget.skipped : undefined;
  return setSubscription(turn, { ...given, queue, bytes, skipped });
}

function continueScan(turn: FeedTurn, ref: SubscriptionRef): void {
  const subscription = findSubscription(turn, ref);
  if (subscription?.scanFrom === undefined || subscription.queue.length > 0) return;
  const scanned = scanSlice(turn, subscription, subscription.scanFrom);
  if (!scanned.ok) return endSubscription(turn, subscription, scanned.error);
  setSubscription(turn, scanned.subscription);
  return resolveIfReady(turn, findSubscription(turn, subscription) as Subscription);
}

function withOldValue(reader: MvccReader, row: Event_Row, read: OldValueRead): Event_Row {
  const write = reader.versions(read.key).visibleAt(read.readTs, read.readTs)?.write;
  // GC may have removed a value that expired before `bound`, which lies below the commit ts.
  if (write === undefined || isExpiredAt(write, read.bound)) return row;
  const value = reader.value(read.key, write);
  if (value === undefined) return row;
  const isOldValueEmpty = value.length === 0;
  const oldValue = isOldValueEmpty ? EMPTY_BYTES : new Uint8Array(value);
  return Event_Row.make({ ...row, oldValue, isOldValueEmpty, oldExpiresAtMs: write.expiresAtMs });
}

/**
 * Groups of one request id, each with its least timestamp first. With `keepsGreatest`, the
 * subscriptions that no lock holds back get their own timestamp, for which a watch may be waiting.
 */
function groupsOf(
  resolved: readonly Resolved[],
  keepsGreatest: boolean,
): ResolvedGroup | undefined {
  const sorted = resolved.toSorted((a, b) => Number(a.requestId - b.requestId || a.ts - b.ts));
  const greatest = new Map(keepsGreatest ? sorted.map(({ requestId, ts }) => [requestId, ts]) : []);
  const groups: Resolved[][] = [];
  let room = FIRST_GROUP;
  for (const member of sorted) {
    const group = groups.at(-1);
    const isSameRequest = group?.[0]?.requestId === member.requestId;
    const mayLag = (group?.length ?? 0) < room && member.ts !== greatest.get(member.requestId);
    if (group !== undefined && isSameRequest && (mayLag || group[0]?.ts === member.ts))
      group.push(member);
    else {
      room = isSameRequest ? 4 * room : FIRST_GROUP;
      groups.push([member]);
    }
  }
  return groups.reduceRight<ResolvedGroup | undefined>(
    (next, members) => ({ members, next }),
    undefined,
  );
}
