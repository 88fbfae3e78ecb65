/**
 * The table properties that TiKV adds to RocksDB's. It ingests a file unchanged if no key is
 * rewritten, and then takes from them the sizes and split keys of regions, and what GC and the TTL
 * checker have to do. Numbers are big-endian and have 8 bytes.
 */
import { writeU64 } from "../../../../engine/base/big-endian.ts";
import { concatBytes } from "../../../../engine/base/bytes.ts";
import type { EntryBytes, KeyBytes } from "../../../../engine/storage/table/entry-bytes.ts";

export type Properties = Readonly<Record<string, Uint8Array>>;

/** TiKV's distances between two points of the range index. */
const POINT_BYTES = 4 << 20;
const POINT_KEYS = 40 << 10;

/** Has the first key, the last one and some between, each with the bytes and keys up to it. */
export class RangeIndex {
  readonly #points: Uint8Array[] = [];
  #atPoint = { bytes: 0, keys: 0 };
  #bytes = 0;
  #keys = 0;

  add(entry: EntryBytes): void {
    this.#bytes += entry.keyEnd - entry.keyStart + entry.valueEnd - entry.valueStart;
    this.#keys += 1;
    const { bytes, keys } = this.#atPoint;
    if (keys === 0 || this.#bytes - bytes >= POINT_BYTES || this.#keys - keys >= POINT_KEYS) {
      this.#addPoint(entry);
    }
  }

  finish(last: KeyBytes): Properties {
    if (this.#keys > this.#atPoint.keys) this.#addPoint(last);
    return { "tikv.range_index": concatBytes(this.#points) };
  }

  #addPoint({ keys, keyStart, keyEnd }: KeyBytes): void {
    const key = keys.slice(keyStart, keyEnd);
    this.#points.push(u64(key.length), key, u64(this.#bytes), u64(this.#keys));
    this.#atPoint = { bytes: this.#bytes, keys: this.#keys };
  }
}

/**
 * Tracks the minimum and maximum of the commit timestamps of a `write` file, or of the expiry times
 * of raw pairs.
 */
export class Extremes {
  #min: bigint | undefined;
  #max = 0n;

  add(value: bigint): void {
    if (this.#min === undefined || value < this.#min) this.#min = value;
    if (value > this.#max) this.#max = value;
  }

  /** None without a value. */
  properties(name: "ts" | "expire_ts"): Properties {
    if (this.#min === undefined) return {};
    return { [`tikv.min_${name}`]: u64(this.#min), [`tikv.max_${name}`]: u64(this.#max) };
  }
}

/** Returns the table properties of a `write` file with one version of each key. */
export const versionCounts = (versions: number, deletes: number): Properties => ({
  "tikv.num_rows": u64(versions),
  "tikv.num_versions": u64(versions),
  "tikv.num_puts": u64(versions - deletes),
  "tikv.num_deletes": u64(deletes),
  "tikv.max_row_versions": u64(1),
});

function u64(value: number | bigint): Uint8Array {
  const bytes = new Uint8Array(8);
  writeU64(BigInt(value), bytes, 0);
  return bytes;
}
