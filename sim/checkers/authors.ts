/**
 * Records, for each transaction, the writes that its client requested and the outcome that the
 * client reported. Checkers compare stored records with their author: the transaction of their
 * start timestamp. The facts come from the client library's calls and events, so they cover every
 * workload.
 */
import { inRange, type Key } from "../../engine/base/bytes.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import type { ClientEvent } from "../../client/core/events.ts";
import {
  type DeleteRangeRequest,
  Op,
  type PrepareFlashbackToVersionRequest,
  type PrewriteRequest,
  APIVersion,
  type ImportRequest,
  Mutation,
} from "../../engine/protocol/gen/kvrpcpb.ts";
import { DataFileCursor } from "../../engine/storage/backup-file/reader.ts";
import type { TikvCall } from "../../engine/protocol/services.ts";
import { Pair_OP, type WriteBatch } from "../../engine/protocol/gen/import_sstpb.ts";
import { encodeMemcomparable } from "../../engine/base/memcomparable.ts";
import { type PerRun, perRun } from "../kernel/run-state.ts";

/** The mutation that a transaction has requested for one key. */
export interface Intent {
  readonly type: "put" | "delete" | "lock";
  /** Only a put uses the value. */
  readonly value: Uint8Array;
  /** If this is absent or 0, the value never expires. */
  readonly expiresAtMs?: number;
}

/** A flashback gives each key of the range its value at `targetTs`, and rolls back its locks. */
export interface FlashbackRange {
  readonly targetTs: bigint;
  readonly start: Key;
  readonly end: Key;
  /** Absent until the client starts the flashback's second phase. */
  readonly commitTs?: bigint;
}

/** A transaction, flashback or ingestion that has requested writes. It is updated in place. */
export interface Author {
  readonly startTs: bigint;
  readonly client: string;
  /** The keys are user keys, without the MVCC encoding. */
  readonly writes: Map<Key, Intent>;
  /** A later `KvDeleteRange` covered these keys, so their records may be gone. */
  deletedKeys?: Set<Key>;
  /** The transaction has asked the store to delete the keys of this range. */
  deletedRange?: KeyRange;
  /** Only a flashback has this field. */
  flashbackRange?: FlashbackRange;
  /** An ingestion commits at its start timestamp, and is complete only once it is acknowledged. */
  isIngestion?: boolean;
  /**
   * The outcome that the client reported. It is `nothing` while the commit is open or undetermined.
   */
  reported:
    | { readonly type: "nothing" }
    | { readonly type: "committed"; readonly commitTs: bigint }
    | { readonly type: "refused"; readonly reason: string };
  /** The simulator's time at which the client reported the outcome. */
  reportedUs?: number;
}

/** Maps each start timestamp of a run to its transaction. */
export type Authors = Map<bigint, Author>;

export const transactionAuthors: PerRun<Authors> = perRun(() => new Map());

/** The keys that the client library and plugins have written through the raw API. */
export const knownRawKeys: PerRun<Set<Key>> = perRun(() => new Set());

const DELETE: Intent = { type: "delete", value: new Uint8Array(0) };

export function intentOf({ writes, deletedRange: range }: Author, key: Key): Intent | undefined {
  return writes.get(key) ?? (range && inRange(key, range.start, range.end) ? DELETE : undefined);
}

/** Records the transactional writes in a call from `client` to a store. */
export function noteCall(authors: Authors, client: string, call: TikvCall): void {
  if (call.method === "KvPrewrite") notePrewrite(authors, client, call.request);
  else if (call.method === "KvDeleteRange") noteRangeDeletion(authors, call.request);
  else if (call.method === "KvPrepareFlashbackToVersion") {
    noteFlashback(authors, client, call.request);
  } else if (call.method === "KvFlashbackToVersion") {
    const author = authors.get(call.request.startTs);
    if (author?.flashbackRange)
      author.flashbackRange = { ...author.flashbackRange, commitTs: call.request.commitTs };
  } else if (call.method === "KvImport") {
    const { commitVersion: startVersion, mutations } = call.request;
    notePrewrite(authors, client, { startVersion, mutations, range: undefined });
    ensureAuthor(authors, client, startVersion).isIngestion = true;
  }
}

