/**
 * Checks the change feed against the committed log: what subscriptions and watches have delivered
 * is exactly what was committed, and no watch passes an ingestion or a range deletion. The numbers
 * are those of the rules in docs/design/035-change-feed.md.
 */
import { equalBytes, escaped, inRange, type Key } from "../../engine/base/bytes.ts";
import { isEmptyRange, type KeyRange, within } from "../../engine/base/range.ts";
import type { FeedChange } from "../../engine/client/feed/consumer.ts";
import { encodeKey } from "../../engine/mvcc/keys.ts";
import type { World } from "../kernel/world.ts";
import { passed, violated } from "./verdict.ts";
import { type ArchivedVersion, sharedArchive, type VersionArchive } from "./version-archive.ts";
import { unlessExpired } from "./expiry.ts";

/** Of the keys that the change feed's workload writes. */
export const FEED_PREFIX = "feed";

/** Mutable: what one subscription, or one watch with its resumptions, has delivered. */
export interface Delivery {
  readonly client: string;
  readonly what: string;
  /** Encoded keys. */
  readonly range: KeyRange;
  /** It claims to be complete in (from, resolvedTs]. */
  readonly from: bigint;
  resolvedTs: bigint;
  readonly changes: Map<string, FeedChange & { readonly commitTs: bigint }>;
  /** Of a watch: when it knew `from`. It must fail at any later gap. */
  readonly startedUs: number | undefined;
  /** Of a watch: when its snapshot began to arrive. That reflects the unrecorded gaps so far. */
  snapshotUs?: number;
}

/** Mutable: one for each run with watchers. */
export interface FeedChecker {
  readonly archive: VersionArchive;
  readonly deliveries: Delivery[];
  /** Timestamps of the oracle, with the time at which each was asked for. */
  readonly samples: { readonly askedUs: number; readonly ts: bigint }[];
}

export const feedChecker = (world: World): FeedChecker => ({
  archive: sharedArchive(world),
  deliveries: [],
  samples: [],
});

export function feedViolated(world: World, client: string, rule: number, text: string): void {
  violated(world, "change feed", `rule ${rule}: ${text}`, { nodes: [client] });
}

export function deliver({ changes }: Delivery, commitTs: bigint, change: FeedChange): void {
  changes.set(`${commitTs}/${change.key}`, { ...change, commitTs });
}

/** True if an ingestion or a range deletion may have changed `key`, which is not encoded. */
export function isInGap({ archive }: FeedChecker, key: Key): boolean {
  const encoded = encodeKey(key);
  return archive.gaps.some(({ start, end }) => inRange(encoded, start, end));
}

/** Call when no more is committed. */
export function checkDeliveries(world: World, checker: FeedChecker): void {
  const history = [...checker.archive.versions]
    .filter(([key]) => !isInGap(checker, key as Key))
    .map(([key, versions]): [Key, Key, ArchivedVersion[]] => [
      key as Key,
      encodeKey(key as Key),
      [...versions.values()]
        .filter(({ type }) => type !== "lock")
        .sort((a, b) => Number(a.commitTs - b.commitTs)),
    ]);
  for (const delivery of checker.deliveries) {
    const problem = problemOf(checker, history, delivery);
    if (problem !== undefined)
      return feedViolated(world, delivery.client, problem[0], `${delivery.what} ${problem[1]}`);
    passed(world, "change feed", delivery.changes.size);
  }
}

function problemOf(
  checker: FeedChecker,
  history: readonly [Key, Key, ArchivedVersion[]][],
  { range, from, resolvedTs, changes, startedUs, snapshotUs = 0 }: Delivery,
): [rule: number, text: string] | undefined {
  const unmatched = new Map(changes);
  for (const [key, encoded, versions] of history) {
    if (!inRange(encoded, range.start, range.end)) continue;
    for (const [i, { commitTs, value, expiresAtMs }] of versions.entries()) {
      const change = changes.get(`${commitTs}/${key}`);
      unmatched.delete(`${commitTs}/${key}`);
      const what = `the commit of "${escaped(key)}" at ${commitTs}`;
      if (change === undefined) {
        if (commitTs > from && commitTs <= resolvedTs)
          return [3, `has resolved ${resolvedTs} without ${what}`];
      } else if (!isSame(change.value, value) || (change.expiresAtMs ?? 0) !== expiresAtMs)
        return [3, `has the wrong value in ${what}`];
      else if (!isSame(change.previous, unlessExpired(versions[i - 1], commitTs - 1n)?.value))
        return [3, `has the wrong old value in ${what}`];
    }
  }
  for (const { key, commitTs } of unmatched.values()) {
    if (!isInGap(checker, key))
      return [4, `has a change of "${escaped(key)}" at ${commitTs} that was not committed`];
  }
  for (const gap of checker.archive.gaps) {
    if (startedUs === undefined || !gap.isCertain || gap.atUs <= startedUs) continue;
    if (!gap.isRecorded && gap.atUs <= snapshotUs) continue;
    const isPassed = checker.samples.some(
      ({ askedUs, ts }) => askedUs > gap.atUs && ts <= resolvedTs,
    );
    if (isPassed && !isEmptyRange(within(gap, range)))
      return [7, `has passed an ingestion or range deletion at "${escaped(gap.start)}"`];
  }
  return undefined;
}

export const isSame = (a: Uint8Array | undefined, b: Uint8Array | undefined): boolean =>
  a === undefined || b === undefined ? a === b : equalBytes(a, b);
