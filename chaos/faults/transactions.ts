/** What the relay has seen of the latest transactions, and the cycles among them. */
import { EMPTY_KEY, inRange, type Key, keyAfter } from "../../engine/base/bytes.ts";
import { MAX_TIMESTAMP } from "../../engine/base/timestamp.ts";
import type { KeyRange } from "../../engine/base/range.ts";
import { Op } from "../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall, TikvReply } from "../../engine/protocol/services.ts";
import { printable } from "../../runtime/printable.ts";
import { clientKeyText } from "../../sim/base/trace/key-text.ts";
import type { Request } from "../../sim/frontends/simulation/calls/requests.ts";
import {
  addDependency,
  explainCycle,
  type Graph,
  shortestCycle,
} from "../../simhost/simulation/report/dependencies.ts";

/** Mutable. */
export interface Transaction {
  readonly name: string;
  readonly startTs: bigint;
  primary: Key | undefined;
  /** Whether its prewrites commit it: in one phase, or asynchronously. */
  commitsByPrewrite: boolean;
  commitTs: bigint | undefined;
  /** Whether the client has had the store's last word on its commit. */
  isAnswered: boolean;
  hasRead: boolean;
  readonly reads: KeyRange[];
  readonly writes: Set<Key>;
}

const MAX_TRANSACTIONS = 4096;
const MAX_COMMITTED = 500;
/** Further reads and writes of a transaction are not recorded. */
const MAX_KEYS = 64;
const MAX_KEY_TEXT = 100;

export function keyText(key: Key): string {
  const text = printable(clientKeyText(key));
  return text.length > MAX_KEY_TEXT ? `${text.slice(0, MAX_KEY_TEXT)}…` : text;
}

/** Sets an entry, and drops the oldest one beyond `limit`. */
export function remember<K, V>(map: Map<K, V>, key: K, value: V, limit: number): V {
  map.set(key, value);
  if (map.size > limit) map.delete(map.keys().next().value as K);
  return value;
}

export class Transactions {
  readonly #recent = new Map<bigint, Transaction>();
  readonly #committed = new Map<bigint, Transaction>();
  #count = 0;

  /** The transaction or snapshot that sends `call`. */
  of(call: TikvCall): Transaction | undefined {
    // Other clients send these about a transaction that is not theirs.
    if (/Resolve|Cleanup|Check/.test(call.method)) return undefined;
    const fields = call.request as { startVersion?: bigint; version?: bigint };
    const startTs = fields.startVersion ?? fields.version;
    if (typeof startTs !== "bigint" || startTs === MAX_TIMESTAMP) return undefined;
    const txn = this.#recent.get(startTs) ?? this.#begin(startTs);
    if (call.method !== "KvPrewrite") return txn;
    const { primaryLock, tryOnePc, useAsyncCommit, mutations } = call.request;
    txn.primary = primaryLock;
    txn.commitsByPrewrite = tryOnePc || useAsyncCommit;
    for (const { op, key } of mutations)
      if (op !== Op.Lock && op !== Op.CheckNotExists && txn.writes.size < MAX_KEYS)
        txn.writes.add(key);
    return txn;
  }

  /** For a request that the store has carried out. */
  noteSuccess(txn: Transaction, call: TikvCall, request: Request, response: unknown): void {
    const reply = { method: call.method, response } as TikvReply;
    txn.hasRead ||= /read|scan|lock/.test(request.kind);
    if (call.method === "KvCommit") this.#commit(txn, call.request.commitVersion);
    else if (reply.method === "KvPrewrite") {
      const { onePcCommitTs, minCommitTs } = reply.response;
      if (onePcCommitTs > 0n) this.#commit(txn, onePcCommitTs);
      // The store has fallen back to two phases.
      else if (minCommitTs === 0n) txn.commitsByPrewrite = false;
    } else if (request.kind === "read") {
      for (const key of request.keys.slice(0, MAX_KEYS - txn.reads.length))
        txn.reads.push({ start: key, end: keyAfter(key) });
    } else if (
      call.method === "KvScan" &&
      reply.method === "KvScan" &&
      txn.reads.length < MAX_KEYS
    ) {
      const { pairs, hasMore } = reply.response;
      const { start, end } = request.range!;
      const last = pairs.at(-1)?.key ?? EMPTY_KEY;
      if (pairs.some(({ error }) => error !== undefined)) return;
      if (pairs.length < call.request.limit && !hasMore) txn.reads.push({ start, end });
      else if (last !== EMPTY_KEY)
        txn.reads.push(
          call.request.reverse ? { start: last, end } : { start, end: keyAfter(last) },
        );
    }
  }

  /** The lines that describe the shortest cycle among the last commits, or none. */
  explain(): readonly string[] {
    const all = [...this.#committed.values()];
    const graph: Graph<Transaction> = new Map(all.map((one) => [one, new Map()]));
    for (const writer of all) {
      for (const other of all) {
        const isEarlier = writer.commitTs! < other.commitTs!;
        const wasSeen = writer.commitTs! <= other.startTs;
        for (const key of writer.writes) {
          if (other.writes.has(key)) {
            if (isEarlier)
              addDependency(graph, { type: "write-write", from: writer, to: other, key });
          } else if (other.reads.some(({ start, end }) => inRange(key, start, end))) {
            if (wasSeen) addDependency(graph, { type: "write-read", from: writer, to: other, key });
            else addDependency(graph, { type: "read-write", from: other, to: writer, key });
          }
        }
      }
    }
    // Every cycle has a reader that commits after a write that it has missed.
    const [cycle] = all
      .filter((one) => [...graph.get(one)!.keys()].some((to) => to.commitTs! <= one.commitTs!))
      .map((start) => shortestCycle(graph, start))
      .filter((one) => one !== undefined)
      .sort((a, b) => a.length - b.length);
    if (cycle === undefined) return [];
    return [
      ...explainCycle(
        cycle,
        ({ name }) => name,
        keyText,
        ({ writes }, key) => writes.has(key),
      ),
      "  To prevent this, lock the keys that a decision depends on, or write a common key.",
    ];
  }

  #begin(startTs: bigint): Transaction {
    const txn: Transaction = {
      name: `T${++this.#count}`,
      startTs,
      primary: undefined,
      commitsByPrewrite: false,
      commitTs: undefined,
      isAnswered: false,
      hasRead: false,
      reads: [],
      writes: new Set(),
    };
    return remember(this.#recent, startTs, txn, MAX_TRANSACTIONS);
  }

  #commit(txn: Transaction, commitTs: bigint): void {
    txn.commitTs = commitTs;
    remember(this.#committed, txn.startTs, txn, MAX_COMMITTED);
  }
}
