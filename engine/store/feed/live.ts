/** Feeds the events of a step (`region/events.ts`) to subscriptions. It reads no data. */
import { inRange, type Key, keyAfter } from "../../base/bytes.ts";
import * as idMap from "../../base/id-map.ts";
import type { RegionId } from "../../base/ids.ts";
import { forEachOverlapping } from "../../base/interval-tree.ts";
import type { KeyRange } from "../../base/range.ts";
import type { Timestamp } from "../../base/timestamp.ts";
import { keyOfVersion, timestampOfVersion, versionKey } from "../../mvcc/keys.ts";
import { hasLongValue } from "../../mvcc/record/fields.ts";
import { decodeLock, type Lock } from "../../mvcc/record/lock.ts";
import { decodeWrite, type Write } from "../../mvcc/record/write.ts";
import type { FeedGap } from "../../protocol/gen/metapb.ts";
import type { KvOperation } from "../../storage/types.ts";
import { onLeadershipConfirmed, resolveRegion } from "./resolve.ts";
import { isCommit, Rows } from "./rows.ts";
import type { RegionFeed, Subscription } from "./state.ts";
import { checkSubscriptions, enforceQuota, setSubscription } from "./subscriptions.ts";
import { endCongested, regionFeedOf, sendNow, setStream } from "./subscriptions.ts";
import { streamOf, withIdleTs } from "./subscriptions.ts";
import type { FeedTurn } from "./turn.ts";

/** Afterwards the subscriptions know all that is applied, as scans and resolved ts require. */
export function handleFeedEvents(turn: FeedTurn): void {
  const events = turn.feeds.count === 0 ? [] : turn.events.slice(turn.feedEventCount);
  turn.feedEventCount = turn.events.length;
  if (events.length === 0) return;
  for (const event of events) {
    if (event.type === "confirmed") onLeadershipConfirmed(turn, event.region, event.ts);
    else if (event.type === "written") onWritten(turn, event.region, event.operations);
    else if (event.type === "gap") onGap(turn, event.region, event.gap);
    else checkSubscriptions(turn, event.region);
  }
  for (const { region } of events) resolveRegion(turn, region);
  enforceQuota(turn);
}

function onWritten(turn: FeedTurn, region: RegionId, operations: readonly KvOperation[]): void {
  const feed = regionFeedOf(turn, region);
  if (feed === undefined) return;
  const touched = new Map<number, KvOperation[]>();
  for (const operation of operations) {
    forEachOverlapping(feed.byRange, keysOf(operation), (id) => {
      if (touched.get(id)?.push(operation) === undefined) touched.set(id, [operation]);
    });
  }
  for (const [id, own] of touched)
    addRows(turn, feed, id, (rows, subscription) => addOperations(rows, subscription, own));
}

function keysOf(operation: KvOperation): KeyRange {
  if (operation.type === "delete_range") return operation;
  const start = operation.cf === "lock" ? operation.key : keyOfVersion(operation.key);
  return { start, end: keyAfter(start) };
}

function onGap(turn: FeedTurn, region: RegionId, gap: FeedGap): void {
  const feed = regionFeedOf(turn, region);
  if (feed === undefined) return;
  forEachOverlapping(feed.byRange, { start: gap.startKey, end: gap.endKey }, (id) =>
    addRows(turn, feed, id, (rows) => rows.gaps([gap])),
  );
}

function addRows(
  turn: FeedTurn,
  feed: RegionFeed,
  id: number,
  add: (rows: Rows, subscription: Subscription) => void,
): void {
  const found = idMap.get(feed.byId, id) as Subscription;
  const subscription = withIdleTs(feed, found);
  const rows = new Rows(subscription);
  add(rows, subscription);
  const next = rows.done();
  if (next === subscription) return;
  // Each subscription copies the values, so one write could take many times the quota.
  if (turn.feeds.bytes > 2 * turn.storeConfig.feed.quotaBytes) endCongested(turn, found);
  else setSubscription(turn, next);
  const stream = streamOf(turn, found.stream);
  if (!stream.sendsNextCommit || !rows.hasOutcome) return;
  setStream(turn, { ...stream, sendsNextCommit: false });
  sendNow(turn, stream.ticket);
}

function addOperations(
  rows: Rows,
  { range, scanFrom }: Subscription,
  operations: readonly KvOperation[],
): void {
  const isLive = (key: Key): boolean =>
    inRange(key, range.start, range.end) && (scanFrom === undefined || key < scanFrom);
  // A command writes a long value before the record that needs it.
  const longValues = new Map<Key, Uint8Array>();
  const valueOf = (key: Key, record: Lock | Write): Uint8Array | undefined =>
    hasLongValue(record) ? longValues.get(versionKey(key, record.startTs)) : record.shortValue;
  for (const operation of operations) {
    if (operation.type === "delete_range") {
      if (operation.cf === "lock") rows.unlockRange(operation);
    } else if (operation.cf === "lock") {
      const { key } = operation;
      if (!isLive(key)) continue;
      const decoded = operation.type === "put" ? decodeLock(operation.value) : undefined;
      if (decoded?.ok === true) rows.lock(key, decoded.lock, valueOf(key, decoded.lock));
      else rows.unlock(key);
    } else if (operation.type === "put" && operation.cf === "default") {
      longValues.set(operation.key, operation.value);
    } else if (operation.type === "put") {
      const key = keyOfVersion(operation.key);
      const decoded = isLive(key) ? decodeWrite(operation.value) : undefined;
      if (decoded?.ok !== true) continue;
      const { write } = decoded;
      const commitTs = timestampOfVersion(operation.key) as Timestamp;
      // A record with a fence is an old commit, rewritten for an overlapped rollback.
      if (!isCommit(write, commitTs) || write.gcFence !== undefined) continue;
      if (!rows.commit(key, commitTs, write))
        rows.committed(key, commitTs, write, valueOf(key, write));
    }
  }
}
