/**
 * A table's description as a tuple, for manifest edits and `restore` records.
 *
 * ```
 * table  [number, family, size, entries, tombstones, [[start, end], …], smallest, largest,
 *         largest is exclusive, crc32, summary?,      family: 0 default, 1 lock, 2 write
 *         written as?, has tried zstd?]               crc32: 0 if it was not computed
 * summary  [oldest ts, newest ts, garbage ts, expiry, data size, is compressible, has raw keys]
 * ```
 *
 * An optional field is nil if a later one follows. The last is true, or absent.
 */
import { keyToBytes } from "../base/bytes.ts";
import type { KeyRange } from "../base/range.ts";
import {
  expectBoolean,
  expectCount,
  expectKey,
  expectList,
  expectTimestamp,
  expectTuple,
  malformed,
} from "../base/wire.ts";
import type { TableMeta, TableSummary } from "./table/types.ts";
import { familyNumber, familyOf } from "./family.ts";
import type { ColumnFamily } from "./types.ts";
import { UncompressedBytes } from "../base/sizes.ts";

export function tableToTuple(meta: TableMeta): readonly unknown[] {
  const optional = [
    meta.summary && summaryToTuple(meta.summary),
    meta.writtenAs,
    meta.hasTriedZstd,
  ];
  return [
    meta.number,
    familyNumber(meta.cf),
    meta.size,
    meta.entries,
    meta.tombstones,
    meta.rangeTombstones.map(({ start, end }) => [keyToBytes(start), keyToBytes(end)]),
    keyToBytes(meta.smallest),
    keyToBytes(meta.largest),
    meta.largestExclusive,
    meta.crc32,
    ...optional
      .slice(0, optional.findLastIndex((field) => field !== undefined) + 1)
      .map((field) => field ?? null),
  ];
}

const summaryToTuple = (summary: TableSummary): readonly unknown[] => [
  summary.oldestTs,
  summary.newestTs,
  summary.garbageTs,
  summary.expiresAtMs,
  summary.dataSize,
  summary.isCompressible,
  summary.hasRawKeys,
];

/** For use within `decodeWith`. The result has no views of the decoded bytes. */
export function readTable(value: unknown): TableMeta {
  const length = Array.isArray(value) ? Math.min(Math.max(value.length, 10), 13) : 10;
  const tuple = expectTuple(value, length, "table");
  const has = (field: number): boolean => field + 1 === length || (tuple[field] ?? null) !== null;
  return {
    number: expectCount(tuple[0], "table number"),
    cf: readFamily(tuple[1]),
    size: expectCount(tuple[2], "table size"),
    entries: expectCount(tuple[3], "table entries"),
    tombstones: expectCount(tuple[4], "table tombstones"),
    rangeTombstones: expectList(tuple[5], readRangeTombstone, "range tombstones"),
    smallest: expectKey(tuple[6], "smallest key"),
    largest: expectKey(tuple[7], "largest key"),
    largestExclusive: expectBoolean(tuple[8], "largest is exclusive"),
    crc32: expectCount(tuple[9], "table checksum"),
    ...(has(10) && { summary: readSummary(tuple[10]) }),
    ...(has(11) && { writtenAs: expectCount(tuple[11], "first table number") }),
    ...(has(12) && expectBoolean(tuple[12], "has tried zstd") && { hasTriedZstd: true }),
  };
}

function readSummary(value: unknown): TableSummary {
  const tuple = expectTuple(value, 7, "table summary");
  return {
    oldestTs: expectTimestamp(tuple[0], "oldest timestamp"),
    newestTs: expectTimestamp(tuple[1], "newest timestamp"),
    garbageTs: expectTimestamp(tuple[2], "garbage timestamp"),
    expiresAtMs: expectCount(tuple[3], "expiry"),
    dataSize: UncompressedBytes(expectCount(tuple[4], "data size")),
    isCompressible: expectBoolean(tuple[5], "is compressible"),
    hasRawKeys: expectBoolean(tuple[6], "has raw keys"),
  };
}

/** Call this only within `decodeWith`. */
export function readFamily(value: unknown): ColumnFamily {
  return familyOf(expectCount(value, "family")) ?? malformed("family: unknown");
}

function readRangeTombstone(value: unknown): KeyRange {
  const [start, end] = expectTuple(value, 2, "range tombstone");
  return {
    start: expectKey(start, "start of a range tombstone"),
    end: expectKey(end, "end of a range tombstone"),
  };
}
