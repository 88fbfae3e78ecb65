/**
 * The loops by which TiKV's clients scan, with their defects. They read keys that never change and
 * lie above all others, so a scan that does not fail has one right result.
 */
import { EMPTY_KEY, type Key, keyAfter, keyToBytes } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import { ClientError } from "../../../client/core/errors.ts";
import { Cluster, REPEATABLE, type ResponseOf } from "../../../client/core/routing/cluster.ts";
import type { Traits } from "../../../engine/protocol/clients.ts";
import { type Context, KvPair } from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { TikvCall } from "../../../engine/protocol/services.ts";
import { chance, pick, type Random } from "../../base/random.ts";
import { endpointsOf } from "../../kernel/endpoints.ts";
import { backoffOf, callOf, commit, expect, type Fields, send, withTikv } from "../calls.ts";
import { failureOf, TIMEOUT } from "../library.ts";
import { ALL_TRAITS, CHECK, FORK, JAVA, LATER_RUST, PYTHON, RUST, type Stage } from "./clients.ts";

/** Each is a raw key. With `/t` appended it is the key of a transaction. */
export const KEYS: readonly Key[] = Array.from({ length: 10 }, (_, digit) => `z${digit}` as Key);
const TRANSACTIONAL = KEYS.map((key) => `${key}/t` as Key);
/** The client's timeout. */
const OPTIONS = { timeoutMs: 2000, signal: undefined };
const JAVA_BATCH = 3;
/** A scan that asks more regions is going round in circles. */
const MAX_REQUESTS = 64;

interface Query extends KeyRange {
  readonly limit: number;
  readonly reverse: boolean;
}

/** A route as the client has cached it. */
interface Route extends KeyRange {
  readonly address: string;
  readonly context: Context;
}

export class Scans {
  readonly #stage: Stage;
  /** Python renews a route only when another call fails on it. */
  #routes: readonly Route[] = [];
  /** A client with Python's headers, whose last call is kept in `#sent`. */
  readonly #python: Cluster;
  #sent: { readonly address: string; readonly call: TikvCall } | undefined;

  constructor(stage: Stage) {
    this.#stage = stage;
    const { ports } = stage.clusterOf(PYTHON);
    const noting = withTikv(ports, (address, call, options) => {
      this.#sent = { address, call };
      return ports.transport.tikv(address, call, options);
    });
    this.#python = new Cluster(noting, endpointsOf(stage.world), "raw");
  }

  async write(): Promise<void> {
    for (const key of KEYS) {
      const pairs = [KvPair.make({ key, value: keyToBytes(key) })];
      await send(this.#python, key, "RawBatchPut", { pairs });
    }
    await commit(
      this.#stage.txn,
      TRANSACTIONAL.map((key) => [key, "v"]),
    );
  }

  async python(random: Random): Promise<void> {
    if (chance(random, 100_000)) this.#routes = [];
    const query = { ...queryOf(random), reverse: false };
    const found: Key[] = [];
    for (let { start } = query; found.length < query.limit;) {
      const { address, context, end } = await this.#routeOf(start);
      const fields = { startKey: start, endKey: query.end, limit: query.limit - found.length };
      const call = callOf("RawScan", context, fields);
      const answer = await this.#python.ports.transport.tikv(address, call, OPTIONS);
      if (!answer.ok) throw new ClientError("refused", answer.message);
      if (answer.reply.method === "RawScan") found.push(...keysOf(answer.reply.response.kvs));
      if (end === EMPTY_KEY || (query.end !== EMPTY_KEY && query.end <= end)) break;
      start = end;
    }
    this.#expect("Python", query, found, KEYS);
  }

  rust(random: Random): Promise<void> {
    return this.#rustLoop(queryOf(random), pick(random, [RUST, RUST, LATER_RUST]));
  }

  /** Rust's loop without compression. With Python's headers, a scan without an end is not right. */
  fork(random: Random): Promise<void> {
    const query = queryOf(random);
    const isOpen = query.end === EMPTY_KEY && !query.reverse;
    return this.#rustLoop(query, pick(random, [FORK, isOpen ? FORK : PYTHON]));
  }

  /** The Rust client's scan, which asks the regions from the lowest up, even in reverse. */
  async #rustLoop(query: Query, traits: Traits): Promise<void> {
    const { end, limit, reverse } = query;
    const found: Key[] = [];
    for (
      let [start, asked] = [query.start, 0];
      found.length < limit && asked < MAX_REQUESTS;
      asked++
    ) {
      const [startKey, endKey] = reverse ? [end, start] : [start, end];
      const fields = { startKey, endKey, reverse, limit: limit - found.length };
      const [{ kvs }, next] = await this.#ask(traits, start, "RawScan", fields);
      found.push(...keysOf(kvs));
      const goesOn = traits === LATER_RUST && !reverse && end === EMPTY_KEY && next !== EMPTY_KEY;
      if (end <= next && !goesOn) break;
      start = next;
    }
    this.#expect("Rust", query, found, KEYS);
  }

