/**
 * Keeps a range subscribed. The range is divided into spans, each with its own resolved ts and at
 * most one subscription. A span that loses it is located again and resumes at its resolved ts.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import { MAX_TIMESTAMP, ZERO_TIMESTAMP, type Timestamp } from "../../../engine/base/timestamp.ts";
import { type ChangeDataEvent, ChangeDataRequest } from "../../../engine/protocol/gen/cdcpb.ts";
import type { Backoff } from "../calls/backoff.ts";
import type { Cluster } from "../routing/cluster.ts";
import { ClientError } from "../errors.ts";
import type { Answer, FeedStream, Ports } from "../ports.ts";
import { RegionReadAhead } from "../routing/region-scan.ts";
import type { Route } from "../routing/regions.ts";
import type { FeedChange } from "./backlog.ts";
import { LeaderWait, MAX_RETRY_MS } from "./leader-wait.ts";
import { type ListedSpan, type SpanGroup, SpanList } from "./span-list.ts";

/** A version whose protocol has batched resolved timestamps and a checked cluster id. */
const PROTOCOL_VERSION = "7.5.0";
const SPANS_PER_PASS = 256;
/** The regions of at least this many due spans are looked up together. */
const MIN_BATCH_SPANS = 32;
const FIRST_RETRY_MS = 5;

export type Span = ListedSpan<Subscription>;

export interface Subscription {
  readonly span: Span;
  readonly connection: Connection;
  readonly route: Route;
  readonly name: Name;
  /** By key: the prewrites that await their commit or rollback. */
  readonly prewrites: Map<Key, { readonly startTs: bigint; readonly change: FeedChange }>;
  prewriteBytes: number;
  readonly requestId: bigint;
  readonly checkpointTs: Timestamp;
  /** True once the incremental scan has ended. */
  isInitialized: boolean;
  /** The oldest transaction with a live row since the last resolved ts or check for a stall. */
  activeTs: bigint;
  /** True once prewrites were dropped for lack of memory. */
  lacksPrewrites: boolean;
  /** The least timestamp at which one of those has committed. */
  missedTs: bigint | undefined;
}

/** The stream to one store. */
export interface Connection {
  readonly store: number;
  readonly stream: FeedStream;
  /** By `nameOf`. */
  readonly subscriptions: Map<Name, Subscription>;
  /** By request id. */
  readonly idle: Map<bigint, IdleGroup>;
  /** The stream is read on only when this has been taken. */
  received: Answer<ChangeDataEvent> | undefined;
  /** Lower ids may still get events of subscriptions that were deregistered. */
  firstRequestId: bigint;
}

/** The idle subscriptions of one request id, which a requested round resolves with one event. */
export interface IdleGroup extends SpanGroup {
  /**
   * Subscriptions that still have a resolved ts of their own. They join at the group's next one.
   */
  readonly joining: Set<Subscription>;
}

export type Name = number | string;

/** Nearly all subscriptions have the first request id, and a number is the cheaper key of a map. */
export const nameOf = (requestId: bigint, region: number): Name =>
  requestId === 1n ? region : `${requestId}/${region}`;

export function openStream({ transport }: Ports, address: string): FeedStream {
  const stream = transport.feed?.(address);
  if (stream === undefined) throw new ClientError("misuse", "the transport has no change feed");
  return stream;
}

export class Spans {
  readonly list: SpanList<Subscription>;
  readonly leaderWait: LeaderWait;
  /** By store. */
  readonly connections: Map<number, Connection> = new Map();
  /** The sum over all subscriptions. */
  prewriteBytes = 0;
  readonly #cluster: Cluster;
  readonly #regions: RegionReadAhead;
  readonly #end: Key;
  readonly #omitsOldValues: boolean;
  readonly #wake: () => void;
  readonly #open: (address: string, store: number) => FeedStream;

  constructor(
    cluster: Cluster,
    { start, end }: KeyRange,
    from: Timestamp,
    omitsOldValues: boolean,
    wake: () => void,
    open: (address: string, store: number) => FeedStream = (address) =>
      openStream(cluster.ports, address),
  ) {
    this.list = new SpanList({ start, end }, from);
    this.#regions = new RegionReadAhead(cluster);
    this.leaderWait = new LeaderWait(cluster, wake);
    this.#end = end;
    this.#cluster = cluster;
    this.#omitsOldValues = omitsOldValues;
    this.#wake = wake;
    this.#open = open;
  }

