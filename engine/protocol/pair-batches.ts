/**
 * The reply of a scan whose pairs are still where the store has found them. Making an object, a
 * string and a view for each pair costs more than finding it, and the network needs none of them.
 *
 * Such a reply is a `ScanResponse` like any other, whose `pairs` are made when they are first read.
 * The encoder and the functions of `sizes.ts` read the batches instead. A copy that is made by a
 * spread has only the pairs, so the two can never disagree.
 */
import { EMPTY_BYTES, keyFromRange } from "../base/bytes.ts";
import type { KvPair, ScanResponse } from "./gen/kvrpcpb.ts";

/** Pairs that have only a key and a value. */
export interface PairBatch {
  readonly count: number;
  /** Key `i` lies between `keyOffsets[i]` and `keyOffsets[i + 1]`. */
  readonly keys: { readonly bytes: Uint8Array; readonly length: number };
  readonly keyOffsets: readonly number[];
  /** Value `i` is a range of `buffers[i]`: a block, or a chunk of a memtable. */
  readonly buffers: readonly Uint8Array[];
  readonly starts: readonly number[];
  readonly ends: readonly number[];
  readonly valueBytes: number;
}

interface Batched {
  readonly batched: { readonly batches: readonly PairBatch[]; pairs: KvPair[] | undefined };
}

/** One getter for all replies, so that they share a hidden class. */
const PAIRS: PropertyDescriptor = {
  enumerable: true,
  get(this: Batched): readonly KvPair[] {
    return (this.batched.pairs ??= pairsOf(this.batched.batches));
  },
};

/** Keeps `batches`, which must not change any more. */
export function scanResponseOf(batches: readonly PairBatch[], hasMore: boolean): ScanResponse {
  const response: Omit<ScanResponse, "pairs"> = {
    regionError: undefined,
    error: undefined,
    hasMore,
    file: undefined,
    isMarked: false,
    omitted: 0,
  };
  Object.defineProperty(response, "batched", { value: { batches, pairs: undefined } });
  return Object.defineProperty(response, "pairs", PAIRS) as ScanResponse;
}

/** The batches of a reply that `scanResponseOf` has made; undefined for any other. */
export const batchesOf = (response: object): readonly PairBatch[] | undefined =>
  (response as Partial<Batched>).batched?.batches;

/** A view of the stored bytes. */
export function valueAt({ buffers, starts, ends }: PairBatch, row: number): Uint8Array {
  const buffer = buffers[row]!;
  const length = ends[row]! - starts[row]!;
  if (length === 0) return EMPTY_BYTES;
  return length === buffer.length ? buffer : buffer.subarray(starts[row], ends[row]);
}

export const pairAt = (batch: PairBatch, row: number): KvPair => ({
  error: undefined,
  key: keyFromRange(batch.keys.bytes, batch.keyOffsets[row]!, batch.keyOffsets[row + 1]!),
  value: valueAt(batch, row),
  commitTs: 0n,
  expiresAt: 0,
  startTs: 0n,
  isDeleted: false,
  expiresAtMs: 0,
});

function pairsOf(batches: readonly PairBatch[]): KvPair[] {
  const pairs: KvPair[] = [];
  for (const batch of batches)
    for (let row = 0; row < batch.count; row++) pairs.push(pairAt(batch, row));
  return pairs;
}
