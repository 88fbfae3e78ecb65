/** The model of the raw API: a map from column family and key to a value with an expiry time. */
import { EMPTY_KEY, inRange, type Key, keyFromBytes } from "../../../engine/base/bytes.ts";
import type {
  RawBatchScanRequest,
  RawCASRequest,
  RawGetRequest,
  RawScanRequest,
  RawScanResponse,
} from "../../../engine/protocol/gen/kvrpcpb.ts";
import type { Expected } from "./match.ts";
import type { Model } from "./search.ts";
import { coveredKeys, namedKeys, type StoreAttempt } from "./store-attempt.ts";

interface RawEntry {
  readonly value: string;
  /** In seconds; 0 for never. */
  readonly expiresAt: number;
}

export type RawState = ReadonlyMap<string, RawEntry>;

const FAMILIES: ReadonlySet<string> = new Set(["default", "lock", "write"]);
/** A lost request is executed within this time or never. */
const MAX_DELAY_MS = 15_000;
const NO_TTL: Expected = { error: /^ttl is not enabled/ };

/** `keys` are all keys in use, sorted. */
export function rawModel(keys: readonly Key[], hasTtl: boolean): Model<RawState, StoreAttempt> {
  return {
    initial: new Map(),
    isRead: ({ call }) => /Get|Scan|Checksum/.test(call.method),
    *transitions(state, attempt) {
      const lastMs = hasTtl
        ? Math.min(attempt.answeredMs, attempt.sentMs + MAX_DELAY_MS)
        : attempt.sentMs;
      for (let now = Math.floor(attempt.sentMs / 1000); now * 1000 <= lastMs; now++) {
        const execution = new Execution(state, attempt, keys, now, hasTtl);
        const expected = execution.run();
        yield { state: execution.state, expected };
      }
    },
  };
}

class Execution {
  state: RawState;
  readonly #attempt: StoreAttempt;
  /** The keys that lie in the region. */
  readonly #keys: readonly Key[];
  readonly #now: number;
  readonly #hasTtl: boolean;
  readonly #cf: string;

  constructor(
    state: RawState,
    attempt: StoreAttempt,
    keys: readonly Key[],
    now: number,
    hasTtl: boolean,
  ) {
    this.state = state;
    this.#attempt = attempt;
    this.#keys = keys.filter((key) => inRange(key, attempt.bounds.start, attempt.bounds.end));
    this.#now = now;
    this.#hasTtl = hasTtl;
    this.#cf = (attempt.call.request as Partial<RawGetRequest>).cf || "default";
  }

