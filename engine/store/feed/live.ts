/** Feeds the events of a step (`region/events.ts`) to subscriptions. It reads no data. */
import { inRange, type Key } from "../../base/bytes.ts";
import type { Timestamp } from "../../base/timestamp.ts";
import { keyOfVersion, timestampOfVersion, versionKey } from "../../mvcc/keys.ts";
import { hasLongValue } from "../../mvcc/record/fields.ts";
import { decodeLock, type Lock } from "../../mvcc/record/lock.ts";
import { decodeWrite, type Write } from "../../mvcc/record/write.ts";
import type { KvOperation } from "../../storage/types.ts";
import { onLeadershipConfirmed, resolveIfReady } from "./resolve.ts";
import { isCommit, Rows } from "./rows.ts";
import type { Subscription } from "./state.ts";
import { checkSubscriptions, enforceQuota, setSubscription } from "./subscriptions.ts";
import { subscriptionsOf } from "./subscriptions.ts";
import type { FeedTurn } from "./turn.ts";

/** Afterwards the subscriptions know all that is applied, as scans and resolved ts require. */
export function handleFeedEvents(turn: FeedTurn): void {
  const events = turn.feeds.count === 0 ? [] : turn.events.slice(turn.feedEventCount);
  turn.feedEventCount = turn.events.length;
  if (events.length === 0) return;
  for (const event of events) {
    if (event.type === "confirmed") onLeadershipConfirmed(turn, event.region, event.ts);
    else if (event.type !== "written" && event.type !== "gap")
      checkSubscriptions(turn, event.region);
    else {
      for (const subscription of subscriptionsOf(turn, event.region)) {
        const rows = new Rows(subscription);
        if (event.type === "gap") rows.gaps([event.gap]);
        else addOperations(rows, subscription, event.operations);
        const next = rows.done();
        if (next !== subscription) setSubscription(turn, next);
      }
    }
  }
  for (const { region } of events)
    for (const subscription of subscriptionsOf(turn, region)) resolveIfReady(turn, subscription);
  enforceQuota(turn);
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
