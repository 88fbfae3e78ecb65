/** Summarizes the versions in a table of the `write` family, so that GC can skip the table. */
import { isEncodedKeyAt, SUFFIX_BYTES } from "../base/memcomparable.ts";
import { type EntryBytes, NO_VALUE } from "../storage/table/entry-bytes.ts";
import { NEVER, type ValueSummary } from "../storage/table/types.ts";
import type { Summarizer } from "../storage/table/writer.ts";
import { earlierExpiry } from "./expiry.ts";
import { decodeWrite, isPlainPut } from "./record/write.ts";
import { TimestampWords } from "./timestamp-words.ts";

export class VersionSummarizer implements Summarizer {
  private readonly oldest: TimestampWords = TimestampWords.of(NEVER);
  private readonly newest: TimestampWords = new TimestampWords();
  private readonly garbage: TimestampWords = TimestampWords.of(NEVER);
  private expiresAtMs = 0;
  private hasRawKeys = false;
  /** The timestamp of the last version, and whether that is of the key of the last entry. */
  private readonly commitTs: TimestampWords = new TimestampWords();
  private hasVersion = false;
  private lastLength = 0;

  add(entry: EntryBytes, shared: number): void {
    const { commitTs, oldest, newest } = this;
    const { values, valueStart, valueEnd } = entry;
    const length = entry.keyEnd - entry.keyStart;
    this.hasRawKeys ||= !isEncodedKeyAt(entry.keys, entry.keyStart, entry.keyEnd);
    this.hasVersion &&= length === this.lastLength && shared >= length - SUFFIX_BYTES;
    this.lastLength = length;
    if (valueEnd === NO_VALUE || length <= SUFFIX_BYTES) return;
    // This version is garbage once the safe point reaches the newer one.
    if (this.hasVersion) this.noteGarbage();
    this.hasVersion = true;
    commitTs.read(entry);
    if (commitTs.isBelow(oldest)) oldest.set(commitTs);
    if (newest.isBelow(commitTs)) newest.set(commitTs);
    if (isPlainPut(values, valueStart, valueEnd)) return;
    const decoded = decodeWrite(values.subarray(valueStart, valueEnd));
    if (!decoded.ok) return this.noteGarbage();
    const { type, gcFence, expiresAtMs } = decoded.write;
    if (type !== "put" || (gcFence ?? 0n) !== 0n) this.noteGarbage();
    this.expiresAtMs = earlierExpiry(this.expiresAtMs, expiresAtMs);
  }

  finish(): ValueSummary {
    const { oldest, newest, garbage, expiresAtMs, hasRawKeys } = this;
    return {
      oldestTs: oldest.timestamp,
      newestTs: newest.timestamp,
      garbageTs: garbage.timestamp,
      expiresAtMs,
      hasRawKeys,
    };
  }

  private noteGarbage(): void {
    if (this.commitTs.isBelow(this.garbage)) this.garbage.set(this.commitTs);
  }
}
