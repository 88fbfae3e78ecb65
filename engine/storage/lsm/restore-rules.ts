/** What a `build` job for a backup's data files is told, and what it reports. */
import type { Key } from "../../base/bytes.ts";
import type { KeyRange } from "../../base/range.ts";

/** Which entries of data files become which versions. The range is in keys with the prefix. */
export interface RestoreRules extends KeyRange {
  readonly prefix: Key;
  /** Raw pairs have no versions. For them it only decides which count as expired. */
  readonly commitTs: bigint;
  /** Set for raw data: how the store keeps its keys and values. */
  readonly raw?: { readonly encodesKeys: boolean; readonly ttlEnabled: boolean };
  /** An estimate of the size of the keys and values. */
  readonly dataBytes: number;
  /** The limits on the size of an encoded key, and on that of a value with two such keys. */
  readonly maxKeyBytes: number;
  readonly maxPairBytes: number;
}

/** This corresponds to `RestoredRows` of the protocol. */
export interface RestoredCounts {
  readonly puts: number;
  readonly dataBytes: number;
  readonly expiring: number;
  readonly expired: number;
}
