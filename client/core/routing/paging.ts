/** Scans of a range in pages, region after region, both ways. */
import { EMPTY_KEY, type Key, keyAfter, prefixEnd } from "../../../engine/base/bytes.ts";
import { hullOf, isEmptyRange, type KeyRange, within } from "../../../engine/base/range.ts";
import type { KvPair } from "../../../engine/protocol/gen/kvrpcpb.ts";
import { isAbsent, whole } from "../arguments.ts";
import type { Backoff } from "../calls/backoff.ts";
import { type BytesLike, type KeyValue, keyOf, type Pair, userPair } from "../bytes.ts";
import { type Cluster, LAST_KEY, type Located } from "./cluster.ts";
import { ClientError } from "../errors.ts";
import type { OptionRules } from "../options.ts";
import { endsAtRawKey, isOnTikv, keyBefore } from "./raw-borders.ts";
import { ReplySizer } from "./reply-size.ts";

/** The range of a scan, its order and its limits. */
export interface RangeOptions {
  /** Only keys that begin with it; `start` and `end` narrow the range further. Not undefined. */
  readonly prefix?: BytesLike;
  /** Inclusive; without it from the first key. */
  readonly start?: BytesLike | undefined;
  /** Exclusive; without it to the last key. */
  readonly end?: BytesLike | undefined;
  /**
   * Continues after this key, the last one of the previous page: with greater keys, or with lesser
   * ones in a reverse scan. Undefined for the first page.
   */
  readonly after?: BytesLike | undefined;
  /** The most pairs that the scan returns. By default it has no limit. */
  readonly limit?: number | undefined;
  /** Scans from `end` down to `start`. */
  readonly reverse?: boolean | undefined;
  /** Values are empty then. */
  readonly keysOnly?: boolean | undefined;
  /** The most pairs that one request fetches: 256 by default, and fewer if values are large. */
  readonly pageSize?: number | undefined;
}

/** What is left of a scan. */
export interface PageRequest extends KeyRange {
  readonly reverse: boolean;
  /** Most pairs of the next page. */
  readonly limit: number;
  readonly keysOnly: boolean;
  /** Shared by the pages of one scan. */
  readonly sizer?: ReplySizer;
  readonly counting?: Counting | undefined;
}

/** Asks a store to omit the pairs between a page's first and last. An older one returns them. */
export interface Counting {
  /** `countLimit` and `pageBytes` bound the whole page, including its omitted pairs. */
  readonly countLimit: number;
  readonly pageBytes?: number;
}

/** The result of one request of a scan. */
export interface Page {
  /** In the order of the scan. */
  readonly pairs: readonly Pair[];
  /** Where the next page begins (forwards) or ends (in reverse); undefined after the last. */
  readonly next: Key | undefined;
  /** The number of pairs that the store has only counted. */
  readonly omitted?: number | undefined;
}

export interface ScanReply {
  readonly pairs: readonly KvPair[];
  /** The store ended the page early because of its size. */
  readonly hasMore?: boolean;
  readonly omitted?: number;
}

/** Pairs of a page where nobody says otherwise. */
export const PAGE = 256;
const MAX_PAGE = 2 ** 32 - 1;
/** A store counts so many pairs in the time in which it would send one. */
const COUNTED_PER_PAIR = 8;

const PAGES = Symbol("pages");

/**
 * The pairs of a range, of which `ask` gives a page at a time. `observe` is told the part of the
 * range whose content the caller has learned: up to the pair that it is about to get, or all of it.
 */
export function scan(
  cluster: Cluster,
  rules: OptionRules,
  options: RangeOptions,
  ask: (request: PageRequest) => Promise<Page>,
  observe?: (range: KeyRange) => void,
): AsyncGenerator<KeyValue, void, undefined> {
  const pages = new Pages(cluster, rules, options, ask, observe);
  return Object.defineProperty(pages.rows, PAGES, { value: pages });
}

