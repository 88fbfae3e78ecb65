/**
 * Finds keys that were put more than once, for `DuplicateDetect`. A key's puts count from its
 * newest version down to a delete, or to the first put at or below `minCommitTs`.
 */
import { EMPTY_BYTES, EMPTY_KEY, type Key } from "../../base/bytes.ts";
import { type DuplicateDetectRequest, KvPair } from "../../protocol/gen/import_sstpb.ts";
import { isRecordKey, keyOfVersion, timestampOfVersion } from "../keys.ts";
import { isChange } from "../record/write.ts";
import type { MvccReader } from "./reader.ts";
import type { Version } from "./versions.ts";

/** Where a scan continues, which may be between the versions of a key. */
export interface DuplicateScan {
  /** The next stored key. */
  readonly from: Key;
  /** The encoded key that was seen last. */
  readonly key: Key;
  /** The newest put of `key`, until a second put is found. */
  readonly first: Version | undefined;
  /** True if the remaining versions of `key` do not count. */
  readonly isComplete: boolean;
}

export const duplicateScanFrom = (from: Key): DuplicateScan => ({
  from,
  key: EMPTY_KEY,
  first: undefined,
  isComplete: true,
});

/** Scans up to the encoded key `end`, or until the budget of the reader's view is spent. */
export function scanDuplicates(
  reader: MvccReader,
  { keyOnly, minCommitTs }: DuplicateDetectRequest,
  scan: DuplicateScan,
  end: Key,
): { readonly pairs: readonly KvPair[]; readonly rest: DuplicateScan | undefined } {
  let { key, first, isComplete } = scan;
  const pairs: KvPair[] = [];
  const report = ({ commitTs, write }: Version): void => {
    const value = (keyOnly ? undefined : reader.value(key, write)?.slice()) ?? EMPTY_BYTES;
    pairs.push(KvPair.make({ key: reader.userKey("write", key) ?? key, value, commitTs }));
  };
  const cursor = reader.view.cursor("write", { lower: scan.from, upper: end });
  for (cursor.seek(scan.from); cursor.valid; cursor.next()) {
    if (!isRecordKey("write", cursor.key)) continue;
    const current = keyOfVersion(cursor.key);
    if (current === key && isComplete) continue;
    const commitTs = timestampOfVersion(cursor.key);
    const write = reader.writeOf(cursor.key, cursor.value.slice());
    if (commitTs === undefined || write === undefined || !isChange(write)) continue;
    isComplete = write.type === "delete" || commitTs <= minCommitTs;
    if (current !== key) {
      key = current;
      first = { commitTs, write };
    } else if (write.type === "put") {
      if (first !== undefined) report(first);
      first = undefined;
      report({ commitTs, write });
    }
  }
  const from = cursor.stoppedAt;
  return { pairs, rest: from === undefined ? undefined : { from, key, first, isComplete } };
}
