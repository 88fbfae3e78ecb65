/** Compares the reads that the raw client, snapshots and transactions have in common with a map. */
import { compareBytes, EMPTY_KEY, inRange, Key, keyToBytes } from "../../../engine/base/bytes.ts";
import type { BytesLike, KeyValue } from "../../../engine/client/bytes.ts";
import type { FailureReason } from "../../../engine/client/errors.ts";
import type { RangeOptions } from "../../../engine/client/paging.ts";
import { ANY } from "../../checkers/protocol/match.ts";
import type { Expected } from "../../checkers/protocol/match.ts";
import { failureOf } from "../library.ts";
import type { Round } from "./round.ts";
import type { StoreRound } from "./store-round.ts";

export type Contents = Map<Key, string>;

interface Readable<Options> {
  get(key: BytesLike, options: Options): Promise<Uint8Array | undefined>;
  batchGet(keys: readonly BytesLike[], options: Options): Promise<readonly KeyValue[]>;
  scan(options: Options & RangeOptions): AsyncIterable<KeyValue>;
}

export const clientKeys = ({ prefix }: StoreRound): Key[] =>
  ["a", "a\0", "b", "c", "d", "e"].map((suffix) => Key(prefix + suffix));

/** Tells a missing value from an empty one. */
export const optional = <T>(value: T | undefined): T[] => (value === undefined ? [] : [value]);

/** Mutable: the keys of the round that reads have covered. */
export interface ReadKeys {
  /** The caller has learned their values, or that they are absent. */
  readonly seen: Set<Key>;
  /** Also those beyond the limit of a scan, which its last page may have covered. */
  readonly requested: Set<Key>;
}

/** Returns the arguments for `Round.expect`, and adds to `read`. */
export async function readThrough<Options>(
  round: StoreRound,
  client: Readable<Options>,
  contents: Contents,
  options: Options,
  read?: ReadKeys,
): Promise<[what: unknown, actual: unknown, expected: unknown]> {
  const present = round.keys.filter((key) => contents.has(key));
  const pairsOf = (keys: Key[], keysOnly = false): Expected[] =>
    keys.map((key) => ({ key, value: keysOnly ? ANY : contents.get(key) }));
  const some = round.someOf(round.keys);
  const record = (seen: readonly Key[], requested = seen): void => {
    for (const key of seen) read?.seen.add(key);
    for (const key of requested) read?.requested.add(key);
  };
  if (round.oneIn(4)) {
    record([some[0]!]);
    return [
      { get: some[0] },
      optional(await client.get(some[0]!, options)),
      optional(contents.get(some[0]!)),
    ];
  }
  if (round.oneIn(3)) {
    record(some);
    const found = await client.batchGet([...some, keyToBytes(some[0]!)], options);
    return [
      { batchGet: some },
      found.toSorted((a, b) => compareBytes(a.key, b.key)),
      pairsOf(present.filter((key) => some.includes(key))),
    ];
  }
  const { startKey, endKey } = round.range();
  const range = round.oneOf<{ prefix?: Key; start?: Key; end?: Key }>([
    { prefix: round.prefix },
    { start: startKey },
    { start: startKey, end: endKey },
  ]);
  const scan = {
    ...range,
    reverse: round.oneIn(2),
    keysOnly: round.oneIn(4),
    limit: round.oneOf([1, 3, 100]),
    pageSize: round.oneOf([1, 2, 100]),
  };
  const found: KeyValue[] = [];
  for await (const pair of client.scan({ ...options, ...scan })) found.push(pair);
  const requested = round.keys.filter((key) =>
    inRange(key, range.start ?? EMPTY_KEY, range.end ?? EMPTY_KEY),
  );
  if (scan.reverse) requested.reverse();
  const keys = requested.filter((key) => contents.has(key)).slice(0, scan.limit);
  const isCut = keys.length === scan.limit;
  record(isCut ? requested.slice(0, requested.indexOf(keys.at(-1)!) + 1) : requested, requested);
  return [{ scan }, found, pairsOf(keys, scan.keysOnly)];
}

/** Expects the reason of a failure, or none. Other reasons than these may come from faults. */
export async function expectFailure(
  round: Round,
  what: string,
  operation: Promise<unknown>,
  reason: FailureReason | undefined,
): Promise<void> {
  const failure = await failureOf(operation);
  const isDefinite = failure === undefined || [reason, "exists", "misuse"].includes(failure.reason);
  if (!isDefinite) throw failure;
  round.expect(what, failure?.reason, reason);
}