/** The pages of an unused result of `scan`, which nobody else may hold. */
export const pagesOf = (rows: object): Pages => Reflect.get(rows, PAGES) as Pages;

/** One scan. It checks its options when the first page is asked for. */
export class Pages {
  readonly rows: AsyncGenerator<KeyValue, void, undefined> = this.#rows();
  #hasBegun = false;
  readonly #cluster: Cluster;
  readonly #rules: OptionRules;
  readonly #options: RangeOptions;
  readonly #ask: (request: PageRequest) => Promise<Page>;
  readonly #observe: ((range: KeyRange) => void) | undefined;
  #range: KeyRange = NO_KEYS;
  /** Undefined after the last page. Its limit is the size of a page. */
  #rest: PageRequest | undefined;
  #reverse = false;
  /** The pairs that the limit still allows. */
  #left = 0;

  constructor(
    cluster: Cluster,
    rules: OptionRules,
    options: RangeOptions,
    ask: (request: PageRequest) => Promise<Page>,
    observe: ((range: KeyRange) => void) | undefined,
  ) {
    this.#cluster = cluster;
    this.#rules = rules;
    this.#options = options;
    this.#ask = ask;
    this.#observe = observe;
  }

  /** The next page, which may be empty, or undefined at the end. */
  next(): Promise<readonly Pair[]> | undefined {
    return this.#hasRest() ? this.#read(undefined, pairsOf) : undefined;
  }

  /** As `next`, but the page may omit pairs. */
  nextCounted(counting: Counting): Promise<Page> | undefined {
    return this.#hasRest() ? this.#read(counting, (page) => page) : undefined;
  }

