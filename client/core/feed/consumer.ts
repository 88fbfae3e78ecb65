/**
 * Follows the change feed of a range across splits, merges and failovers. It delivers each commit
 * once and in order, when all regions have resolved it. It reads only while its caller asks.
 */
import type { KeyRange } from "../../../engine/base/range.ts";
import {
  composeTimestamp,
  MAX_TIMESTAMP,
  physicalOf,
  type Timestamp,
} from "../../../engine/base/timestamp.ts";
import { Backoff, TIMEOUT_MS } from "../calls/backoff.ts";
import type { Cluster } from "../routing/cluster.ts";
import { ClientError } from "../errors.ts";
import type { Signal } from "../ports.ts";
import { eitherOf, Ending } from "../calls/signals.ts";
import { Assembler, type GapEvent, type OverflowEvent } from "./assembler.ts";
import type { FeedCommit } from "./backlog.ts";
import { BUFFER_BYTES, type Claim } from "./backlog-budget.ts";
import type { FeedLink } from "./shared-feed.ts";
import { type Span, Spans, type Subscription } from "./spans.ts";
import { clearStalledLocks } from "./stalled-locks.ts";
import {
  causeOfTimeout,
  isInFlashback,
  lacksLevelForFeed,
  namesOtherCluster,
} from "../calls/error-texts.ts";
import { StallTimer } from "./stall-timer.ts";

export type { FeedChange, FeedCommit } from "./backlog.ts";

/** The range is in the user's keys, and must not be empty. */
export interface FeedOptions extends KeyRange {
  /** Commits above it are delivered. Below the GC safe point, the feed fails as `expired`. */
  readonly from: Timestamp;
  /** Whether stores read old values. */
  readonly previous: boolean;
  readonly signal?: Signal | undefined;
  /** Memory for undelivered changes. A larger backlog is fetched in several passes. */
  readonly bufferBytes?: number | undefined;
  /**
   * For a log backup, which no commit may end: what exceeds the memory comes as `overflow`, and a
   * commit below the position as a gap.
   */
  readonly isLog?: boolean;
  /** Fails if the position stands still for this long. By default only if no store has answered. */
  readonly timeoutMs?: number | undefined;
  /** Without `timeoutMs` it waits for a first answer too, unless the feature level is too low. */
  readonly outlastsOutage?: boolean;
  /** Gets the cause of a lasting stall, until it returns true. */
  readonly onStall?: (cause: string) => boolean;
  /** Without it the feed has streams of its own. */
  readonly link?: FeedLink | undefined;
}

export type FeedEvent =
  /** All commits since the previous resolved ts. The event also comes while nothing changes. */
  | { readonly type: "resolved"; readonly resolvedTs: Timestamp; readonly commits: FeedCommit[] }
  /** A gap precedes every resolved ts that it affects, and may be repeated. */
  | GapEvent
  /** Only with `isLog`. */
  | OverflowEvent;

/** A watch gets its commits in such pieces, because the budget can only cut the rest. */
const PIECE_BYTES = 64 << 10;
/** When the position stands still for this long, locks are resolved and leaders are checked. */
const STALL_MS = 2000;
/** No stream is read during a call, so each gets little time. */
const CALLS_MS = 3000;
/** A check for a stall covers the spans that lag most, with one worker for each 32 of them. */
const MAX_CHECKED_SPANS = 1024;
const SPANS_PER_WORKER = 32;
/** One address may pass to another cluster while the feed goes on at the others. */
const OTHER_CLUSTER_MS = 5000;
/**
 * A watch only warns of another cluster, because `recover-pd` can still give a new placement driver
 * the old cluster's id.
 */
const OTHER_CLUSTER =
  "cannot continue a watch, and keeps trying: another cluster answers in place of its own. If the cluster was replaced, connect again";

export async function* followChanges(
  cluster: Cluster,
  options: FeedOptions,
): AsyncGenerator<FeedEvent, void, undefined> {
  const consumer = new Consumer(cluster, options);
  try {
    for (;;) {
      const event = await consumer.next();
      options.link?.endTurn();
      yield event;
    }
  } finally {
    options.link?.endTurn();
    consumer.close();
  }
}

export const isTemporary = ({ reason, message }: ClientError): boolean =>
  reason === "timeout" || (reason === "refused" && isInFlashback(message));

class Consumer {
  readonly #cluster: Cluster;
  readonly #options: FeedOptions;
  readonly #spans: Spans;
  readonly #assembler: Assembler;
  readonly #stall: StallTimer;
  /** Only a watch has one. */
  readonly #claim: Claim | undefined;
  /** Aborted when a stream has received something, or a leader search has ended. */
  #arrival = new Ending();
  /** When another cluster first answered, if the position has stood still since. */
  #metOtherClusterMs: number | undefined;