  /** Downwards from the top, with one request for each region. */
  async rustSnapshot(random: Random): Promise<void> {
    const query = { start: pick(random, KEYS), end: EMPTY_KEY, limit: 100, reverse: true };
    const version = await this.#stage.txn.timestamp(TIMEOUT);
    const found: Key[] = [];
    for (let { start } = query; start !== EMPTY_KEY;) {
      const fields = (startKey: Key) => ({
        startKey,
        endKey: start,
        reverse: true,
        limit: 100,
        version,
      });
      const [{ pairs, error }, next] = await this.#ask(RUST, start, "KvScan", fields);
      if (error !== undefined) return;
      found.unshift(...keysOf(pairs));
      start = next;
    }
    this.#expect("Rust's snapshot", query, found, TRANSACTIONAL);
  }

  /** Without an end, it drops the reply that takes it past the last region. */
  async java(random: Random): Promise<void> {
    const query = { start: pick(random, KEYS), end: EMPTY_KEY, limit: 100, reverse: false };
    const version = await this.#stage.txn.timestamp(TIMEOUT);
    const found: Key[] = [];
    for (let { start } = query; ;) {
      const fields = { startKey: start, limit: JAVA_BATCH, version };
      const [{ pairs, error }, next] = await this.#ask(JAVA, start, "KvScan", fields);
      if (error !== undefined) return;
      const keys = keysOf(pairs);
      start = keys.length < JAVA_BATCH ? next : keyAfter(keys.at(-1)!);
      if (start === EMPTY_KEY) break;
      found.push(...keys);
    }
    this.#expect("Java", query, found, TRANSACTIONAL);
  }

