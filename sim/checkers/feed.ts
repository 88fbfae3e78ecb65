/**
 * Subscriptions, watches and log backups deliver exactly what the version archive holds, and no
 * watch passes an ingestion or a range deletion. The numbers are those of the rules in
 * docs/design/backups.md#the-change-feed.
 */
import { escaped, inRange, type Key, keyFromBytes } from "../../engine/base/bytes.ts";
import { isEmptyRange, type KeyRange, within } from "../../engine/base/range.ts";
import type { FeedChange } from "../../client/core/feed/consumer.ts";
import { encodeKey } from "../../engine/mvcc/keys.ts";
import type { WatchEvent } from "../../client/core/feed/watch.ts";
import type { ClientKeyspace } from "../cluster/keyspaces.ts";
import { type PerRun, perRun } from "../kernel/run-state.ts";
import type { World } from "../kernel/world.ts";
import { recordCopy } from "./backups.ts";
import { publishedOf } from "./published-state.ts";
import { passed, skipped, violated } from "./verdict.ts";
import { archiveOf, countUpTo, isSame, isSamePut, NEVER, valueAt } from "./version-archive.ts";

/** The prefix of the keys that the change feed's workload writes. */
export const FEED_PREFIX = "feed";

export type FeedProblem = [rule: number, text: string] | undefined;

/** Timestamps of the oracle, with the time at which a watcher asked for each. */
export const oracleSamples: PerRun<{ readonly askedUs: number; readonly ts: bigint }[]> = perRun(
  () => [],
);

export function feedViolated(world: World, client: string, rule: number, text: string): void {
  violated(world, "change feed", `rule ${rule}: ${text}`, { nodes: [client] });
}

/** One subscription, one watch with its resumptions, or one segment of a log backup. */
export class Delivery {
  readonly client: string;
  readonly what: string;
  /** Encoded keys. */
  readonly range: KeyRange;
  /** The delivery claims to be complete in (from, resolvedTs]. */
  readonly from: bigint;
  resolvedTs: bigint;
  protected readonly world: World;
  readonly #delivered = new Set<string>();

  constructor(world: World, client: string, what: string, range: KeyRange, from: bigint) {
    this.world = world;
    this.client = client;
    this.what = what;
    this.range = range;
    this.from = this.resolvedTs = from;
  }

  /** `previous` is compared if the change has that property. */
  deliver(
    commitTs: bigint,
    change: Omit<FeedChange, "previous"> & Partial<FeedChange>,
  ): FeedProblem {
    const [archive, { key }] = [archiveOf(this.world), change];
    this.#delivered.add(`${commitTs}/${key}`);
    const versions = archive.versionsOf(key);
    const isIt = (at: number): boolean => versions[at]?.commitTs === commitTs;
    let at = countUpTo(versions, commitTs) - 1;
    const what = `the commit of "${escaped(key)}" at ${commitTs}`;
    if (!isIt(at) || versions[at]!.type === "lock")
      return this.#unlessInGap(key, [4, `has ${what}, which did not happen`]);
    // An import may have replaced an earlier one.
    while (isIt(at) && !isSamePut(change, versions[at]!)) at--;
    if (!isIt(at)) return this.#unlessUnknown(key, [3, `has the wrong value in ${what}`]);
    const before = { ts: commitTs - 1n, from: 0n, until: NEVER };
    const hasOldValue =
      !("previous" in change) ||
      archive.allows(key, before, (old) => isSame(change.previous, valueAt(old, before.ts)));
    if (!hasOldValue) return this.#unlessUnknown(key, [3, `has the wrong old value in ${what}`]);
    passed(this.world, "change feed");
    return undefined;
  }

