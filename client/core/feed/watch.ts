/** `TxnClient.watch`: the change feed as an application wants it. See docs/build/watch.md. */
import { assert } from "../../../engine/base/assert.ts";
import { keyToBytes, prefixEnd } from "../../../engine/base/bytes.ts";
import { isEmptyRange, type KeyRange, within } from "../../../engine/base/range.ts";
import { MAX_TIMESTAMP, Timestamp } from "../../../engine/base/timestamp.ts";
import { isExpiredAt } from "../../../engine/mvcc/expiry.ts";
import { misuse, whole } from "../arguments.ts";
import { Backoff } from "../calls/backoff.ts";
import { type Bytes, type BytesLike, keyOf, keyText, type KeyValue, withExpiry } from "../bytes.ts";
import type { Cluster } from "../routing/cluster.ts";
import { ClientError } from "../errors.ts";
import { withKeyspaceName } from "../keyspaces/keyspace-errors.ts";
import { SCAN_RULES, WATCH_RULES } from "../options.ts";
import type { Signal } from "../ports.ts";
import type { LockResolver } from "../locks/resolver.ts";
import { eitherOf, Ending } from "../calls/signals.ts";
import { Snapshot } from "../reads/snapshot.ts";
import type { GapEvent } from "./assembler.ts";
import { awaitChangeFeed } from "./availability.ts";
import type { FeedChange } from "./backlog.ts";
import { BUFFER_BYTES } from "./backlog-budget.ts";
import { followChanges } from "./consumer.ts";
import { GcHolds } from "./gc-hold.ts";
import { firstPosition } from "./first-position.ts";
import { interruptible } from "./interruptible.ts";
import { SharedFeed } from "./shared-feed.ts";
import { StallWarnings } from "./stall-warnings.ts";
import { scan } from "../routing/paging.ts";

/** What a watch follows, and from when. */
export interface WatchOptions {
  /** Only keys that begin with it; `start` and `end` narrow the range further. */
  readonly prefix?: BytesLike;
  /** Inclusive; without it from the first key. */
  readonly start?: BytesLike | undefined;
  /** Exclusive; without it to the last key. */
  readonly end?: BytesLike | undefined;
  /** Commits above this timestamp are delivered; by default those after the call. */
  readonly from?: bigint | undefined;
  /** Begins with the content of the range at `from`. */
  readonly snapshot?: boolean | undefined;
  /** Also delivers events without changes, so that a saved position does not age. */
  readonly progress?: boolean | undefined;
  /** Garbage collection is held back for this long after the watch last advanced; 1 hour. */
  readonly holdMs?: number | undefined;
  /** Memory for changes that are not delivered yet; 256 MiB. It must hold any one transaction. */
  readonly bufferBytes?: number | undefined;
  /** Fails as `timeout` if the watch cannot advance for this long. By default it keeps trying. */
  readonly timeoutMs?: number | undefined;
  /** An `AbortSignal`: ends the watch as `cancelled`. */
  readonly signal?: Signal | undefined;
}

/** What was committed at one timestamp. */
export interface WatchEvent {
  /** As `from`, it resumes the watch after this event. */
  readonly commitTs: bigint;
  /** The changes, in key order. */
  readonly changes: readonly Change[];
  /** Set in all pages of a snapshot but the last. A watch cannot resume after such an event. */
  readonly partial?: true;
}

/** What a transaction did to one key. */
export interface Change {
  /** The bytes of the key. */
  readonly key: Bytes;
  /** Undefined if the key was deleted. */
  readonly value: Bytes | undefined;
  /** Undefined if the key did not exist or had expired, and in a snapshot. */
  readonly previous: Bytes | undefined;
  /** Set if `value` expires: when, in Unix milliseconds. The expiry itself is no event. */
  readonly expiresAtMs?: number;
}

type Events = AsyncGenerator<WatchEvent, void, undefined>;

const HOLD_MS = 3_600_000;
const MAX_HOLD_MS = 24 * HOLD_MS;
const PAGE_CHANGES = 4096;
const PAGE_BYTES = 4 << 20;
/** A watch without changes still moves its hold this often. */
const MAX_REST_MS = 30_000;
/** Less than the second between the rounds of a store, so that it delays none of those. */
const PROGRESS_REST_MS = 800;

/** The watches of one client. They share their streams, their memory and one GC barrier. */
export class Watches {
  readonly #shared: Shared;