/** Returns the raw keys that a call writes, as stored. They lie among the transactional keys. */
export function rawKeysOf(call: TikvCall): readonly Key[] {
  const keys = writtenRawKeys(call);
  const isEncoded =
    keys.length > 0 &&
    "context" in call.request &&
    call.request.context?.apiVersion === APIVersion.V2;
  return isEncoded ? keys.map(encodeMemcomparable) : keys;
}

function writtenRawKeys({ method, request }: TikvCall): readonly Key[] {
  if (method === "RawPut" || method === "RawCompareAndSwap") return [request.key];
  if (method !== "RawBatchPut") return [];
  return [...request.pairs, ...uploadedPuts(request)].map(({ key }) => key);
}

/** Returns the puts in a call's backup file that fall into its range, under their restored keys. */
export function uploadedPuts({ file, range }: Pick<ImportRequest, "file" | "range">): Mutation[] {
  if (file === undefined || range === undefined) return [];
  const { startKey, endKey } = range;
  const prefix = startKey.slice(0, startKey.length - file.startLength);
  const mutations: Mutation[] = [];
  for (const cursor = new DataFileCursor(file.content); cursor.next();) {
    const key = (prefix + cursor.key) as Key;
    const value = cursor.bytes.slice(cursor.valueStart, cursor.valueEnd);
    if (inRange(key, startKey, endKey))
      mutations.push(Mutation.make({ key, value, expiresAtMs: cursor.expiresAt }));
  }
  return mutations;
}

function noteRangeDeletion(authors: Authors, { startKey, endKey }: DeleteRangeRequest): void {
  for (const author of authors.values()) {
    for (const key of author.writes.keys())
      if (inRange(key, startKey, endKey)) (author.deletedKeys ??= new Set()).add(key);
  }
}

/** A flashback is prepared with one call for each region, and each call widens its range. */
function noteFlashback(
  authors: Authors,
  client: string,
  { startTs, version: targetTs, startKey, endKey }: PrepareFlashbackToVersionRequest,
): void {
  const author = ensureAuthor(authors, client, startTs);
  const { start = startKey, end = endKey } = author.flashbackRange ?? {};
  author.flashbackRange = {
    ...author.flashbackRange,
    targetTs,
    start: startKey < start ? startKey : start,
    end: endKey > end ? endKey : end,
  };
}

function notePrewrite(
  authors: Authors,
  client: string,
  request: Pick<PrewriteRequest, "startVersion" | "mutations" | "range">,
): void {
  const { startVersion, mutations, range } = request;
  const author = ensureAuthor(authors, client, startVersion);
  if (range !== undefined) author.deletedRange = { start: range.startKey, end: range.endKey };
  for (const { op, key, value, expiresAtMs } of mutations) {
    if (op === Op.CheckNotExists) continue;
    author.writes.set(key, { type: INTENT_TYPES.get(op) ?? "put", value, expiresAtMs });
  }
}

export function noteIngestion(authors: Authors, client: string, batch: WriteBatch): void {
  const author = ensureAuthor(authors, client, batch.commitTs);
  author.isIngestion = true;
  for (const { op, key, value } of batch.pairs) {
    author.writes.set(key, { type: op === Pair_OP.Delete ? "delete" : "put", value });
  }
}

const INTENT_TYPES: ReadonlyMap<Op, Intent["type"]> = new Map([
  [Op.Del, "delete"],
  [Op.Lock, "lock"],
  [Op.SharedLock, "lock"],
]);

/** Records the outcome of a commit, if the client event reports a definite one. */
export function noteEvent(
  authors: Authors,
  client: string,
  event: ClientEvent,
  reportedUs: number,
): void {
  if (event.message === "committed") {
    const { startTs, commitTs } = event;
    const reported = { type: "committed", commitTs } as const;
    Object.assign(ensureAuthor(authors, client, startTs), { reported, reportedUs });
  } else if (event.message === "not committed" && event.reason !== "undetermined") {
    const { startTs, reason } = event;
    const reported = { type: "refused", reason } as const;
    Object.assign(ensureAuthor(authors, client, startTs), { reported, reportedUs });
  }
}

const ensureAuthor = (authors: Authors, client: string, startTs: bigint): Author =>
  authors.getOrInsertComputed(startTs, () => ({
    startTs,
    client,
    writes: new Map(),
    reported: { type: "nothing" },
  }));
