/** A region of one key as a value. The engine answers its requests, and collects its garbage. */
import {
  EMPTY_BYTES,
  EMPTY_KEY,
  type Key,
  keyFromBytes,
  keyToBytes,
} from "../../../../engine/base/bytes.ts";
import { NO_KEYSPACE_SAFE_POINTS } from "../../../../engine/base/keyspace.ts";
import { Timestamp } from "../../../../engine/base/timestamp.ts";
import { encodeKey } from "../../../../engine/mvcc/keys.ts";
import { MvccReader } from "../../../../engine/mvcc/read/reader.ts";
import { hasLongValue } from "../../../../engine/mvcc/record/fields.ts";
import { decodeLock } from "../../../../engine/mvcc/record/lock.ts";
import * as kv from "../../../../engine/protocol/gen/kvrpcpb.ts";
import { tooOld } from "../../../../engine/region/safe-point.ts";
import type { Turn } from "../../../../engine/region/turn.ts";
import type { ColumnFamily } from "../../../../engine/storage/types.ts";
import { callOf } from "../../../rig/mvcc/requests.ts";
import { isRead, Store } from "../../../rig/mvcc/store.ts";
import { parseLine, textOf } from "../../../rig/mvcc/words.ts";
import { Violation } from "../search.ts";

export interface Region {
  readonly key: string;
  readonly records: readonly (readonly [ColumnFamily, key: Key, value: Key])[];
  readonly isLocked: boolean;
  readonly maxTs: number;
  readonly safePoint: number;
  /** For the checks: every commit so far, newest first, and what the reader has seen. */
  readonly commits: readonly Commit[];
  readonly read: { readonly ts: number; readonly value: string } | undefined;
}

export interface Commit {
  readonly startTs: number;
  readonly commitTs: number;
  /** Empty for a delete, and undefined for a lock. */
  readonly value: string | undefined;
}

export type Response = Partial<
  kv.PrewriteResponse & kv.CheckTxnStatusResponse & kv.CheckSecondaryLocksResponse & kv.GetResponse
>;

/** The oracle has issued the timestamps up to this one at the start. */
export const FIRST_TS = 2;

/** The key has an old value, which a delete must keep hidden. */
export function newRegion(key: string): Region {
  const store = new Store();
  store.say(`put ${key} old @1..${FIRST_TS}`);
  return withData({ key, safePoint: 0, commits: [], read: undefined }, store);
}

/**
 * Serves a request in the notation of `test/rig/mvcc/words.ts`, and checks the region afterwards.
 */
export function serve(before: Region, line: string): readonly [Region, Response] {
  const store = new Store();
  store.maxTs = Timestamp(BigInt(before.maxTs));
  for (const [cf, key, value] of before.records)
    store.data.perform({ type: "put", cf, key, value: keyToBytes(value) });
  const parsed = parseLine(line);
  const ts = Number(parsed.startTs);
  if (parsed.verb === "gc") {
    store.say(line);
    return [withData({ ...before, safePoint: ts }, store), {}];
  }
  const call = callOf(parsed);
  const safePoints = {
    safePoint: BigInt(before.safePoint),
    keyspaceSafePoints: NO_KEYSPACE_SAFE_POINTS,
  };
  const refusal = tooOld(safePoints as Turn, 0, call);
  if (refusal !== undefined) return [before, refusal.response as Response];
  const response = (isRead(call) ? store.read(call) : store.evaluate(call)).response as Response;
  if (store.last?.damage !== undefined) throw new Violation("records", store.last.damage.reason);
  const isRefused = parsed.verb === "prewrite" && response.errors!.length > 0;
  if (isRefused && before.commits.some(({ startTs }) => startTs === ts))
    throw new Violation("repeated requests", `a prewrite of ${ts} is refused after its commit`);
  const isAnswered = parsed.verb === "get" && response.error === undefined;
  const read = isAnswered ? { ts, value: textOf(response.value!) } : before.read;
  if (isAnswered) checkRead(before, ts, read!.value);
  const after = { ...before, read, maxTs: Number(store.maxTs) };
  return [store.takeChanges().length === 0 ? after : withData(after, store), response];
}

function withData(
  {
    key,
    safePoint,
    commits: earlier,
    read,
  }: Pick<Region, "key" | "safePoint" | "commits" | "read">,
  store: Store,
): Region {
  const records = [...recordsOf(store)];
  const stored = store.data.snapshot().get("lock", encodeKey(key as Key));
  const decoded = stored && decodeLock(stored);
  const held = decoded?.ok === true ? decoded.lock : undefined;
  const isLocked = stored !== undefined;
  const present = [...commitsOf(store, encodeKey(key as Key))];
  const longValues =
    present.filter(({ value }) => value?.includes("*")).length +
    Number(held !== undefined && hasLongValue(held));
  if (records.filter(([cf]) => cf === "default").length !== longValues)
    throw new Violation("records", `the long values of ${key} do not match its records`);
  const added = present.filter(
    (one) => !earlier.some((old) => old.commitTs === one.commitTs && old.startTs === one.startTs),
  );
  for (const { startTs, commitTs } of added) {
    if (commitTs <= startTs)
      throw new Violation("commit timestamps", `${startTs} commits at ${commitTs}`);
  }
  const commits = [...added, ...earlier].sort((a, b) => b.commitTs - a.commitTs);
  const region = { key, records, isLocked, maxTs: Number(store.maxTs), safePoint, commits, read };
  checkReads(region, store);
  return region;
}

function* recordsOf(store: Store): Iterable<Region["records"][number]> {
  for (const cf of ["lock", "write", "default"] as const) {
    const cursor = store.data.snapshot().cursor(cf, { lower: EMPTY_KEY, upper: EMPTY_KEY });
    for (cursor.seek(EMPTY_KEY); cursor.valid; cursor.next())
      yield [cf, cursor.key, keyFromBytes(cursor.value)];
  }
}

function* commitsOf(store: Store, key: Key): Iterable<Commit> {
  const reader = new MvccReader(store.data.snapshot());
  const versions = reader.versions(key);
  for (let version = versions.newest(); version !== undefined; version = versions.older()) {
    const { write, commitTs } = version;
    if (write.type === "rollback") continue;
    const value = write.type === "put" ? textOf(reader.value(key, write) ?? EMPTY_BYTES) : "";
    yield {
      startTs: Number(write.startTs),
      commitTs: Number(commitTs),
      value: write.type === "lock" ? undefined : value,
    };
  }
  if (reader.damage !== undefined) throw new Violation("records", reader.damage.reason);
}

function checkRead({ key, commits }: Region, ts: number, found: string): void {
  const expected =
    commits.find(({ commitTs, value }) => commitTs <= ts && value !== undefined)?.value ?? "";
  if (found !== expected)
    throw new Violation("snapshots", `a read of ${key} at ${ts} has "${found}" for "${expected}"`);
}

/** The reader's earlier result, and a get at any timestamp from the safe point on. */
function checkReads(region: Region, store: Store): void {
  const { key, commits, read, safePoint } = region;
  if (read !== undefined) checkRead(region, read.ts, read.value);
  for (
    let ts = Math.max(safePoint, FIRST_TS);
    ts <= Math.max(safePoint, commits[0]!.commitTs);
    ts++
  ) {
    const request = kv.GetRequest.make({ key: key as Key, version: BigInt(ts) });
    const { error, value } = store.read({ method: "KvGet", request }).response as kv.GetResponse;
    if (error?.locked === undefined) checkRead(region, ts, textOf(value));
  }
}
