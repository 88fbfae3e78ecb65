/** What the relay has seen of the latest transactions, and the cycles among them. */
import { inRange, type Key, keyAfter } from "../../../engine/base/bytes.ts";
import { MAX_TIMESTAMP } from "../../../engine/base/timestamp.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import { type Context, Op, type ScanResponse } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall, TikvReply } from "../../../engine/protocol/services.ts";
import { isReadOrLock } from "../../../sim/frontends/proptest/calls/catalog.ts";
import { prefixBytesOf, type Request } from "../../../sim/frontends/proptest/calls/requests.ts";
import * as graphs from "../../../proptest/report/dependencies.ts";
import { remember } from "../../bounded.ts";
import { valueOf } from "./sorts.ts";

/** Mutable. */
export interface Transaction {
  readonly name: string;
  readonly startTs: bigint;
  primary?: Key;
  /** Whether its prewrites commit it: in one phase, or asynchronously. */
  commitsByPrewrite?: boolean;
  commitTs?: bigint;
  /** Whether the client has had a store's answer to its commit. Undefined before that is sent. */
  isAnswered?: boolean;
  /** The number of requests by which it may have committed. */
  attempts: number;
  hasRead?: boolean;
  hasDeleted?: boolean;
  /** The range that its prewrite deletes, of which `writes` has only the start. */
  deletedRange?: KeyRange;
  /** The beginning of the first value that it writes. */
  firstValue?: string;
  /** The length of the keyspace's prefix in each key. */
  readonly prefixBytes: number;
  /** Whether another client has asked for its status, and so may remove its locks. */
  wasChecked?: boolean;
  wasHeld?: boolean;
  hasFaultAtCommit?: boolean;
  readonly reads: KeyRange[];
  readonly writes: Set<Key>;
}

/** A transaction, with a quick test of whether it has read a key. */
interface Reader {
  readonly txn: Transaction;
  readonly hasRead: (key: Key) => boolean;
}

/** Clients send these calls about a transaction that is not theirs. */
const ABOUT_OTHERS = new Set<TikvCall["method"]>([
  "KvResolveLock",
  "KvCleanup",
  "KvCheckTxnStatus",
  "KvCheckSecondaryLocks",
]);
const KEY_REMEDY =
  "  To prevent this, lock the keys that a decision depends on, or write a common key.";
const MAX_COMMITTED = 500;
/** Further reads and writes of a transaction are not recorded. */
const MAX_KEYS = 64;

export class Transactions {
  readonly #recent = new Map<bigint, Transaction>();
  readonly #committed = new Map<bigint, Transaction>();
  #count = 0;

  /** The transaction or snapshot that sends `call`. */
  of(call: TikvCall): Transaction | undefined {
    const checked = call.method === "KvCheckTxnStatus" && this.#recent.get(call.request.lockTs);
    if (checked) checked.wasChecked = true;
    if (ABOUT_OTHERS.has(call.method)) return undefined;
    const fields = call.request as { startVersion?: bigint; version?: bigint; context?: Context };
    const startTs =
      call.method === "Coprocessor"
        ? call.request.startTs
        : (fields.startVersion ?? fields.version);
    if (typeof startTs !== "bigint" || startTs === MAX_TIMESTAMP) return undefined;
    const txn = this.#recent.get(startTs) ?? this.#begin(startTs, fields.context);
    if (call.method === "KVPessimisticRollback" && txn.wasChecked === true) return undefined;
    if (call.method !== "KvPrewrite") return txn;
    const { primaryLock, tryOnePc, useAsyncCommit, mutations, range } = call.request;
    if (range !== undefined) txn.deletedRange = { start: range.startKey, end: range.endKey };
    txn.primary = primaryLock;
    txn.firstValue ??= valueOf(call.request);
    txn.hasDeleted ||= mutations.some(({ op }) => op === Op.Del);
    txn.commitsByPrewrite = tryOnePc || useAsyncCommit;
    const written = mutations.filter(({ op }) => op !== Op.Lock && op !== Op.CheckNotExists);
    for (const { key } of written) if (txn.writes.size < MAX_KEYS) txn.writes.add(key);
    return txn;
  }

