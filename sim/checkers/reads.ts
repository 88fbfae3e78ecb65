/**
 * Each transactional get, batch get and scan that a store answers agrees with the version archive,
 * and no transaction later commits one of its keys at or below its timestamp.
 */
import { EMPTY_KEY, escaped, inRange, type Key, keyAfter } from "../../engine/base/bytes.ts";
import { EVERYWHERE, isEmptyRange, type KeyRange, within } from "../../engine/base/range.ts";
import { MAX_TIMESTAMP } from "../../engine/base/timestamp.ts";
import { encodeBound, encodeKey } from "../../engine/mvcc/keys.ts";
import type * as kv from "../../engine/protocol/gen/kvrpcpb.ts";
import { IsolationLevel } from "../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall, TikvReply } from "../../engine/protocol/services.ts";
import { firstOf } from "../base/collections.ts";
import { reached } from "../cluster/coverage-points.ts";
import { on, type PerRun, perRun } from "../kernel/run-state.ts";
import type { World } from "../kernel/world.ts";
import { replicaChecker } from "./replicas.ts";
import { type CheckName, checkName, passed, skipped, violated } from "./verdict.ts";
import {
  archiveOf,
  type Change,
  COMMIT_ARCHIVED,
  isSame,
  NEVER,
  type OracleTime,
  type ReadWindow,
  valueAt,
} from "./version-archive.ts";

export const READS: CheckName = checkName("read results");

/** Commits are compared with so many reads, those with the highest timestamps. */
const KEPT_READS = 50_000;

/** What a read has returned for one key. `commitTs` is 0 unless it was asked for. */
type Found = Pick<kv.KvPair, "value" | "expiresAtMs" | "commitTs"> & { isDeleted?: boolean };

/** Who answers a read, and the oracle's time when it arrived. */
export interface Reader {
  readonly store: string;
  readonly issuedTs: OracleTime;
}

interface Answer {
  readonly method: string;
  readonly request: Pick<kv.GetRequest, "context" | "version"> & Partial<kv.ScanRequest>;
  /** The keys that it has read, or their encoded range. */
  readonly covers: readonly Key[] | KeyRange;
  readonly found: ReadonlyMap<Key, Found>;
  /** The keys for which it reports a lock, and the transactions that hold them. */
  readonly locked: readonly kv.LockInfo[];
  /** The number of further keys that it has only counted. */
  readonly omitted?: number;
}

interface PastRead extends Pick<Answer, "method" | "covers"> {
  readonly store: string;
  readonly ts: bigint;
  /** The transactions that it knew of. */
  readonly known: readonly bigint[];
}

/** The reads, in ascending order of timestamp. */
const pastReads: PerRun<PastRead[]> = perRun(() => []);

export function watchPastReads(world: World): void {
  const reads = pastReads(world);
  on(world, COMMIT_ARCHIVED, (_, { key, encoded, startTs, commitTs }, committer, group) => {
    for (let at = reads.length - 1; at >= 0 && reads[at]!.ts >= commitTs; at--) {
      const { store, method, ts, covers, known } = reads[at]!;
      const has =
        "start" in covers ? inRange(encoded, covers.start, covers.end) : covers.includes(key);
      if (!has || known.includes(startTs) || archiveOf(world).isUnknown(key)) continue;
      const text = `transaction ${startTs} commits "${escaped(key)}" at ${commitTs}; ${store} has answered a ${method} at ${ts} without it`;
      return violated(world, READS, text, { nodes: [committer, store], group });
    }
  });
}