  constructor(cluster: Cluster, budgetBytes: number = BUFFER_BYTES) {
    this.#shared = {
      cluster,
      holds: new GcHolds(cluster),
      feed: new SharedFeed(cluster.ports, budgetBytes),
      stalls: new StallWarnings(cluster.ports),
    };
  }

  /** The position is taken at once. Errors are thrown when the events are read. */
  watch(resolver: LockResolver, options: WatchOptions): Events {
    const ended = new Ending();
    const start = startOf(this.#shared.cluster, options, ended);
    start.catch(() => undefined);
    const events = eventsOf(this.#shared, resolver, options, start);
    return interruptible(untilEnded(events, ended), () => ended.abort());
  }

  /** Removes the barrier, which needs the transport. Undefined if there is nothing to wait for. */
  close(): Promise<void> | undefined {
    return this.#shared.holds.close();
  }
}

interface Shared {
  readonly cluster: Cluster;
  readonly holds: GcHolds;
  readonly feed: SharedFeed;
  readonly stalls: StallWarnings;
}

interface Start {
  readonly range: KeyRange;
  readonly from: Timestamp;
  /** Aborted by the caller's signal, and when the caller ends the iterator. */
  readonly signal: Signal;
}

/** A `next` that is pending when the caller ends the iterator is done, and does not fail. */
async function* untilEnded(events: Events, ended: Signal): Events {
  try {
    yield* events;
  } catch (error) {
    if (!ended.aborted || !(error instanceof ClientError) || error.reason !== "cancelled")
      throw error;
  }
}

async function startOf(cluster: Cluster, options: WatchOptions, ended: Signal): Promise<Start> {
  cluster.options.check(options, WATCH_RULES);
  whole("holdMs", options.holdMs ?? HOLD_MS, 0, MAX_HOLD_MS);
  whole("bufferBytes", options.bufferBytes ?? 1, 1);
  const prefix = keyOf(options.prefix ?? "");
  const range = within(
    { start: keyOf(options.start ?? ""), end: keyOf(options.end ?? "") },
    { start: prefix, end: prefixEnd(prefix) },
  );
  if (isEmptyRange(range)) throw new ClientError("misuse", "the range of the watch is empty");
  const from = options.from ?? undefined;
  if (from !== undefined && (from <= 0n || from >= MAX_TIMESTAMP))
    misuse("from", "a positive 64-bit bigint, such as a commitTs", from);
  const signal = eitherOf(ended, options.signal ?? undefined);
  const { now, atCall } = await firstPosition(cluster, { timeoutMs: options.timeoutMs, signal });
  if (from !== undefined && from > now)
    misuse("from", `at most the current timestamp ${now}`, from);
  return { range, signal, from: Timestamp(from ?? (options.snapshot === true ? now : atCall)) };
}

/** How long a watch may go without a resolved ts while nothing changes. */
function restMsOf({ progress, holdMs, timeoutMs }: WatchOptions): number {
  const limitMs = progress === true ? PROGRESS_REST_MS : MAX_REST_MS;
  return Math.min(limitMs, ((holdMs ?? 0) || HOLD_MS) / 4, (timeoutMs ?? Infinity) / 4);
}

async function* eventsOf(
  { cluster, holds, feed: shared, stalls }: Shared,
  resolver: LockResolver,
  options: WatchOptions,
  start: Promise<Start>,
): Events {
  const { range, from, signal } = await start;
  const newBackoff = (): Backoff => stalls.backoff(options.timeoutMs, signal);
  const hold = holds.add(options.holdMs ?? HOLD_MS);
  const running = new Backoff(cluster.ports, Infinity, signal);
  try {
    await holds.move(hold, from);
    const { transaction } = await cluster.placement.safePoints(newBackoff());
    if (from < transaction)
      throw new ClientError(
        "expired",
        `position ${from} is below the GC safe point ${transaction}`,
      );
    const followed = {
      ...range,
      from,
      previous: true,
      signal,
      bufferBytes: options.bufferBytes ?? undefined,
      timeoutMs: options.timeoutMs ?? undefined,
      outlastsOutage: true,
      onStall: stalls.warn,
    };
    if (options.snapshot === true) await awaitChangeFeed(cluster, followed, newBackoff());
    const snapshot = new Snapshot(cluster, resolver, from, {});
    const bounds = { start: keyToBytes(range.start), end: keyToBytes(range.end), signal };
    const pairs = scan(cluster, SCAN_RULES, bounds, (page) => snapshot.page(newBackoff(), page));
    for await (const page of options.snapshot === true ? pagesOf(pairs, from) : []) {
      yield page;
      await holds.move(hold, from);
    }
    const feed = followChanges(cluster, {
      ...followed,
      link: shared.link(restMsOf(options), options.bufferBytes ?? undefined),
    });
    let position = from;
    for await (const event of feed) {
      if (event.type === "gap") throw gapError(event, position);
      assert(event.type === "resolved", "only a log backup gets an overflow");
      for (const { commitTs, changes } of event.commits) {
        running.check();
        yield { commitTs, changes: changes.map((one) => changeAt(commitTs, one)) };
        await holds.move(hold, commitTs);
      }
      position = event.resolvedTs;
      if (options.progress === true && event.commits.at(-1)?.commitTs !== position)
        yield { commitTs: position, changes: [] };
      await holds.move(hold, position);
    }
  } catch (error) {
    throw withKeyspaceName(error, cluster.placement.keyspaceName);
  } finally {
    await holds.release(hold);
  }
}

/** A store reads the old value of a prewrite before the commit timestamp is known. */
function changeAt(commitTs: Timestamp, change: FeedChange): Change {
  const { key, value, previousExpiresAtMs: expiresAtMs } = change;
  const isGone =
    expiresAtMs !== undefined && isExpiredAt({ expiresAtMs }, Timestamp(commitTs - 1n));
  const previous = isGone ? undefined : change.previous;
  return withExpiry({ key: keyToBytes(key), value, previous } as Change, change.expiresAtMs);
}

async function* pagesOf(pairs: AsyncIterable<KeyValue>, commitTs: Timestamp): Events {
  let changes: Change[] = [];
  let bytes = 0;
  for await (const pair of pairs) {
    if (changes.length === PAGE_CHANGES || bytes >= PAGE_BYTES) {
      yield { commitTs, changes, partial: true };
      [changes, bytes] = [[], 0];
    }
    changes.push({ ...pair, previous: undefined });
    bytes += pair.key.length + pair.value.length;
  }
  yield { commitTs, changes };
}

function gapError({ start, end, cause }: GapEvent, position: Timestamp): ClientError {
  const keys = `keys from "${keyText(start)}" to ${end === "" ? "the end" : `"${keyText(end)}"`}`;
  const how = cause === "ingestion" ? "ingested" : "removed by a range deletion";
  const text = `${keys} were ${how} after position ${position}, which a watch cannot follow`;
  return new ClientError("gap", `${text}: watch again with a snapshot`);
}