  /** For a request that the store has carried out. */
  noteSuccess(txn: Transaction, call: TikvCall, request: Request, response: unknown): void {
    const reply = { method: call.method, response } as TikvReply;
    txn.hasRead ||= isReadOrLock(request);
    if (call.method === "KvCommit") this.#commit(txn, call.request.commitVersion);
    else if (reply.method === "KvPrewrite") {
      const { onePcCommitTs, minCommitTs } = reply.response;
      if (onePcCommitTs > 0n) this.#commit(txn, onePcCommitTs);
      // The store has fallen back to two phases.
      else if (minCommitTs === 0n) txn.commitsByPrewrite = false;
    } else if (txn.reads.length < MAX_KEYS) {
      txn.reads.push(...rangesOf(call, request, response).slice(0, MAX_KEYS - txn.reads.length));
    }
  }

  /** The latest transactions whose commit has failed for their client. */
  unanswered(): readonly Transaction[] {
    return [...this.#recent.values()].filter(({ isAnswered }) => isAnswered === false);
  }

  /** The lines that describe the shortest cycle among the last commits, or none. */
  explain(keyText: (key: Key) => string, remedy: string = KEY_REMEDY): readonly string[] {
    const all = [...this.#committed.values()];
    const graph: graphs.Graph<Transaction> = new Map(all.map((one) => [one, new Map()]));
    const readers = all.map(readerOf);
    for (const writer of all) for (const reader of readers) addDependencies(graph, writer, reader);
    // Every cycle has a reader that commits after a write that it has missed.
    const [cycle] = all
      .filter((one) => [...graph.get(one)!.keys()].some((to) => to.commitTs! <= one.commitTs!))
      .map((start) => graphs.shortestCycle(graph, start))
      .filter((one) => one !== undefined)
      .sort((a, b) => a.length - b.length);
    if (cycle === undefined) return [];
    const withoutPrefix = (key: Key): string => keyText(key.slice(all[0]!.prefixBytes) as Key);
    const hasWritten = ({ writes }: Transaction, key: Key): boolean => writes.has(key);
    return [...graphs.explainCycle(cycle, ({ name }) => name, withoutPrefix, hasWritten), remedy];
  }

  #begin(startTs: bigint, context: Context | undefined): Transaction {
    const prefixBytes = prefixBytesOf(context);
    const name = `T${++this.#count}`;
    const txn: Transaction = {
      name,
      startTs,
      prefixBytes,
      attempts: 0,
      reads: [],
      writes: new Set(),
    };
    return remember(this.#recent, startTs, txn);
  }

  #commit(txn: Transaction, commitTs: bigint): void {
    txn.commitTs = commitTs;
    remember(this.#committed, txn.startTs, txn, MAX_COMMITTED);
  }
}

/** The keys that a read has covered. A query with a `LIMIT` may have read only a part of them. */
function rangesOf(call: TikvCall, { kind, keys, range }: Request, response: unknown): KeyRange[] {
  if (kind === "read") return keys.map((key) => ({ start: key, end: keyAfter(key) }));
  if (call.method === "Coprocessor") return [...call.request.ranges];
  if (call.method !== "KvScan") return [];
  const { pairs, hasMore } = response as ScanResponse;
  const last = pairs.at(-1)?.key;
  if (pairs.some(({ error }) => error !== undefined)) return [];
  if (pairs.length < call.request.limit && !hasMore) return [range!];
  if (last === undefined) return [];
  return [{ ...range!, ...(call.request.reverse ? { start: last } : { end: keyAfter(last) }) }];
}

/** Most reads are of single keys, and each written key of each transaction is looked up. */
function readerOf(txn: Transaction): Reader {
  const isSingle = ({ start, end }: KeyRange): boolean => end === keyAfter(start);
  const keys = new Set(txn.reads.filter(isSingle).map(({ start }) => start));
  const scans = txn.reads.filter((range) => !isSingle(range));
  const hasRead = (key: Key): boolean =>
    keys.has(key) || scans.some(({ start, end }) => inRange(key, start, end));
  return { txn, hasRead };
}

/** Under snapshot isolation, timestamps decide which writes a transaction has seen. */
function addDependencies(
  graph: graphs.Graph<Transaction>,
  from: Transaction,
  { txn: to, hasRead }: Reader,
): void {
  const add = (edge: graphs.Dependency<Transaction>): void => graphs.addDependency(graph, edge);
  for (const key of from.writes) {
    const isMissed = from.commitTs! > to.startTs;
    if (to.writes.has(key)) {
      if (from.commitTs! >= to.commitTs!) continue;
      add({ type: "write-write", from, to, key });
      // A pessimistic transaction may overwrite a value that its snapshot did not show.
      if (isMissed && hasRead(key)) add({ type: "read-write", from: to, to: from, key });
    } else if (hasRead(key)) {
      if (isMissed) add({ type: "read-write", from: to, to: from, key });
      else add({ type: "write-read", from, to, key });
    }
  }
}