  /** Subscribes some of the spans that are due, for the commits up to `endTs`. */
  async subscribe(backoff: Backoff, endTs: Timestamp): Promise<void> {
    const cluster = this.#cluster;
    this.leaderWait.end();
    const batch = this.list.peekDue(cluster.ports.clock.nowMs(), SPANS_PER_PASS);
    // The regions of a failed store are not consecutive, so reading ahead would not find them.
    if (batch.length >= MIN_BATCH_SPANS) await cluster.group(backoff, batch, ({ start }) => start);
    for (let count = 0; count < SPANS_PER_PASS; count++) {
      const due = this.list.nextDue(cluster.ports.clock.nowMs());
      if (due === undefined) return;
      const located = await this.#regions.locate(backoff, { start: due.start, end: this.#end });
      const address = await cluster.addressOf(backoff, located.route);
      const clusterId = await cluster.placement.clusterId(backoff);
      const span = this.list.fit(due, located);
      if (address === undefined) this.#retryLater(span);
      else this.#register(span, located.route, address, clusterId, endTs);
    }
    // With cached routes nothing above waits, and the process would do no I/O until the last span.
    await cluster.ports.clock.sleep(0, backoff.signal);
  }

  idleGroup({ idle }: Connection, requestId: bigint): IdleGroup {
    const group = idle.getOrInsertComputed(requestId, () => ({
      resolvedTs: ZERO_TIMESTAMP,
      size: 0,
      joining: new Set(),
    }));
    return group;
  }

  /** Later resolved timestamps of its idle group do not apply to it. */
  activate(subscription: Subscription): void {
    const { span, connection, requestId } = subscription;
    if (!this.list.leave(span)) connection.idle.get(requestId)?.joining.delete(subscription);
  }

  /** The store has ended `subscription`. */
  forget(subscription: Subscription): void {
    const { span, connection, name, prewriteBytes } = subscription;
    this.activate(subscription);
    connection.subscriptions.delete(name);
    this.prewriteBytes -= prewriteBytes;
    span.subscription = undefined;
    this.#retryLater(span);
  }

  /** Ends the subscription at its store. Its span is then subscribed again. */
  deregister(subscription: Subscription): void {
    const { connection, route, requestId } = subscription;
    const request = { case: "deregister", value: {} } as const;
    connection.stream.send(
      ChangeDataRequest.make({ regionId: route.region.id, requestId, request }),
    );
    if (requestId >= connection.firstRequestId) connection.firstRequestId = requestId + 1n;
    this.forget(subscription);
  }

  disconnect(connection: Connection): void {
    connection.stream.cancel();
    this.connections.delete(connection.store);
    for (const subscription of connection.subscriptions.values()) this.forget(subscription);
  }

  disconnectAll(): void {
    for (const connection of this.connections.values()) this.disconnect(connection);
  }

  /** Takes what `connection` has received, and reads on. */
  take(connection: Connection): Answer<ChangeDataEvent> | undefined {
    const { received } = connection;
    connection.received = undefined;
    if (received?.ok === true) this.#read(connection);
    return received;
  }

  #read(connection: Connection): void {
    void connection.stream.receive().then((answer) => {
      connection.received = answer;
      this.#wake();
    });
  }

  #register(span: Span, route: Route, address: string, clusterId: bigint, endTs: Timestamp): void {
    const connection = this.#connect(route.peer.storeId, address);
    const { id: regionId, regionEpoch } = route.region;
    // After a merge, two spans can lie in one region.
    let requestId = connection.firstRequestId;
    while (connection.subscriptions.has(nameOf(requestId, regionId))) requestId += 1n;
    const name = nameOf(requestId, regionId);
    span.subscription = {
      span,
      connection,
      route,
      name,
      prewrites: new Map(),
      prewriteBytes: 0,
      requestId,
      checkpointTs: span.resolvedTs,
      isInitialized: false,
      activeTs: MAX_TIMESTAMP,
      lacksPrewrites: false,
      missedTs: undefined,
    };
    connection.subscriptions.set(name, span.subscription);
    const { start: startKey, end: endKey } = this.#cluster.keys.regionRange(span);
    connection.stream.send(
      ChangeDataRequest.make({
        header: { clusterId, ticdcVersion: PROTOCOL_VERSION },
        regionId,
        regionEpoch,
        checkpointTs: span.resolvedTs,
        endTs: endTs === MAX_TIMESTAMP ? 0n : endTs,
        startKey,
        endKey,
        requestId,
        complete: true,
        knowsExpiry: true,
        omitOldValues: this.#omitsOldValues,
      }),
    );
  }

  #connect(store: number, address: string): Connection {
    const known = this.connections.get(store);
    if (known !== undefined) return known;
    const stream = this.#open(address, store);
    const connection: Connection = {
      store,
      stream,
      subscriptions: new Map(),
      idle: new Map(),
      received: undefined,
      firstRequestId: 1n,
    };
    this.connections.set(store, connection);
    this.#read(connection);
    return connection;
  }

  #retryLater(span: Span): void {
    const pauseMs = Math.min(MAX_RETRY_MS, FIRST_RETRY_MS * 2 ** span.failures);
    this.list.retryAt(span, this.#cluster.ports.clock.nowMs() + pauseMs);
    span.failures += 1;
  }
}
