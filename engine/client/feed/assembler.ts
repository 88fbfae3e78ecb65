/** Turns the messages of subscriptions into commits, gaps and the resolved timestamps of spans. */
import type { Key } from "../../base/bytes.ts";
import type { Timestamp } from "../../base/timestamp.ts";
import type { ChangeDataEvent, Error as FeedError, Event_Row } from "../../protocol/gen/cdcpb.ts";
import { Event_LogType, Event_Row_OpType } from "../../protocol/gen/cdcpb.ts";
import { type FeedGap, FeedGap_Cause } from "../../protocol/gen/metapb.ts";
import { PERMISSION_DENIED, UNAUTHENTICATED, UNIMPLEMENTED } from "../../protocol/status.ts";
import { keyText } from "../bytes.ts";
import type { Cluster } from "../cluster.ts";
import { ClientError } from "../errors.ts";
import type { CallFailure } from "../ports.ts";
import { Backlog, bytesOfChange, type FeedChange } from "./backlog.ts";
import { type Connection, nameOf, type Spans, type Subscription } from "./spans.ts";

/** Keys in [start, end) have changed without a commit, at some time after the last resolved ts. */
export interface GapEvent {
  readonly type: "gap";
  readonly start: Key;
  readonly end: Key;
  readonly cause: "ingestion" | "range_deletion";
}

const FINAL_CODES: readonly number[] = [UNIMPLEMENTED, PERMISSION_DENIED, UNAUTHENTICATED];

export class Assembler {
  readonly backlog: Backlog = new Backlog();
  readonly gaps: GapEvent[] = [];
  /** Commits up to it have been delivered. */
  position: Timestamp;
  /** True once a store has accepted a subscription. */
  hasConnected = false;
  /** The last cause of a retry. */
  problem = "";
  readonly #cluster: Cluster;
  readonly #spans: Spans;
  readonly #from: Timestamp;
  readonly #limitBytes: number;

  constructor(cluster: Cluster, spans: Spans, from: Timestamp, limitBytes: number) {
    this.#cluster = cluster;
    this.#spans = spans;
    this.#from = this.position = from;
    this.#limitBytes = limitBytes;
  }

  /** Handles the message that each stream has received. */
  readStreams(): void {
    for (const connection of this.#spans.connections.values()) {
      const answer = this.#spans.take(connection);
      if (answer?.ok === true) this.#onMessage(connection, answer.reply);
      else if (answer !== undefined) this.#onFailure(connection, answer);
    }
    if (!this.#isFull()) return;
    this.backlog.cut(this.#limitBytes / 2);
    for (const { subscription } of this.#spans.all) {
      for (const [key, { startTs }] of subscription?.prewrites ?? [])
        if (startTs >= this.backlog.horizon) this.#takePrewrite(subscription!, key);
    }
    if (!this.#isFull()) return;
    const text = `a transaction does not fit into the buffer of ${this.#limitBytes} bytes`;
    throw new ClientError("refused", `${text}: raise bufferBytes`);
  }

  #isFull(): boolean {
    return this.backlog.bytes + this.#spans.prewriteBytes > this.#limitBytes;
  }

  #onFailure(connection: Connection, { code, message }: CallFailure): void {
    this.problem = `store ${connection.store}: ${message}`;
    if (FINAL_CODES.includes(code)) throw new ClientError("refused", this.problem);
    const { stores, regions } = this.#cluster;
    stores.forgetAddress(connection.store);
    for (const { route } of connection.subscriptions.values()) regions.turnTo(route, undefined);
    this.#spans.disconnect(connection);
  }

  #onMessage({ subscriptions }: Connection, { events, resolvedTs }: ChangeDataEvent): void {
    for (const { requestId, regionId, event } of events) {
      const subscription = subscriptions.get(nameOf(requestId, regionId));
      if (subscription === undefined) continue;
      if (event?.case === "error") this.#onError(subscription, event.value);
      if (event?.case !== "entries") continue;
      this.hasConnected = true;
      for (const row of event.value.entries) this.#onRow(subscription, row);
    }
    if (resolvedTs === undefined) return;
    for (const region of resolvedTs.regions) {
      const span = subscriptions.get(nameOf(resolvedTs.requestId, region))?.span;
      if (span === undefined || resolvedTs.ts <= span.resolvedTs) continue;
      span.resolvedTs = resolvedTs.ts as Timestamp;
      span.failures = 0;
    }
  }

  #onError(subscription: Subscription, error: FeedError): void {
    const { route } = subscription;
    const { compatibility, clusterIdMismatch, serverIsBusy, congested, safePoint } = error;
    if (compatibility !== undefined)
      throw new ClientError(safePoint > 0n ? "expired" : "refused", compatibility.requiredVersion);
    if (clusterIdMismatch !== undefined)
      throw new ClientError("refused", `store ${route.peer.storeId} is in another cluster`);
    const cause = serverIsBusy?.reason ?? (congested && "the store's feed is congested");
    this.problem = `region ${route.region.id}: ${cause ?? "its leader or range has changed"}`;
    if (error.notLeader !== undefined) this.#cluster.regions.turnTo(route, error.notLeader.leader);
    else if (cause === undefined) this.#cluster.regions.forget(route);
    this.#spans.forget(subscription);
  }

  #onRow(subscription: Subscription, row: Event_Row): void {
    const { type, startTs, commitTs } = row;
    const key = this.#cluster.keys.withoutPrefix(row.key);
    if (row.gap !== undefined) this.#onGap(row.gap);
    else if (type === Event_LogType.COMMITTED) this.#commit(key, commitTs, changeOf(key, row));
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
      if (type === Event_LogType.COMMIT) this.#commit(key, commitTs, change);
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

  #commit(key: Key, commitTs: bigint, change: FeedChange | undefined): void {
    if (commitTs <= this.#from || commitTs > this.backlog.horizon) return;
    if (change !== undefined && commitTs > this.position)
      return this.backlog.add(commitTs as Timestamp, change);
    const problem = change === undefined ? "has no prewrite" : "is below the resolved ts";
    throw new ClientError("refused", `the commit of ${keyText(key)} at ${commitTs} ${problem}`);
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
const changeOf = (key: Key, row: Event_Row): FeedChange => ({
  key,
  value: row.opType === Event_Row_OpType.PUT ? new Uint8Array(row.value) : undefined,
  previous:
    row.oldValue.length > 0 || row.isOldValueEmpty ? new Uint8Array(row.oldValue) : undefined,
});
