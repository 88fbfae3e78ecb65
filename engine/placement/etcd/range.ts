/** Reads of the etcd store: ranges at the current or a past revision, and comparisons. */
import { compareBytes, EMPTY_BYTES, inRange, type Key, keyFromBytes } from "../../base/bytes.ts";
import * as tree from "../../base/tree.ts";
import {
  Compare_CompareResult as Result,
  Compare_CompareTarget as Target,
  RangeRequest_SortOrder as SortOrder,
  RangeRequest_SortTarget as SortTarget,
  ResponseHeader,
} from "../../protocol/gen/etcdserverpb.ts";
import type { Compare, RangeRequest, RangeResponse } from "../../protocol/gen/etcdserverpb.ts";
import { KeyValue } from "../../protocol/gen/mvccpb.ts";
import { COMPACTED, type EtcdError, FUTURE } from "./errors.ts";
import { KEY_OVERHEAD_BYTES } from "./limits.ts";
import { type EtcdStore, eventsFrom, type KeySpan, pairBytes, rangeOf } from "./store.ts";

export interface ReadCost {
  readBytes: number;
}

/** The keys of `span` in ascending order, as they were at `revision`. */
export function scan(
  store: EtcdStore,
  span: KeySpan,
  cost: ReadCost,
  revision: number = store.revision,
): KeyValue[] {
  const { start, end } = rangeOf(span);
  const keys = tree.edit(store.keys);
  const undone = new Set<Key>();
  for (const { kv, prevKv } of eventsFrom(store, revision + 1)) {
    cost.readBytes += KEY_OVERHEAD_BYTES;
    if (!inRange(kv.key, start, end) || undone.has(kv.key)) continue;
    undone.add(kv.key);
    if (prevKv === undefined) keys.remove(kv.key);
    else keys.set(kv.key, prevKv);
  }
  const pairs = Array.from(tree.entries(keys.done(), start, end), ([, pair]) => pair);
  for (const pair of pairs) cost.readBytes += pairBytes(pair);
  return pairs;
}

export function readRange(
  store: EtcdStore,
  request: RangeRequest,
  cost: ReadCost,
): RangeResponse | EtcdError {
  const revision = request.revision > 0 ? request.revision : store.revision;
  if (revision > store.revision) return FUTURE;
  if (revision < store.compacted) return COMPACTED;
  const found = scan(store, request, cost, revision);
  const matching = request.countOnly ? [] : found.filter((pair) => passesFilters(request, pair));
  const sign = request.sortOrder === SortOrder.DESCEND ? -1 : 1;
  if (request.sortTarget === SortTarget.VALUE) sortByValue(matching, sign);
  else matching.sort((a, b) => sign * compareBy(request.sortTarget, a, b));
  const kvs = request.limit > 0 ? matching.slice(0, request.limit) : matching;
  return {
    header: ResponseHeader.make({ revision: store.revision }),
    kvs: request.keysOnly ? kvs.map((pair) => ({ ...pair, value: EMPTY_BYTES })) : kvs,
    more: kvs.length < matching.length,
    count: found.length,
  };
}

/** A missing key has zero in every field, but no comparison of its value holds. */
export function comparisonHolds(store: EtcdStore, compare: Compare, cost: ReadCost): boolean {
  const pairs = scan(store, compare, cost);
  if (pairs.length === 0 && compare.target === Target.VALUE) return false;
  return (pairs.length === 0 ? [KeyValue.make()] : pairs).every((pair) => {
    const order = compareTo(pair, compare);
    if (compare.result === Result.GREATER) return order > 0;
    if (compare.result === Result.LESS) return order < 0;
    return (order === 0) === (compare.result === Result.EQUAL);
  });
}

function compareTo(pair: KeyValue, { target, targetUnion: given }: Compare): number {
  if (target === Target.VALUE) {
    return compareBytes(pair.value, given?.case === "value" ? given.value : EMPTY_BYTES);
  }
  if (target === Target.LEASE)
    return Number(pair.lease - (given?.case === "lease" ? given.value : 0n));
  const number = typeof given?.value === "number" ? given.value : 0;
  if (target === Target.CREATE) return pair.createRevision - number;
  return (target === Target.MOD ? pair.modRevision : pair.version) - number;
}

/** As strings, which compare long common prefixes many times faster than arrays. */
function sortByValue(pairs: KeyValue[], sign: number): void {
  const sorted = pairs
    .map((pair) => ({ pair, value: keyFromBytes(pair.value) }))
    .sort((a, b) => sign * (a.value < b.value ? -1 : Number(a.value > b.value)));
  for (const [i, { pair }] of sorted.entries()) pairs[i] = pair;
}

function compareBy(target: SortTarget, a: KeyValue, b: KeyValue): number {
  if (target === SortTarget.VERSION) return a.version - b.version;
  if (target === SortTarget.CREATE) return a.createRevision - b.createRevision;
  if (target === SortTarget.MOD) return a.modRevision - b.modRevision;
  return a.key < b.key ? -1 : 1;
}

const passesFilters = (request: RangeRequest, pair: KeyValue): boolean =>
  isBetween(pair.modRevision, request.minModRevision, request.maxModRevision) &&
  isBetween(pair.createRevision, request.minCreateRevision, request.maxCreateRevision);

const isBetween = (revision: number, min: number, max: number): boolean =>
  revision >= min && (max === 0 || revision <= max);
