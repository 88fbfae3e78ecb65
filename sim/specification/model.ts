/** What the database holds at each timestamp, and what a read returns there. */
import { firstOf } from "../base/collections.ts";
import {
  type Pair,
  type Read,
  type Selection,
  timeOf,
  timestampAt,
  type Version,
} from "./history.ts";

export const isExpired = ({ expiresAtMs = 0 }: Pair, ts: bigint): boolean =>
  expiresAtMs > 0 && timeOf(ts) >= expiresAtMs;

export const ascending = <T>(a: T, b: T): number => (a < b ? -1 : Number(a > b));

export class Model {
  /** By key, both in ascending order. */
  readonly #versions = new Map<string, Version[]>();

  constructor(versions: readonly Version[]) {
    const sorted = versions.toSorted(
      (a, b) => ascending(a.key, b.key) || ascending(a.commitTs, b.commitTs),
    );
    for (const version of sorted)
      this.#versions.getOrInsertComputed(version.key, () => []).push(version);
  }

  keys(has: Selection): string[] {
    if (has.keys === undefined) return [...this.#versions.keys()].filter(has);
    return [...new Set(has.keys)].filter((key) => this.#versions.has(key)).sort(ascending);
  }

  /** Committed above `low`, and at or below `high`. */
  between(keys: Iterable<string>, low: bigint, high: bigint): Version[] {
    return [...keys].flatMap((key) =>
      (this.#versions.get(key) ?? []).slice(this.#count(key, low), this.#count(key, high)),
    );
  }

  /** The newest version at `ts`, even if it is a delete or has expired. */
  newest(key: string, ts: bigint): Version | undefined {
    return this.#versions.get(key)?.[this.#count(key, ts) - 1];
  }

  visible(key: string, ts: bigint): Version | undefined {
    const version = this.newest(key, ts);
    return version?.value === undefined || isExpired(version, ts) ? undefined : version;
  }

  /** What the read should have returned at `ts`. */
  expected({ has, own, reverse, isPartial, seen }: Read, ts: bigint): Pair[] {
    const keys = [...new Set([...this.keys(has), ...(own?.keys() ?? [])])].filter(has);
    const pairs = keys.sort(ascending).flatMap((key): Pair | [] => {
      const write = own?.get(key);
      if (write === undefined) return this.visible(key, ts) ?? [];
      const { value, expires } = write;
      // Only the commit shows when it expires.
      return value === undefined ? [] : { key, value, commitTs: 0n, expiresAtMs: expires ? -1 : 0 };
    });
    if (reverse === true) pairs.reverse();
    return isPartial === true ? pairs.slice(0, seen.length) : pairs;
  }

  /** The lowest timestamp from `low` to `high` at which the read returns what it has seen. */
  instantOf(read: Read, low: bigint, high: bigint): bigint | undefined {
    const keys = this.keys(read.has);
    const versions = [
      ...keys.flatMap((key) => this.newest(key, low) ?? []),
      ...this.between(keys, low, high),
    ];
    const changes = versions
      .flatMap(({ commitTs, expiresAtMs }) => [commitTs, timestampAt(expiresAtMs)])
      .filter((ts) => ts > low && ts <= high);
    return (low > high ? [] : [low, ...changes.sort(ascending)]).find((ts) =>
      agree(read.seen, this.expected(read, ts)),
    );
  }

  /** The number of versions of the key at or below `ts`. */
  #count(key: string, ts: bigint): number {
    const versions = this.#versions.get(key) ?? [];
    return firstOf(versions.length, (at) => versions[at]!.commitTs > ts);
  }
}

/** Compares the fields that the call has returned. An expiry of -1 stands for any. */
export const agree = (seen: readonly Pair[], expected: readonly Pair[]): boolean =>
  seen.length === expected.length &&
  expected.every((right, i) => {
    const { key, value = right.value, commitTs = right.commitTs, expiresAtMs } = seen[i]!;
    const expires =
      expiresAtMs === undefined ||
      (right.expiresAtMs === -1 ? expiresAtMs > 0 : expiresAtMs === right.expiresAtMs);
    return key === right.key && value === right.value && commitTs === right.commitTs && expires;
  });

export const show = (pairs: readonly Pair[]): string =>
  `[${pairs.slice(0, 8).map(showPair).join(", ")}${pairs.length > 8 ? ", ..." : ""}]`;

function showPair({ key, value, expiresAtMs = 0, commitTs }: Pair): string {
  const text = value === undefined ? "" : ` = "${value.trimEnd()}"`;
  const until = expiresAtMs > 0 ? ` until ${expiresAtMs} ms` : "";
  return `${JSON.stringify(key)}${text}${until}${commitTs ? ` of ${commitTs}` : ""}`;
}
