/**
 * Checks the messages of a change feed stream as its client receives them, by the rules in
 * docs/design/backups.md#the-change-feed. It shares no code with the client library's consumer.
 */
import { escaped, inRange, type Key } from "../../engine/base/bytes.ts";
import type { FeedChange } from "../../client/core/feed/consumer.ts";
import type { FeedStream } from "../../client/core/ports.ts";
import { encodeKey } from "../../engine/mvcc/keys.ts";
import type { ChangeDataEvent, Event_Row } from "../../engine/protocol/gen/cdcpb.ts";
import { Event_LogType, Event_Row_OpType } from "../../engine/protocol/gen/cdcpb.ts";
import type { World } from "../kernel/world.ts";
import { type PerRun, perRun } from "../kernel/run-state.ts";
import { Delivery, type FeedProblem as Problem, feedViolated } from "./feed.ts";
import { unlessExpired } from "./expiry.ts";

const { PREWRITE, COMMIT, ROLLBACK, COMMITTED, INITIALIZED } = Event_LogType;

/** Mutable. */
interface Subscription {
  readonly delivery: Delivery;
  readonly regionId: number;
  /** Rutile's clients ask for it. TiKV's expect a `COMMIT` also at or below the checkpoint. */
  readonly hasOldValues: boolean;
  isInitialized: boolean;
  isIdle: boolean;
  /** Events may still arrive, but the store no longer counts it among the idle ones. */
  isDeregistered: boolean;
  readonly prewrites: Map<Key, Event_Row>;
}

const byClient: PerRun<Map<string, Delivery[]>> = perRun(() => new Map());

/** All subscriptions of the client, including those that have ended. */
export const subscriptionsOf = (world: World, client: string): Delivery[] =>
  byClient(world).getOrInsert(client, []);

export function checkedStream(world: World, client: string, stream: FeedStream): FeedStream {
  const checker = streamChecker(world, client);
  return {
    send(request) {
      checker.sent(request);
      return stream.send(request);
    },
    async receive() {
      const answer = await stream.receive();
      if (answer.ok) checker.received(answer.reply);
      return answer;
    },
    cancel: () => stream.cancel(),
  };
}

/** Must be shown each message of one stream. */
export interface StreamChecker {
  readonly sent: FeedStream["send"];
  readonly received: (message: ChangeDataEvent) => void;
}

export function streamChecker(world: World, client: string): StreamChecker {
  const subscriptions = new Map<string, Subscription>();
  return {
    sent(request) {
      const { requestId, regionId, startKey: start, endKey: end, checkpointTs: from } = request;
      if (request.request?.case === "resolve") return;
      if (request.request?.case === "deregister") {
        for (const [name, one] of subscriptions)
          if (name === `${requestId}/${regionId || one.regionId}`) one.isDeregistered = true;
        return;
      }
      const what = `the subscription of ${client} to region ${regionId} from ${from}`;
      const delivery = new Delivery(world, client, what, { start, end }, from);
      subscriptionsOf(world, client).push(delivery);
      const subscription = {
        delivery,
        regionId,
        hasOldValues: !request.omitOldValues,
        isInitialized: false,
        isIdle: false,
        isDeregistered: false,
        prewrites: new Map(),
      };
      subscriptions.set(`${requestId}/${regionId}`, subscription);
    },
    received(message) {
      const problem = onMessage(subscriptions, message);
      if (problem !== undefined) feedViolated(world, client, ...problem);
    },
  };
}

