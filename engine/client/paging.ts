/** Scans of a range in pages, region after region, both ways. */
import { EMPTY_KEY, type Key, keyAfter, prefixEnd } from "../base/bytes.ts";
import { isEmptyRange, type KeyRange, within } from "../base/range.ts";
import type { KvPair } from "../protocol/gen/kvrpcpb.ts";
import { whole } from "./arguments.ts";
import type { Backoff } from "./backoff.ts";
import { type BytesLike, type KeyValue, keyOf, keyValue } from "./bytes.ts";
import { type Cluster, LAST_KEY, type Located } from "./cluster.ts";
import type { OptionRules } from "./options.ts";
import { ReplySizer } from "./reply-size.ts";

/** What a scan goes through, and how. */
export interface RangeOptions {
  /** Only keys that begin with it; `start` and `end` narrow the range further. */
  readonly prefix?: BytesLike;
  /** Inclusive; without it from the first key. */
  readonly start?: BytesLike;
  /** Exclusive; without it to the last key. */
  readonly end?: BytesLike;
  /** Most pairs that are given; without it all. */
  readonly limit?: number;
  /** From `end` down to `start`. */
  readonly reverse?: boolean;
  /** Values are empty then. */
  readonly keysOnly?: boolean;
  /** Most pairs of one request, 256 by default; pages of large values have fewer. */
  readonly pageSize?: number;
}

/** What is left of a scan. */
export interface PageRequest extends KeyRange {
  readonly reverse: boolean;
  /** Most pairs of the next page. */
  readonly limit: number;
  readonly keysOnly: boolean;
  /** Shared by the pages of one scan. */
  readonly sizer?: ReplySizer;
}

export interface Page {
  readonly pairs: readonly (readonly [Key, Uint8Array])[];
  /** Where the next page begins (forwards) or ends (in reverse); undefined after the last. */
  readonly next: Key | undefined;
}

interface ScanReply {
  readonly pairs: readonly KvPair[];
  /** The store ended the page early because of its size. */
  readonly hasMore: boolean;
}

/** Pairs of a page where nobody says otherwise. */
export const PAGE = 256;
const MAX_PAGE = 2 ** 32 - 1;

/** The pairs of a range, of which `ask` gives a page at a time. */
export async function* scan(
  cluster: Cluster,
  rules: OptionRules,
  options: RangeOptions,
  ask: (request: PageRequest) => Promise<Page>,
): AsyncGenerator<KeyValue, void, undefined> {
  cluster.options.check(options, rules);
  const { limit = Number.POSITIVE_INFINITY, pageSize = PAGE } = options;
  let left = limit === Number.POSITIVE_INFINITY ? limit : whole("limit", limit, 0);
  const page = whole("pageSize", pageSize, 1, MAX_PAGE);
  const { start = "", end = "", prefix = "" } = options;
  const first = keyOf(prefix);
  let rest: Omit<PageRequest, "limit"> = {
    ...within({ start: keyOf(start), end: keyOf(end) }, { start: first, end: prefixEnd(first) }),
    sizer: new ReplySizer(),
    reverse: options.reverse === true,
    keysOnly: options.keysOnly === true,
  };
  while (left > 0 && !isEmptyRange(rest)) {
    const { pairs, next } = await ask({ ...rest, limit: Math.min(left, page) });
    for (const [key, value] of pairs.slice(0, left)) yield keyValue(key, value);
    if (next === undefined) return;
    left -= pairs.length;
    rest = rest.reverse ? { ...rest, end: next } : { ...rest, start: next };
  }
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
  ) => Promise<ScanReply | undefined>,
): Promise<Page> {
  const { reverse, sizer = new ReplySizer() } = request;
  for (;;) {
    const located = reverse
      ? await cluster.locateBefore(backoff, request.end)
      : await cluster.locate(backoff, request.start);
    const { start, end } = within(request, located);
    const limit = Math.min(request.limit, sizer.maxPairs);
    let reply: ScanReply | undefined;
    try {
      // TiKV takes an empty start for the smallest key in reverse, too.
      reply = reverse
        ? await ask(located, end === EMPTY_KEY ? LAST_KEY : end, start, limit)
        : await ask(located, start, end, limit);
    } catch (error) {
      sizer.shrinkOrThrow(error, limit);
    }
    if (reply === undefined) continue;
    const { pairs: found, hasMore } = reply;
    sizer.observe(found);
    const pairs = found.map(({ key, value }) => [key, value] as const);
    const last = found.at(-1);
    if (last !== undefined && (hasMore || found.length >= limit)) {
      if (!reverse) return { pairs, next: keyAfter(last.key) };
      // Below the start there is nothing; an empty one must not come to mean "no bound".
      return { pairs, next: last.key === request.start ? undefined : last.key };
    }
    const isLast = reverse ? start === request.start : end === request.end;
    return { pairs, next: isLast ? undefined : reverse ? start : end };
  }
}
