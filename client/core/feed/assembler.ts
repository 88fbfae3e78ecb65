/** Turns the messages of subscriptions into commits, gaps and the resolved timestamps of spans. */
import type { Key } from "../../../engine/base/bytes.ts";
import { MAX_TIMESTAMP, Timestamp } from "../../../engine/base/timestamp.ts";
import type {
  ChangeDataEvent,
  Error as FeedError,
  Event_Row,
} from "../../../engine/protocol/gen/cdcpb.ts";
import { Event_LogType, Event_Row_OpType } from "../../../engine/protocol/gen/cdcpb.ts";
import { type FeedGap, FeedGap_Cause } from "../../../engine/protocol/gen/metapb.ts";
import {
  PERMISSION_DENIED,
  UNAUTHENTICATED,
  UNAVAILABLE,
  UNIMPLEMENTED,
} from "../../../engine/protocol/status.ts";
import { keyText } from "../bytes.ts";
import type { Cluster } from "../routing/cluster.ts";
import { ClientError } from "../errors.ts";
import type { CallFailure } from "../ports.ts";
import { Backlog, bytesOfChange, type FeedChange, type FeedCommit } from "./backlog.ts";
import { type Connection, nameOf, type Spans, type Subscription } from "./spans.ts";
import { wrongFeedSource } from "../calls/wrong-node.ts";

/** Keys in [start, end) have changed without a commit, at some time after the last resolved ts. */
export interface GapEvent {
  readonly type: "gap";
  readonly start: Key;
  readonly end: Key;
  readonly cause: "ingestion" | "range_deletion";
}

/** Committed changes that have no room. They are not part of any later event, unless repeated. */
export interface OverflowEvent {
  readonly type: "overflow";
  /** In order, but each may have more changes, and other commits may lie between them. */
  readonly commits: readonly FeedCommit[];
}

/**
 * The fraction of the memory that one overflow frees. No stream is read while it is being stored.
 */
const OVERFLOW_SHARE = 1 / 16;
const FINAL_CODES: readonly number[] = [UNIMPLEMENTED, PERMISSION_DENIED, UNAUTHENTICATED];

export class Assembler {
  readonly backlog: Backlog;
  readonly gaps: GapEvent[] = [];
  /** Commits up to it have been delivered. */
  position: Timestamp;
  /** True once a store has accepted a subscription. */
  hasConnected = false;
  /** The last cause of a retry. */
  problem = "";
  /** By store, why its stream has failed, unless it has sent a message since. */
  readonly storeFailures: Map<number, string> = new Map();
  /** The commits that incremental scans have sent. */
  scannedRows = 0;
  readonly #cluster: Cluster;
  readonly #spans: Spans;
  readonly #from: Timestamp;
  readonly #limitBytes: number;
  readonly #isLog: boolean;

  constructor(cluster: Cluster, spans: Spans, from: Timestamp, limitBytes: number, isLog: boolean) {
    this.backlog = new Backlog(limitBytes);
    this.#isLog = isLog;
    this.#cluster = cluster;
    this.#spans = spans;
    this.#from = this.position = from;
    this.#limitBytes = limitBytes;
  }