/** Ignores other calls, and replies with an error for the whole request. */
export function checkRead(world: World, reader: Reader, call: TikvCall, reply: TikvReply): void {
  if (reply.method !== "KvGet" && reply.method !== "KvBatchGet" && reply.method !== "KvScan")
    return;
  const { method, response } = reply;
  if ((response.regionError ?? response.error) !== undefined) return;
  if (method === "KvGet") {
    const request = call.request as kv.GetRequest;
    const found = new Map(response.notFound ? [] : [[request.key, response]]);
    return checkAnswer(world, reader, {
      method,
      request,
      covers: [request.key],
      found,
      locked: [],
    });
  }
  const request = call.request as kv.BatchGetRequest & kv.ScanRequest;
  const errors = response.pairs.flatMap(({ error }) => error ?? []);
  if (errors.some(({ locked }) => locked === undefined)) return;
  // The entries of a scan into a file are compared when the backup is complete.
  if (method === "KvScan" && request.file !== undefined) return;
  const locked = errors.map((error) => error.locked!);
  const keys = response.pairs.map(({ key, error }) => error?.locked?.key ?? key);
  const covers =
    method === "KvScan" ? scanned(world, request, keys, response.hasMore) : request.keys;
  if (covers === undefined) return skipped(world, READS, "the region's range is unknown");
  const isWrong = (key: Key, at: number): boolean =>
    "start" in covers
      ? at >= Math.max(request.limit, request.countLimit) ||
        !inRange(encodeKey(key), covers.start, covers.end) ||
        (at > 0 && (request.reverse ? key >= keys[at - 1]! : key <= keys[at - 1]!))
      : !covers.includes(key);
  const stray = keys.find(isWrong);
  if (stray !== undefined) {
    const text = `${reader.store} answers a ${method} with "${escaped(stray)}", which is out of its order, limit or range`;
    return violated(world, READS, text, { nodes: [reader.store] });
  }
  const found = new Map<Key, Found>();
  for (const pair of response.pairs) if (pair.error === undefined) found.set(pair.key, pair);
  const isSampled = method === "KvScan" && request.sampleStep > 1;
  const omitted = method === "KvScan" ? response.omitted : 0;
  if (omitted > 0) reached(world, "store counts");
  if (omitted > 0 && keys.length + omitted > request.countLimit) {
    const text = `${reader.store} counts ${keys.length + omitted} keys, above the limit of a scan`;
    return violated(world, READS, text, { nodes: [reader.store] });
  }
  const answer = { method, request, found, locked, omitted };
  checkAnswer(world, reader, { ...answer, covers: isSampled ? keys : covers });
}

/** The encoded range for which a scan that returns `keys` claims to be complete. */
function scanned(
  world: World,
  { context, startKey, endKey, reverse, limit }: kv.ScanRequest,
  keys: readonly Key[],
  hasMore: boolean,
): KeyRange | readonly Key[] | undefined {
  const region = archiveOf(world).regions.get(context?.regionId ?? 0);
  // A direct scan names no region, and is not cut to one.
  const bounds =
    context === undefined ? EVERYWHERE : region?.ranges.get(context.regionEpoch?.version ?? 0);
  if (bounds === undefined) return undefined;
  const asked = reverse
    ? { start: encodeBound(endKey), end: encodeKey(startKey) }
    : { start: encodeBound(startKey), end: encodeBound(endKey) };
  let range = within(asked, bounds);
  if (hasMore || keys.length >= limit) {
    if (keys.length === 0) return [];
    const last = encodeKey(keys.at(-1)!);
    const [start, end] = reverse ? [last, EMPTY_KEY] : [EMPTY_KEY, keyAfter(last)];
    range = within(range, { start, end });
  }
  return isEmptyRange(range) ? [] : range;
}