  /**
   * Checks the claim that the delivery is complete up to `ts`, except in the encoded ranges `gaps`.
   */
  advance(ts: bigint, gaps: readonly KeyRange[] = []): FeedProblem {
    const { commitsByTs: commits } = archiveOf(this.world);
    const { start, end } = this.range;
    let at = countUpTo(commits, this.resolvedTs);
    if (ts > this.resolvedTs) this.resolvedTs = ts;
    for (; at < commits.length && commits[at]!.commitTs <= ts; at++) {
      const { key, encoded, commitTs, removedAt } = commits[at]!;
      if (!inRange(encoded, start, end) || this.#delivered.delete(`${commitTs}/${key}`)) continue;
      if (removedAt !== NEVER || gaps.some((gap) => inRange(encoded, gap.start, gap.end))) continue;
      const text = `has resolved ${ts} without the commit of "${escaped(key)}" at ${commitTs}`;
      const problem = this.#unlessUnknown(key, [3, text]);
      if (problem !== undefined) return problem;
    }
    return undefined;
  }

  report(problem: FeedProblem): void {
    if (problem) feedViolated(this.world, this.client, problem[0], `${this.what} ${problem[1]}`);
  }

  /** A range deletion takes the value from a lock, whose prewrite may have been delivered. */
  #unlessInGap(key: Key, problem: FeedProblem): FeedProblem {
    const encoded = encodeKey(key);
    if (!archiveOf(this.world).gaps.some(({ start, end }) => inRange(encoded, start, end)))
      return this.#unlessUnknown(key, problem);
    return skipped(this.world, "change feed", "the key is in a gap");
  }

  #unlessUnknown(key: Key, problem: FeedProblem): FeedProblem {
    if (!archiveOf(this.world).isUnknown(key)) return problem;
    return skipped(this.world, "change feed", "the archive is incomplete");
  }
}

/** Rule 7: the events of `client.watch`, across its resumptions. */
export class CheckedWatch extends Delivery {
  /** False until its snapshot is complete. Set it for a watch without one. */
  hasSnapshot = false;
  compareSnapshot: typeof recordCopy = recordCopy;
  readonly #keyspace: ClientKeyspace;
  readonly #snapshot = new Map<Key, Uint8Array>();
  readonly #startedUs: number;
  /** When the snapshot began to arrive. It reflects the unrecorded gaps before that. */
  #snapshotUs: number | undefined;

  constructor(
    world: World,
    client: string,
    keyspace: ClientKeyspace,
    range: KeyRange,
    from: bigint,
  ) {
    super(world, client, `the watch of ${client} from ${from}`, keyspace.encodedRange(range), from);
    this.#keyspace = keyspace;
    this.#startedUs = world.timeUs;
  }

  onEvent({ commitTs, changes, partial }: WatchEvent): void {
    const { world, client, what, range, resolvedTs, hasSnapshot } = this;
    if (hasSnapshot ? commitTs <= resolvedTs : commitTs !== this.from)
      this.report([7, `delivers ${commitTs} at position ${resolvedTs}`]);
    const seen = hasSnapshot ? new Map<Key, Uint8Array>() : this.#snapshot;
    for (const { key: bytes, value, previous, expiresAtMs = 0 } of changes) {
      const key = this.#keyspace.prefixed(keyFromBytes(bytes));
      if (seen.has(key) || !inRange(encodeKey(key), range.start, range.end))
        this.report([7, `delivers "${escaped(key)}" twice, or outside its range`]);
      seen.set(key, value!);
      if (hasSnapshot) this.report(this.deliver(commitTs, { key, value, previous, expiresAtMs }));
    }
    this.report(this.advance(commitTs) ?? this.#passedGap((this.#snapshotUs ??= world.timeUs)));
    this.hasSnapshot = partial !== true;
    if (hasSnapshot || partial === true) return;
    const times = { timestamp: commitTs, until: publishedOf(world).issuedTs + 1n };
    this.compareSnapshot(world, {
      check: "change feed",
      client,
      what,
      range,
      ...times,
      values: seen,
    });
  }

  #passedGap(snapshotUs: number): FeedProblem {
    const gap = archiveOf(this.world).gaps.find(
      (one) =>
        one.isCertain &&
        one.atUs > (one.isRecorded ? this.#startedUs : snapshotUs) &&
        !isEmptyRange(within(one, this.range)) &&
        oracleSamples(this.world).some(
          ({ askedUs, ts }) => askedUs > one.atUs && ts <= this.resolvedTs,
        ),
    );
    return gap && [7, `has passed an ingestion or range deletion at "${escaped(gap.start)}"`];
  }
}