  /** Handles the message that each stream has received, unless commits or an overflow are due. */
  readStreams(): void {
    if (this.#isFull() || this.backlog.hasDue) return;
    for (const connection of this.#spans.connections.values()) {
      const answer = this.#spans.take(connection);
      if (answer?.ok === true) this.#onMessage(connection, answer.reply);
      else if (answer !== undefined) this.#onFailure(connection, answer);
    }
    if (!this.#isFull()) return;
    if (this.#isLog) return this.#dropPrewrites(this.#limitBytes / 2);
    this.backlog.cut(this.#limitBytes / 2);
    for (const { subscription } of this.#spans.list.all) {
      for (const [key, { startTs }] of subscription?.prewrites ?? [])
        if (startTs >= this.backlog.horizon) this.#takePrewrite(subscription!, key);
    }
    if (!this.#isFull()) return;
    this.#dropPrewrites(Math.min(this.#limitBytes / 4, this.#limitBytes - this.backlog.bytes));
    if (!this.#isFull()) return;
    const text = `a transaction does not fit into the buffer of ${this.#limitBytes} bytes`;
    throw new ClientError("refused", `${text}: raise bufferBytes`);
  }

  takeOverflow(): OverflowEvent | undefined {
    if (!this.#isFull()) return undefined;
    const room = this.#limitBytes * (1 - OVERFLOW_SHARE) - this.#spans.prewriteBytes;
    return { type: "overflow", commits: this.backlog.evict(this.backlog.bytes - room) };
  }

  #isFull(): boolean {
    return this.backlog.bytes + this.#spans.prewriteBytes > this.#limitBytes;
  }

  /** Drops those of the largest subscriptions. If they commit, their spans are scanned again. */
  #dropPrewrites(keptBytes: number): void {
    if (this.#spans.prewriteBytes <= keptBytes) return;
    const subscriptions = this.#spans.list.all.flatMap(({ subscription }) => subscription ?? []);
    for (const one of subscriptions.sort((a, b) => b.prewriteBytes - a.prewriteBytes)) {
      if (this.#spans.prewriteBytes <= keptBytes || one.prewriteBytes === 0) return;
      for (const key of one.prewrites.keys()) this.#takePrewrite(one, key);
      one.lacksPrewrites = true;
    }
  }

  #onFailure(connection: Connection, { code, message }: CallFailure): void {
    this.problem = `${this.#cluster.ports.database ?? `store ${connection.store}`}: ${message}`;
    if (FINAL_CODES.includes(code)) throw new ClientError("refused", this.problem);
    this.storeFailures.set(connection.store, this.problem);
    const { stores, regions, health } = this.#cluster;
    health.noteFailedRead(connection.store);
    stores.forgetAddress(connection.store);
    for (const { route } of connection.subscriptions.values()) {
      regions.turnTo(route, undefined);
      this.#spans.leaderWait.begin(route);
    }
    this.#spans.disconnect(connection);
  }

  #onMessage(connection: Connection, { events, resolvedTs }: ChangeDataEvent): void {
    const { store, subscriptions } = connection;
    this.#cluster.health.noteReply(store);
    this.storeFailures.delete(store);
    for (const { requestId, regionId, event, idle, sharedResolvedTs } of events) {
      if (sharedResolvedTs !== 0n)
        this.#onSharedTs(connection, requestId, Timestamp(sharedResolvedTs));
      const subscription = subscriptions.get(nameOf(requestId, regionId));
      if (subscription === undefined) continue;
      if (idle === undefined) this.#spans.activate(subscription);
      else this.#spans.idleGroup(connection, requestId).joining.add(subscription);
      if (event?.case === "error") this.#onError(subscription, event.value);
      if (event?.case !== "entries") continue;
      this.hasConnected = true;
      for (const row of event.value.entries) this.#onRow(subscription, row);
    }
    if (resolvedTs === undefined) return;
    for (const region of resolvedTs.regions) {
      const subscription = subscriptions.get(nameOf(resolvedTs.requestId, region));
      if (subscription !== undefined) this.#onResolved(subscription, Timestamp(resolvedTs.ts));
    }
  }

  #onSharedTs(connection: Connection, requestId: bigint, ts: Timestamp): void {
    const { list } = this.#spans;
    const group = this.#spans.idleGroup(connection, requestId);
    list.advanceGroup(group, ts);
    for (const subscription of group.joining) {
      this.#onResolved(subscription, ts);
      const { span, missedTs } = subscription;
      if (missedTs !== undefined || span.resolvedTs !== group.resolvedTs) continue;
      group.joining.delete(subscription);
      list.join(span, group);
    }
  }

  #onResolved(subscription: Subscription, ts: Timestamp): void {
    const { span, connection, requestId, missedTs } = subscription;
    if (ts <= this.#spans.list.resolvedTsOf(span)) return;
    if (this.#spans.list.leave(span))
      this.#spans.idleGroup(connection, requestId).joining.add(subscription);
    span.failures = 0;
    subscription.activeTs = MAX_TIMESTAMP;
    if (missedTs === undefined || ts < missedTs) return this.#spans.list.setResolvedTs(span, ts);
    // The missed transaction has no locks left, so a new scan finds it as committed.
    if (missedTs > span.resolvedTs) this.#spans.list.setResolvedTs(span, Timestamp(missedTs - 1n));
    return this.#spans.deregister(subscription);
  }

  #onError(subscription: Subscription, error: FeedError): void {
    const { route } = subscription;
    const { compatibility, serverIsBusy, congested, safePoint } = error;
    if (compatibility !== undefined)
      throw new ClientError(safePoint > 0n ? "expired" : "refused", compatibility.requiredVersion);
    const source = wrongFeedSource(error, subscription.connection.store);
    if (source !== undefined) {
      const message = `its address belongs to ${source}`;
      this.#onFailure(subscription.connection, { reason: "refused", code: UNAVAILABLE, message });
      return;
    }
    const cause = serverIsBusy?.reason ?? (congested && "the store's feed is congested");
    this.problem = `region ${route.region.id}: ${cause ?? "its leader or range has changed"}`;
    if (error.notLeader !== undefined) this.#cluster.regions.turnTo(route, error.notLeader.leader);
    else if (cause === undefined) this.#cluster.regions.forget(route);
    if (cause === undefined) this.#spans.leaderWait.begin(route);
    this.#spans.forget(subscription);
  }

  #onRow(subscription: Subscription, row: Event_Row): void {
    const { type, startTs, commitTs } = row;
    const key = this.#cluster.keys.withoutPrefix(row.key);
    if (subscription.isInitialized && row.gap === undefined && startTs < subscription.activeTs)
      subscription.activeTs = startTs;
    if (type === Event_LogType.COMMITTED && !subscription.isInitialized) this.scannedRows += 1;
    if (row.gap !== undefined) this.#onGap(row.gap);
    else if (type === Event_LogType.INITIALIZED) subscription.isInitialized = true;
    else if (type === Event_LogType.COMMITTED)
      this.#commit(subscription, key, commitTs, changeOf(key, row));
    else if (type === Event_LogType.PREWRITE) {
      this.#takePrewrite(subscription, key);
      if (startTs >= this.backlog.horizon) return;
      const change = changeOf(key, row);
      subscription.prewrites.set(key, { startTs, change });
      subscription.prewriteBytes += bytesOfChange(change);
      this.#spans.prewriteBytes += bytesOfChange(change);
    } else if (type === Event_LogType.COMMIT || type === Event_LogType.ROLLBACK) {
      const isKnown = subscription.prewrites.get(key)?.startTs === startTs;
      const change = isKnown ? this.#takePrewrite(subscription, key) : undefined;
      if (type === Event_LogType.COMMIT) this.#commit(subscription, key, commitTs, change);
    }
  }

  #takePrewrite(subscription: Subscription, key: Key): FeedChange | undefined {
    const change = subscription.prewrites.get(key)?.change;
    if (change === undefined) return undefined;
    subscription.prewrites.delete(key);
    subscription.prewriteBytes -= bytesOfChange(change);
    this.#spans.prewriteBytes -= bytesOfChange(change);
    return change;
  }

  #commit(subscription: Subscription, key: Key, ts: bigint, change: FeedChange | undefined): void {
    const { span, checkpointTs, lacksPrewrites, missedTs } = subscription;
    // A store may apply a commit only after the checkpoint has passed it, as a deposed leader does.
    // An earlier subscription has received that commit.
    const isReplayed = ts <= checkpointTs && span.resolvedTs === checkpointTs;
    if (ts <= this.#from || isReplayed) return;
    const isLate = ts <= this.position;
    if (change !== undefined && !isLate) {
      this.backlog.add(Timestamp(ts), change);
      return;
    }
    if (ts > this.backlog.horizon) return;
    if (!isLate && lacksPrewrites) {
      if (missedTs === undefined || ts < missedTs) subscription.missedTs = ts;
    } else if (this.#isLog) {
      // A client has committed in the past, as an ingestion does.
      const [{ start, end }, last] = [span, this.gaps.at(-1)];
      if (last?.start !== start || last.end !== end)
        this.gaps.push({ type: "gap", start, end, cause: "ingestion" });
    } else {
      const problem = isLate ? "is below the resolved ts" : "has no prewrite";
      throw new ClientError("refused", `the commit of ${keyText(key)} at ${ts} ${problem}`);
    }
  }

  #onGap({ startKey, endKey, cause }: FeedGap): void {
    const { keys } = this.#cluster;
    this.gaps.push({
      type: "gap",
      start: keys.userKey(startKey),
      end: keys.userKey(endKey),
      cause: cause === FeedGap_Cause.RangeDeletion ? "range_deletion" : "ingestion",
    });
  }
}

/** Copies the values, which are views of a whole message. */
function changeOf(key: Key, row: Event_Row): FeedChange {
  const { expiresAtMs, oldExpiresAtMs: previousExpiresAtMs } = row;
  const change = {
    key,
    value: row.opType === Event_Row_OpType.PUT ? new Uint8Array(row.value) : undefined,
    previous:
      row.oldValue.length > 0 || row.isOldValueEmpty ? new Uint8Array(row.oldValue) : undefined,
  };
  return expiresAtMs + previousExpiresAtMs === 0
    ? change
    : { ...change, expiresAtMs, previousExpiresAtMs };
}