  /** The same scan with the headers of each defective client. */
  async correct(random: Random): Promise<void> {
    // A whole range from the lowest key has the most borders, where the protections act.
    const whole = { start: KEYS[0]!, end: EMPTY_KEY, limit: 12, reverse: chance(random, 500_000) };
    const query = pick(random, [queryOf(random), whole]);
    const isRaw = chance(random, 750_000);
    // As in TiKV, the empty key means the top only for clients that are known to mean it.
    const isFromTop = query.reverse && query.end === EMPTY_KEY;
    const scans = ALL_TRAITS.filter((traits) => !isFromTop || traits.scansDownFromEmptyKey).map(
      (traits) => failureOf(this.#correctLoop(query, traits, isRaw)),
    );
    await Promise.all(scans);
  }

  /** A loop without a defect, as client-go's. */
  async #correctLoop(query: Query, traits: Traits, isRaw: boolean): Promise<void> {
    const { limit, reverse } = query;
    const version = isRaw ? 0n : await this.#stage.txn.timestamp(TIMEOUT);
    const cluster = this.#stage.clusterOf(traits, isRaw ? "raw" : "transactional");
    const backoff = backoffOf(cluster);
    const found: Key[] = [];
    for (let { start, end } = query; found.length < limit;) {
      const located = await (reverse
        ? cluster.locateBefore(backoff, end)
        : cluster.locate(backoff, start));
      // Only a transactional scan must stay in its region.
      const low = !isRaw && start < located.start ? located.start : start;
      const high = !isRaw && located.end !== EMPTY_KEY && end > located.end ? located.end : end;
      const [startKey, endKey] = reverse ? [high, low] : [low, high];
      const fields = { startKey, endKey, reverse, limit: limit - found.length };
      const sent = await cluster.sendTo<"RawScan" | "KvScan">(backoff, located, REPEATABLE, (at) =>
        isRaw ? callOf("RawScan", at, fields) : callOf("KvScan", at, { ...fields, version }),
      );
      if (sent.type === "moved") continue;
      const { response } = sent;
      if ("pairs" in response && response.error !== undefined) return;
      found.push(...keysOf("kvs" in response ? response.kvs : response.pairs));
      const isLast = located.end === EMPTY_KEY || (end !== EMPTY_KEY && end <= located.end);
      if (reverse ? located.start <= start : isLast) break;
      if (reverse) end = located.start;
      else start = located.end;
    }
    this.#expect("a correct client", query, found, isRaw ? KEYS : TRANSACTIONAL);
  }

  /** Follows region errors. Returns the response, and the end of the region that has given it. */
  async #ask<M extends "RawScan" | "KvScan">(
    traits: Traits,
    key: Key,
    method: M,
    fields: Fields<M> | ((end: Key) => Fields<M>),
  ): Promise<[ResponseOf<M>, Key]> {
    const cluster = this.#stage.clusterOf(traits, method === "RawScan" ? "raw" : "transactional");
    for (const backoff = backoffOf(cluster); ;) {
      const located = await cluster.locate(backoff, key);
      const sent = await cluster.sendTo<M>(backoff, located, REPEATABLE, (context) =>
        callOf(method, context, typeof fields === "function" ? fields(located.end) : fields),
      );
      if (sent.type === "reply") return [sent.response, located.end];
    }
  }

  async #routeOf(key: Key): Promise<Route> {
    const cached = this.#routes.find(
      ({ start, end }) => start <= key && (end === EMPTY_KEY || key < end),
    );
    if (cached !== undefined) return cached;
    const [cluster, backoff] = [this.#python, backoffOf(this.#python)];
    const located = await cluster.locate(backoff, key);
    const sent = await cluster.sendTo(backoff, located, REPEATABLE, (context) =>
      callOf("RawGet", context, { key }),
    );
    const { address, call } = this.#sent!;
    if (sent.type === "moved" || call.method !== "RawGet") return this.#routeOf(key);
    const route = {
      start: located.start,
      end: located.end,
      address,
      context: call.request.context!,
    };
    this.#routes = [route, ...this.#routes];
    return route;
  }

  #expect(client: string, query: Query, found: readonly Key[], all: readonly Key[]): void {
    const { start, end, limit, reverse } = query;
    const inside = all.filter((key) => key >= start && (end === EMPTY_KEY || key < end));
    const expected = (reverse ? inside.toReversed() : inside).slice(0, limit);
    const problem = `finds ${found.join()} by a scan of ${client}, not ${expected.join()}`;
    expect(this.#stage, CHECK, found.join() === expected.join(), problem);
  }
}

function queryOf(random: Random): Query {
  const start = pick(random, KEYS);
  const above = pick(random, [...KEYS.filter((key) => key > start), "zz" as Key]);
  const end = pick(random, [above, above, EMPTY_KEY]);
  return { start, end, limit: pick(random, [1, 3, 12]), reverse: chance(random, 300_000) };
}

/** A key that is still locked ends the scan. */
function keysOf(pairs: readonly KvPair[]): Key[] {
  if (pairs.some(({ error }) => error !== undefined))
    throw new ClientError("refused", "a key is locked");
  return pairs.map(({ key }) => key);
}