  constructor(cluster: Cluster, options: FeedOptions) {
    const { from, previous, bufferBytes = BUFFER_BYTES, isLog = false } = options;
    this.#cluster = cluster;
    this.#options = options;
    const wake = (): void => this.#arrival.abort();
    this.#spans = new Spans(cluster, options, from, !previous, wake, options.link?.open);
    this.#assembler = new Assembler(cluster, this.#spans, from, bufferBytes, isLog);
    const { backlog } = this.#assembler;
    this.#claim = options.link?.budget.claim(bufferBytes, (keptBytes) => {
      backlog.cut(keptBytes);
      return backlog.bytes;
    });
    this.#stall = new StallTimer(
      cluster.ports.clock,
      this.#spans,
      this.#assembler,
      options.onStall,
    );
  }

  close(): void {
    this.#spans.leaderWait.end();
    this.#spans.disconnectAll();
    this.#options.link?.budget.report(this.#claim!, 0);
    this.#options.link?.budget.endPasses(this.#claim!);
  }

  async next(): Promise<FeedEvent> {
    const { ports } = this.#cluster;
    const { signal, timeoutMs, outlastsOutage, link } = this.#options;
    const [spans, assembler] = [this.#spans, this.#assembler];
    const { backlog } = assembler;
    if (assembler.position === backlog.horizon)
      backlog.startPass(link && (await link.budget.beginPass(this.#claim!, link.restMs, signal)));
    const patience = new Backoff(ports, timeoutMs ?? Infinity, signal);
    const first = new Backoff(ports, timeoutMs ?? TIMEOUT_MS, signal);
    let checkAtMs = ports.clock.nowMs() + STALL_MS;
    let fewest = Infinity;
    this.#stall.reset();
    for (;;) {
      const waits = outlastsOutage === true && !lacksLevelForFeed(assembler.problem);
      const backoff = assembler.hasConnected || waits ? patience : first;
      backoff.noteFailure(assembler.problem || `the feed stands at ${assembler.position}`);
      const leftMs = backoff.timeoutMs(STALL_MS);
      this.#arrival = new Ending();
      assembler.readStreams();
      const event = assembler.gaps.shift() ?? this.#advance() ?? assembler.takeOverflow();
      link?.budget.report(this.#claim!, backlog.bytes);
      if (event !== undefined) return event;
      const nowMs = ports.clock.nowMs();
      this.#warnOfOtherCluster(nowMs);
      if (!namesOtherCluster(assembler.problem)) this.#stall.check();
      const { retryAtMs, hasUntriedKeys, outstanding } = spans.list;
      link?.setStarting(hasUntriedKeys);
      if (spans.leaderWait.isSearching) {
        link?.endTurn();
        await ports.clock.sleep(leftMs, eitherOf(this.#arrival, signal));
        checkAtMs += ports.clock.nowMs() - nowMs;
        continue;
      }
      // A feed that is still subscribing, or works through very many spans, has not stalled.
      const isCatchingUp = outstanding > MAX_CHECKED_SPANS && outstanding < fewest;
      if (hasUntriedKeys || isCatchingUp) checkAtMs = nowMs + STALL_MS;
      fewest = hasUntriedKeys ? Infinity : Math.min(fewest, outstanding);
      const isStalled = nowMs >= checkAtMs;
      const wakeAtMs = Math.min(retryAtMs, isStalled ? Infinity : checkAtMs, nowMs + leftMs);
      if (retryAtMs === Infinity && link?.mayRest(assembler.position) === true) {
        link.endTurn();
        await link.rest(assembler.position, eitherOf(this.#arrival, signal));
        this.#stall.reset();
        checkAtMs = ports.clock.nowMs() + STALL_MS;
      } else if (isStalled && link?.askTurn(() => this.#arrival.abort()) !== false) {
        await this.#attempt((calls) => this.#checkStalled(calls));
        fewest = Infinity;
        link?.endTurn();
        checkAtMs = ports.clock.nowMs() + STALL_MS;
      } else if (nowMs >= retryAtMs)
        await this.#attempt((calls) => spans.subscribe(calls, backlog.passEnd));
      else await ports.clock.sleep(wakeAtMs - nowMs, eitherOf(this.#arrival, signal));
    }
  }

  #warnOfOtherCluster(nowMs: number): void {
    if (!namesOtherCluster(this.#assembler.problem)) return;
    if (nowMs - (this.#metOtherClusterMs ??= nowMs) >= OTHER_CLUSTER_MS)
      this.#cluster.options.warnOnce(OTHER_CLUSTER);
  }

  #advance(): FeedEvent | undefined {
    const assembler = this.#assembler;
    const { backlog } = assembler;
    const { list } = this.#spans;
    const least = list.resolvedTs;
    if (least <= assembler.position) return undefined;
    const { link } = this.#options;
    const upTo = least < backlog.horizon ? least : backlog.horizon;
    const commits = backlog.take(upTo, link && PIECE_BYTES);
    const resolvedTs = backlog.hasDue ? commits.at(-1)!.commitTs : upTo;
    assembler.position = resolvedTs;
    assembler.problem = "";
    assembler.storeFailures.clear();
    this.#metOtherClusterMs = undefined;
    if (resolvedTs === backlog.horizon) {
      this.#spans.disconnectAll();
      for (const span of list.all) list.setResolvedTs(span, resolvedTs);
    } else if (backlog.horizon === MAX_TIMESTAMP && !backlog.hasDue)
      link?.budget.endPasses(this.#claim!);
    return { type: "resolved", resolvedTs, commits };
  }

  /** After a timeout, or while a flashback closes a region, the main loop tries again. */
  async #attempt(work: (backoff: Backoff) => Promise<void>): Promise<void> {
    const { ports } = this.#cluster;
    const { signal, timeoutMs = Infinity } = this.#options;
    try {
      await work(new Backoff(ports, Math.min(CALLS_MS, timeoutMs), signal));
    } catch (error) {
      if (!(error instanceof ClientError) || !isTemporary(error)) throw error;
      this.#assembler.problem = causeOfTimeout(error.message);
      await ports.clock.sleep(STALL_MS / 10, signal);
    }
  }

  /**
   * Clears the abandoned locks of spans that lag. Those calls also find the region's real leader:
   * a store that hangs or is cut off ends no subscription by itself.
   */
  async #checkStalled(backoff: Backoff): Promise<void> {
    const cluster = this.#cluster;
    const { clock } = cluster.ports;
    for (const connection of this.#spans.connections.values()) {
      if (!cluster.health.isDown(connection.store)) continue;
      // A follower may have named the store as its leader after it was found to be down.
      cluster.regions.turnFrom(connection.store);
      this.#spans.disconnect(connection);
    }
    // A call that runs out of time would cost a probe of its store.
    const lastStartMs = clock.nowMs() + backoff.timeoutMs(CALLS_MS) / 2;
    const now = await cluster.placement.timestamp(backoff);
    const target = composeTimestamp(Math.max(0, physicalOf(now) - STALL_MS), 0);
    const { list } = this.#spans;
    const lagging = list.all
      .filter((span) => list.resolvedTsOf(span) < target && span.subscription !== undefined)
      .sort((a, b) => Number(list.resolvedTsOf(a) - list.resolvedTsOf(b)))
      .slice(0, MAX_CHECKED_SPANS);
    const queue = lagging.values();
    const work = async (): Promise<void> => {
      for (const span of queue) {
        await this.#checkSpan(span, target, backoff);
        if (clock.nowMs() > lastStartMs) return;
      }
    };
    const workers = Array.from({ length: Math.ceil(lagging.length / SPANS_PER_WORKER) }, work);
    // A failure is thrown only when no worker can change the spans any more.
    await Promise.allSettled(workers);
    await Promise.all(workers);
  }

  async #checkSpan(span: Span, target: Timestamp, backoff: Backoff): Promise<void> {
    const cluster = this.#cluster;
    const { subscription } = span;
    if (subscription === undefined) return;
    const { activeTs } = subscription;
    subscription.activeTs = MAX_TIMESTAMP;
    try {
      const denial = await clearStalledLocks(cluster, target, backoff, span, activeTs);
      if (denial !== undefined) this.#assembler.problem = denial;
    } catch (error) {
      // A timeout may be due to a busy client, so only a narrow feed tries another peer at once.
      if (this.#spans.list.all.length > SPANS_PER_WORKER) throw error;
      if (!backoff.hasTimeLeft && backoff.sent.uncertain)
        cluster.regions.turnTo(subscription.route, undefined);
      this.#leaveIfMoved(span, subscription);
      throw error;
    }
    this.#leaveIfMoved(span, subscription);
  }

  #leaveIfMoved(span: Span, subscription: Subscription): void {
    const cluster = this.#cluster;
    const { region, peer } = subscription.route;
    const route = cluster.regions.get(cluster.keys.regionKey(span.start));
    const hasMoved =
      route?.peer.id !== peer.id ||
      route.region.regionEpoch?.version !== region.regionEpoch?.version;
    if (!hasMoved || span.subscription !== subscription) return;
    // A store that still sends does not hang, so its other subscriptions stay.
    if (subscription.connection.received?.ok === true) this.#spans.deregister(subscription);
    else this.#spans.disconnect(subscription.connection);
  }
}