function checkAnswer(world: World, { store, issuedTs }: Reader, answer: Answer): void {
  const { method, request, covers, found, locked, omitted = 0 } = answer;
  const { context, version: ts } = request;
  const archive = archiveOf(world);
  const { resolvedLocks = [], committedLocks = [] } = context ?? {};
  // Nothing keeps later commits above a timestamp that PD has not issued.
  const isRepeatable = ts <= issuedTs && context?.isolationLevel !== IsolationLevel.RC;
  const window: ReadWindow = {
    ts,
    from: context?.staleRead === true && ts < issuedTs ? ts : issuedTs,
    until: NEVER,
    mayMiss: (startTs) => !isRepeatable || resolvedLocks.includes(startTs),
  };
  const keys =
    "start" in covers ? [...archive.within(covers).map(({ key }) => key), ...found.keys()] : covers;
  /** The bounds of `omitted`. */
  let [fewest, most] = [0, 0];
  for (const key of keys) {
    const pair = found.get(key);
    if (omitted > 0 && pair === undefined && !locked.some((lock) => lock.key === key)) {
      const mayBe = (isLive: boolean): boolean => {
        const fits = (change: Change | undefined): boolean =>
          (valueAt(change, ts) !== undefined) === isLive;
        const inLocks = archive.prewrites(key, (startTs) => committedLocks.includes(startTs));
        return archive.isUnknown(key) || archive.allows(key, window, fits) || inLocks.some(fits);
      };
      fewest += Number(!mayBe(false));
      most += Number(mayBe(true));
      continue;
    }
    const accepts = (change: Change | undefined): boolean => agrees(world, request, pair, change);
    if (archive.allows(key, window, accepts) || locked.some((lock) => lock.key === key)) continue;
    if (archive.prewrites(key, (startTs) => committedLocks.includes(startTs)).some(accepts))
      continue;
    if (archive.isUnknown(key)) {
      skipped(world, READS, "the archive is incomplete");
      continue;
    }
    const text = `${store} answers a ${method} at ${ts} with ${describeValue(pair?.value)} for ${describeKey(world, key, ts)}`;
    return violated(world, READS, text, { nodes: [store], group: context?.regionId ?? 0 });
  }
  if (omitted < fewest || (omitted > most && archive.unknown.length === 0)) {
    const text = `${store} counts ${omitted} keys beside the pairs of a scan at ${ts}, but there are ${fewest} to ${most}`;
    return violated(world, READS, text, { nodes: [store], group: context?.regionId ?? 0 });
  }
  passed(world, READS);
  if (!isRepeatable) return;
  const known = [...resolvedLocks, ...committedLocks, ...locked.map((lock) => lock.lockVersion)];
  const reads = pastReads(world);
  const at = firstOf(reads.length, (i) => reads[i]!.ts > ts);
  reads.splice(at, 0, { store, method, ts, covers, known });
  if (reads.length > KEPT_READS) reads.splice(0, KEPT_READS / 2);
}

function agrees(
  world: World,
  { version: ts, keyOnly, withTimestamps, changedAfter = 0n }: Answer["request"],
  pair: Found | undefined,
  change: Change | undefined,
): boolean {
  const since = withTimestamps === true ? changedAfter : 0n;
  if (change === undefined) return pair === undefined;
  // A scan of changes reports an expiry as a delete.
  if (since > 0n && change.commitTs <= since && valueAt(change, since) === valueAt(change, ts))
    return pair === undefined;
  // At the highest timestamp, the store's clock decides what has expired.
  const isLive = ts === MAX_TIMESTAMP ? pair !== undefined : valueAt(change, ts) !== undefined;
  if (change.value === undefined || (!isLive && change.expiresAtMs !== 0)) {
    if (pair !== undefined) return since > 0n && pair.isDeleted === true;
    return since === 0n || change.commitTs <= replicaChecker(world).safePoint;
  }
  return (
    pair !== undefined &&
    pair.isDeleted !== true &&
    pair.expiresAtMs === change.expiresAtMs &&
    (pair.commitTs === 0n || pair.commitTs === change.commitTs) &&
    (keyOnly === true ? pair.value.length === 0 : isSame(pair.value, change.value))
  );
}

export const describeValue = (value: Uint8Array | undefined): string =>
  value === undefined ? "nothing" : `"${escaped(value.subarray(0, 24)).trimEnd()}"`;

/** Describes a key with its last changes up to `ts`. */
export function describeKey(world: World, key: Key, ts: bigint): string {
  const changes = archiveOf(world)
    .versionsOf(key)
    .filter(({ type, commitTs }) => type !== "lock" && commitTs <= ts)
    .slice(-2)
    .map(({ value, commitTs, expiresAtMs, removedAt }) => {
      const until = expiresAtMs === 0 ? "" : ` until ${expiresAtMs} ms`;
      const removed = removedAt === NEVER ? "" : ` (removed after ${removedAt})`;
      return `${describeValue(value)} from ${commitTs}${until}${removed}`;
    });
  return `key "${escaped(key)}", which holds ${changes.join(", then ") || "nothing"}`;
}
