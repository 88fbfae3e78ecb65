/**
 * Summarizes a table without versions, so that the TTL scan can skip it. Every value is taken to
 * end in an expiry. Where none does, the result is only too early.
 */
import { readU32 } from "../base/big-endian.ts";
import { isEncodedKeyAt } from "../base/memcomparable.ts";
import { type EntryBytes, NO_VALUE } from "../storage/table/entry-bytes.ts";
import { NEVER, type ValueSummary } from "../storage/table/types.ts";
import type { Summarizer } from "../storage/table/writer.ts";
import { GROUP_BYTES } from "../mvcc/keys.ts";
import { SHORT_VALUE_BYTES } from "../mvcc/record/fields.ts";
import type { ColumnFamily } from "../storage/types.ts";

/** Later expiry times count as this one, which is in the year 2106. */
const LAST_SECOND = 2 ** 32;

export class ExpirySummarizer implements Summarizer {
  private earliest: number = Number.POSITIVE_INFINITY;
  private hasRawKeys = false;
  private readonly isDefault: boolean;

  constructor(cf: ColumnFamily) {
    this.isDefault = cf === "default";
  }

  add({ keys, keyStart, keyEnd, values, valueStart, valueEnd }: EntryBytes): void {
    this.hasRawKeys ||= !isEncodedKeyAt(keys, keyStart, keyEnd);
    // In `default`, transactions keep only long values, and under keys with a timestamp.
    if (this.isDefault && valueEnd !== NO_VALUE)
      this.hasRawKeys ||=
        valueEnd - valueStart <= SHORT_VALUE_BYTES || (keyEnd - keyStart) % GROUP_BYTES === 0;
    if (valueEnd - valueStart < 8) return;
    const seconds =
      readU32(values, valueEnd - 8) === 0 ? readU32(values, valueEnd - 4) : LAST_SECOND;
    if (seconds !== 0 && seconds < this.earliest) this.earliest = seconds;
  }

  finish(): ValueSummary {
    const expiresAtMs = Number.isFinite(this.earliest) ? 1000 * this.earliest : 0;
    return {
      oldestTs: NEVER,
      newestTs: 0n,
      garbageTs: NEVER,
      expiresAtMs,
      hasRawKeys: this.hasRawKeys,
    };
  }
}
