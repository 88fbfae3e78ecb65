/**
 * Who wrote what: the writes that transactions asked stores for, and what their clients were told.
 * Taken from the calls and the log of the client library, so every workload of transactions is in.
 */
import { inRange, type Key } from "../../engine/base/bytes.ts";
import type { ClientEvent } from "../../engine/client/events.ts";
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
import { ensure } from "../base/collections.ts";
import { type PerRun, perRun } from "../kernel/run-state.ts";

/** What a transaction does to a key. */
export interface Intent {
  readonly type: "put" | "delete" | "lock";
  /** Of a put. */
  readonly value: Uint8Array;
  /** Absent or 0 for never. */
  readonly expiresAtMs?: number;
}

/** A flashback writes what each key of its range was, and rolls back what had locked them since. */
export interface Rewind {
  readonly to: bigint;
  readonly start: Key;
  readonly end: Key;
  /** Known from its second phase on. */
  readonly commitTs?: bigint;
}

/** Mutable: what is known of one transaction that wanted to write. */
export interface Author {
  readonly startTs: bigint;
  readonly client: string;
  /** By the user's key. */
  readonly writes: Map<Key, Intent>;
  /** Those of its keys that a range deletion was asked for afterwards. */
  deletedKeys?: Set<Key>;
  /** Set of a flashback. */
  rewinds?: Rewind;
  /** An ingestion commits at its start timestamp, and is complete only once it is acknowledged. */
  isIngestion?: boolean;
  told:
    | { readonly type: "nothing" }
    | { readonly type: "committed"; readonly commitTs: bigint }
    | { readonly type: "refused"; readonly reason: string };
  /** When that was, in true time. */
  toldUs?: number;
}

/** By start timestamp. Mutable: one for each run. */
export type Authors = Map<bigint, Author>;

export const transactionAuthors: PerRun<Authors> = perRun(() => new Map());

/** What the client library and plugins have written outside of transactions. */
export const knownRawKeys: PerRun<Set<Key>> = perRun(() => new Set());

/** Notes what `client` asks a store for. */
export function noteCall(authors: Authors, client: string, call: TikvCall): void {
  if (call.method === "KvPrewrite") notePrewrite(authors, client, call.request);
  else if (call.method === "KvDeleteRange") noteDeletion(authors, call.request);
  else if (call.method === "KvPrepareFlashbackToVersion") {
    noteRewind(authors, client, call.request);
  } else if (call.method === "KvFlashbackToVersion") {
    const author = authors.get(call.request.startTs);
    if (author?.rewinds) author.rewinds = { ...author.rewinds, commitTs: call.request.commitTs };
  } else if (call.method === "KvImport") {
    const { commitVersion: startVersion, mutations } = call.request;
    notePrewrite(authors, client, { startVersion, mutations });
    authorOf(authors, client, startVersion).isIngestion = true;
  }
}

/** Keys that the call writes by the raw API; they share one space with those of transactions. */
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

/** What the data file of a call stands for. */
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

function noteDeletion(authors: Authors, { startKey, endKey }: DeleteRangeRequest): void {
  for (const author of authors.values()) {
    for (const key of author.writes.keys())
      if (inRange(key, startKey, endKey)) (author.deletedKeys ??= new Set()).add(key);
  }
}

/** One call for each region; they come in the order of their keys. */
function noteRewind(
  authors: Authors,
  client: string,
  { startTs, version: to, startKey, endKey }: PrepareFlashbackToVersionRequest,
): void {
  const author = authorOf(authors, client, startTs);
  const { start = startKey, end = endKey } = author.rewinds ?? {};
  author.rewinds = {
    ...author.rewinds,
    to,
    start: startKey < start ? startKey : start,
    end: endKey > end ? endKey : end,
  };
}

function notePrewrite(
  authors: Authors,
  client: string,
  request: Pick<PrewriteRequest, "startVersion" | "mutations">,
): void {
  const { startVersion, mutations } = request;
  const author = authorOf(authors, client, startVersion);
  for (const { op, key, value, expiresAtMs } of mutations) {
    if (op === Op.CheckNotExists) continue;
    author.writes.set(key, { type: INTENTS.get(op) ?? "put", value, expiresAtMs });
  }
}

export function noteIngestion(authors: Authors, client: string, batch: WriteBatch): void {
  const author = authorOf(authors, client, batch.commitTs);
  author.isIngestion = true;
  for (const { op, key, value } of batch.pairs) {
    author.writes.set(key, { type: op === Pair_OP.Delete ? "delete" : "put", value });
  }
}

const INTENTS: ReadonlyMap<Op, Intent["type"]> = new Map([
  [Op.Del, "delete"],
  [Op.Lock, "lock"],
  [Op.SharedLock, "lock"],
]);

/** Notes what the library tells of a commit at `toldUs`. */
export function noteEvent(
  authors: Authors,
  client: string,
  event: ClientEvent,
  toldUs: number,
): void {
  if (event.message === "committed") {
    const { startTs, commitTs } = event;
    const told = { type: "committed", commitTs } as const;
    Object.assign(authorOf(authors, client, startTs), { told, toldUs });
  } else if (event.message === "not committed" && event.reason !== "undetermined") {
    const { startTs, reason } = event;
    const told = { type: "refused", reason } as const;
    Object.assign(authorOf(authors, client, startTs), { told, toldUs });
  }
}

const authorOf = (authors: Authors, client: string, startTs: bigint): Author =>
  ensure(authors, startTs, () => ({
    startTs,
    client,
    writes: new Map(),
    told: { type: "nothing" },
  }));