  /** The number of the pairs that are left. */
  async count(): Promise<number> {
    let count = 0;
    while (this.#hasRest()) {
      // Stores count only forwards. Without a limit, the direction makes no difference.
      if (this.#left === Infinity)
        this.#rest = { ...this.#rest!, reverse: (this.#reverse = false) };
      const countLimit = Math.min(this.#left, COUNTED_PER_PAIR * this.#rest!.limit, MAX_PAGE);
      const { pairs, omitted = 0 } = await this.#read({ countLimit }, (page) => page);
      if (pairs.length > 0) this.observeUpTo(pairs.at(-1)!.key);
      count += pairs.length + omitted;
    }
    return count;
  }

  /** Call it before each pair of a page is given to the application. */
  observeUpTo(key: Key): void {
    const range = this.#range;
    this.#observe?.(this.#reverse ? { ...range, start: key } : { ...range, end: keyAfter(key) });
  }

  async *#rows(): AsyncGenerator<KeyValue, void, undefined> {
    for (let page; (page = this.next()) !== undefined;) {
      for (const pair of await page) {
        this.observeUpTo(pair.key);
        yield userPair(pair);
      }
    }
  }

  #hasRest(): boolean {
    if (!this.#hasBegun) this.#begin();
    if (this.#left <= 0) return false;
    if (this.#rest !== undefined && !isEmptyRange(this.#rest)) return true;
    this.#observe?.(this.#range);
    return false;
  }

  #begin(): void {
    this.#hasBegun = true;
    const options = this.#options;
    this.#cluster.options.check(options, this.#rules);
    const { limit = Number.POSITIVE_INFINITY, pageSize = PAGE } = options;
    const left = limit === Number.POSITIVE_INFINITY ? limit : whole("limit", limit, 0);
    const page = whole("pageSize", pageSize, 1, MAX_PAGE);
    const range = rangeOf(options);
    if (isEmptyRange(range)) return;
    const reverse = options.reverse === true;
    const keysOnly = options.keysOnly === true;
    const { start, end } = range;
    this.#rest = { start, end, sizer: new ReplySizer(), reverse, keysOnly, limit: page };
    this.#range = range;
    this.#reverse = reverse;
    this.#left = left;
  }

  async #read<T>(counting: Counting | undefined, resultOf: (page: Page) => T): Promise<T> {
    const [rest, left] = [this.#rest!, this.#left];
    const request = { ...rest, limit: Math.min(left, rest.limit), counting };
    const page = await this.#cluster.trace("scan", undefined, () => this.#ask(request));
    const { pairs, next, omitted = 0 } = page;
    this.#left -= pairs.length + omitted;
    if (next === undefined) this.#rest = undefined;
    else this.#rest = rest.reverse ? { ...rest, end: next } : { ...rest, start: next };
    return resultOf(pairs.length > left ? { pairs: pairs.slice(0, left), next } : page);
  }
}

const pairsOf = ({ pairs }: Page): readonly Pair[] => pairs;

const NO_KEYS = hullOf([]);

const INVERTED = "start is above end: start is the lower bound, also in a reverse scan";

export function rangeOf(options: RangeOptions): KeyRange {
  const { prefix = "", after } = options;
  const bounds = { start: keyOf(options.start ?? ""), end: keyOf(options.end ?? "") };
  if (bounds.end !== EMPTY_KEY && bounds.start > bounds.end)
    throw new ClientError("misuse", INVERTED);
  const first = keyOf(prefix);
  const range = within(bounds, { start: first, end: prefixEnd(first) });
  if (after === undefined || isAbsent(after)) return range;
  const last = keyOf(after);
  if (options.reverse !== true) return within(range, { start: keyAfter(last), end: EMPTY_KEY });
  return last === EMPTY_KEY ? NO_KEYS : within(range, { start: EMPTY_KEY, end: last });
}

/**
 * One page, of one region. `ask` gives the pairs between two keys of the region, which stand as the
 * protocol has them: in reverse, the start is the upper one. Where it gives undefined, the region
 * is looked up again.
 */
export async function pageOf(
  cluster: Cluster,
  backoff: Backoff,
  request: PageRequest,
  ask: (
    located: Located,
    startKey: Key,
    endKey: Key,
    limit: number,
    reverse: boolean,
  ) => Promise<ScanReply | undefined>,
): Promise<Page> {
  const { reverse, sizer = new ReplySizer() } = request;
  for (;;) {
    const located = reverse
      ? await cluster.locateBefore(backoff, request.end)
      : await cluster.locate(backoff, request.start);
    const { start, end } = within(request, located);
    const limit = Math.min(request.limit, sizer.maxPairs);
    const isOpen =
      end === located.end &&
      endsAtRawKey(cluster, located) &&
      (await isOnTikv(cluster, backoff, located));
    let reply: ScanReply | undefined;
    try {
      if (isOpen && reverse) {
        // A reverse scan needs an upper bound, so the region's last possible key is read forwards.
        const from = start > keyBefore(end) ? start : keyBefore(end);
        const top = await ask(located, from, EMPTY_KEY, limit, false);
        if (top === undefined) continue;
        return { pairs: top.pairs, next: from === request.start ? undefined : from };
      }
      // TiKV takes an empty start for the smallest key in reverse, too.
      reply = reverse
        ? await ask(located, end === EMPTY_KEY ? LAST_KEY : end, start, limit, true)
        : await ask(located, start, isOpen ? EMPTY_KEY : end, limit, false);
    } catch (error) {
      sizer.shrinkOrThrow(error, limit);
    }
    if (reply === undefined) continue;
    const { pairs, hasMore, omitted } = reply;
    sizer.observe(pairs);
    const last = pairs.at(-1);
    if (last !== undefined && (hasMore === true || pairs.length >= limit)) {
      if (!reverse) return { pairs, omitted, next: keyAfter(last.key) };
      // Below the start there is nothing; an empty one must not come to mean "no bound".
      return { pairs, next: last.key === request.start ? undefined : last.key };
    }
    const isLast = reverse ? start === request.start : end === request.end;
    return { pairs, omitted, next: isLast ? undefined : reverse ? start : end };
  }
}