  run(): unknown {
    const { call } = this.#attempt;
    const { method, request } = call;
    if (namedKeys(call).some((key) => !this.#keys.includes(key)))
      return { regionError: { keyNotInRegion: {} } };
    if (!FAMILIES.has(this.#cf)) {
      const error = `invalid cf name: ${this.#cf}`;
      const pairs = [{ error: { abort: error } }];
      return method === "RawBatchGet"
        ? { pairs }
        : method.endsWith("Scan")
          ? { kvs: pairs }
          : { error };
    }
    switch (method) {
      case "RawGet":
        return { value: this.#get(request.key)?.value, notFound: !this.#get(request.key) };
      case "RawGetKeyTTL": {
        const entry = this.#get(request.key);
        return entry
          ? { ttl: BigInt(entry.expiresAt && entry.expiresAt - this.#now) }
          : { notFound: true };
      }
      case "RawBatchGet": {
        const all = this.#scan({});
        return { pairs: request.keys.flatMap((key) => all.filter((pair) => pair.key === key)) };
      }
      case "RawScan": {
        const { kvs, hasMore } = this.#attempt.response as RawScanResponse;
        const isPage = hasMore && request.pageBytes > 0 && kvs.length > 0;
        return {
          kvs: this.#scan(request).slice(0, isPage ? kvs.length : undefined),
          hasMore: isPage,
        };
      }
      case "RawBatchScan":
        return { kvs: this.#batchScan(request) };
      case "RawChecksum": {
        const texts = request.ranges
          .flatMap((range) => this.#scan(range))
          .map(({ key, value }) => key + value);
        const checksum = texts.reduce((sum, text) => sum ^ crc64Xz(text), 0n);
        return { checksum, totalKvs: texts.length, totalBytes: texts.join("").length };
      }
      case "RawPut":
        return this.#put([request], [request.ttl]);
      case "RawBatchPut":
        return this.#put(request.pairs, request.ttls);
      case "RawCompareAndSwap":
        return this.#swap(request);
      default:
        if (method === "RawBatchDelete" && request.keys.length === 0)
          return { error: /^an empty request/ };
        for (const key of coveredKeys(this.#attempt, this.#keys)) this.#set(key, undefined);
        return {};
    }
  }

  #get(key: Key): RawEntry | undefined {
    const entry = this.state.get(`${this.#cf} ${key}`);
    return this.#now < (entry?.expiresAt || Infinity) ? entry : undefined;
  }

  #set(key: Key, entry: RawEntry | undefined): void {
    const name = `${this.#cf} ${key}`;
    const entries = [...this.state].filter(([other]) => other !== name);
    if (entry !== undefined) entries.push([name, entry]);
    this.state = new Map(entries.sort(([a], [b]) => (a < b ? -1 : 1)));
  }

  #scan(scan: Partial<RawScanRequest>): (RawEntry & { key: Key })[] {
    const { startKey = EMPTY_KEY, endKey = EMPTY_KEY } = scan;
    const keys = scan.reverse
      ? this.#keys.filter((key) => key >= endKey && key < startKey).reverse()
      : this.#keys.filter((key) => inRange(key, startKey, endKey));
    const pairs = keys.flatMap((key) => {
      const entry = this.#get(key);
      return entry
        ? [
            {
              key,
              value: scan.keyOnly ? "" : entry.value,
              expiresAt: scan.withExpiry ? entry.expiresAt : 0,
            },
          ]
        : [];
    });
    return pairs.slice(0, scan.limit);
  }

  #batchScan({ ranges, reverse, keyOnly, eachLimit: limit }: RawBatchScanRequest): unknown[] {
    const closed = ranges.map(({ startKey, endKey }, i) => ({
      startKey,
      endKey: endKey || (ranges[i + 1]?.startKey ?? EMPTY_KEY),
    }));
    const isInvalid = closed.some(
      ({ startKey, endKey }) =>
        endKey !== "" && (reverse ? startKey <= endKey : startKey >= endKey),
    );
    if (isInvalid) return [{ error: { abort: "Invalid KeyRange" } }];
    return closed.flatMap((range) => this.#scan({ ...range, reverse, keyOnly, limit }));
  }

  #put(
    pairs: readonly { key: Key; value: Uint8Array; expiresAt?: number }[],
    ttls: readonly bigint[],
  ): Expected {
    if (![0, 1, pairs.length].includes(ttls.length)) return { error: /^the number of ttls/ };
    const expiries = pairs.map(({ expiresAt }, i) => {
      const ttl = Number(ttls[i] ?? ttls[0] ?? 0n);
      return expiresAt || (ttl && this.#now + ttl);
    });
    if (!this.#hasTtl && expiries.some((at) => at > 0)) return NO_TTL;
    for (const [i, { key, value }] of pairs.entries())
      this.#set(key, { value: keyFromBytes(value), expiresAt: expiries[i]! });
    return {};
  }

  #swap(request: RawCASRequest): Expected {
    if (!this.#hasTtl && request.ttl > 0n) return NO_TTL;
    const previousValue = this.#get(request.key)?.value;
    const succeed =
      previousValue ===
      (request.previousNotExist ? undefined : keyFromBytes(request.previousValue));
    if (succeed && request.delete) this.#set(request.key, undefined);
    else if (succeed) this.#put([request], [request.ttl]);
    return { succeed, previousValue, previousNotExist: previousValue === undefined };
  }
}

function crc64Xz(text: string): bigint {
  const ones = 2n ** 64n - 1n;
  let crc = ones;
  for (let i = 0; i < text.length; i++) {
    crc ^= BigInt(text.charCodeAt(i));
    for (let bit = 0; bit < 8; bit++) crc = (crc >> 1n) ^ ((crc & 1n) * 0xc96c5795d7870f42n);
  }
  return crc ^ ones;
}