function onMessage(all: Map<string, Subscription>, message: ChangeDataEvent): Problem {
  for (const {
    requestId,
    regionId,
    event,
    idle,
    idleResolvedTs,
    acceptsResolve,
    sharedResolvedTs,
  } of message.events) {
    const isEmpty = event === undefined && idle === undefined;
    if (acceptsResolve && regionId === 0 && requestId === 0n && isEmpty) continue;
    if (sharedResolvedTs !== 0n) {
      for (const [name, { delivery, isIdle, isDeregistered }] of all) {
        const applies = isIdle && !isDeregistered && name.startsWith(`${requestId}/`);
        if (applies) delivery.report(delivery.advance(sharedResolvedTs));
      }
      continue;
    }
    if (idleResolvedTs !== 0n) {
      for (const { delivery, ...one } of all.values()) {
        const applies = one.isIdle && !one.isDeregistered && one.regionId === regionId;
        if (applies) delivery.report(delivery.advance(idleResolvedTs));
      }
      continue;
    }
    const subscription = all.get(`${requestId}/${regionId}`);
    if (subscription === undefined) return [6, `an event of region ${regionId} follows its error`];
    if (subscription.isIdle && event?.case === "entries" && event.value.entries.length > 0)
      return [3, `${subscription.delivery.what} has had rows queued while it counted as idle`];
    subscription.isIdle = idle !== undefined;
    if (subscription.isIdle && (!subscription.isInitialized || subscription.prewrites.size > 0))
      return [5, `${subscription.delivery.what} is idle during its scan, or with a lock`];
    if (event?.case === "error") all.delete(`${requestId}/${regionId}`);
    for (const row of event?.case === "entries" ? event.value.entries : []) {
      const problem = onRow(subscription, row);
      if (problem !== undefined) return [problem[0], `${subscription.delivery.what} ${problem[1]}`];
    }
  }
  const { regions = [], requestId, ts = 0n } = message.resolvedTs ?? {};
  for (const region of regions) {
    const subscription = all.get(`${requestId}/${region}`);
    if (subscription === undefined)
      return [6, `a resolved ts of region ${region} follows its error`];
    const { delivery, isInitialized } = subscription;
    if (!isInitialized) return [5, `${delivery.what} is resolved before it is initialized`];
    delivery.report(delivery.advance(ts));
  }
  return undefined;
}

function onRow(subscription: Subscription, row: Event_Row): Problem {
  const { delivery, prewrites } = subscription;
  const { type, key, startTs, commitTs } = row;
  if (row.gap !== undefined) return undefined;
  if (type === INITIALIZED) {
    if (subscription.isInitialized) return [5, "is initialized twice"];
    subscription.isInitialized = true;
    return undefined;
  }
  const what = `"${escaped(key)}" of transaction ${startTs}`;
  if (!inRange(encodeKey(key), delivery.range.start, delivery.range.end))
    return [6, `has a row outside its range: ${what}`];
  const open = prewrites.get(key);
  if (open !== undefined && open.startTs !== startTs && (type === PREWRITE || type === COMMIT))
    return [8, `never ends the prewrite of ${open.startTs} before ${what}`];
  if (type === PREWRITE) prewrites.set(key, row);
  else if (type !== COMMITTED && open?.startTs === startTs) prewrites.delete(key);
  if (type === PREWRITE || type === ROLLBACK) return undefined;
  const source = type === COMMITTED ? row : open;
  if (source === undefined) return [2, `commits ${what} without its prewrite`];
  if (type === COMMIT && commitTs <= delivery.from) return undefined;
  if (commitTs <= delivery.resolvedTs)
    return [1, `commits ${what} at ${commitTs}, after it has resolved ${delivery.resolvedTs}`];
  const { previous, ...change } = changeOf(source, commitTs);
  return delivery.deliver(commitTs, subscription.hasOldValues ? { ...change, previous } : change);
}

function changeOf(row: Event_Row, commitTs: bigint): FeedChange {
  const { key, opType, value, oldValue, isOldValueEmpty, expiresAtMs } = row;
  const hasOld = oldValue.length > 0 || isOldValueEmpty;
  const old = hasOld ? { oldValue, expiresAtMs: row.oldExpiresAtMs } : undefined;
  const previous = unlessExpired(old, commitTs - 1n)?.oldValue;
  return { key, value: opType === Event_Row_OpType.PUT ? value : undefined, previous, expiresAtMs };
}
