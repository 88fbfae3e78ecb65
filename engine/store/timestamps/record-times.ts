/** The physical times of the timestamps in stored records and in log entries. */
import type { Key } from "../../base/bytes.ts";
import { physicalOf, type Timestamp, ZERO_TIMESTAMP } from "../../base/timestamp.ts";
import type { Wire } from "../../base/wire.ts";
import { decodeKey, keyOfVersion, timestampOfVersion } from "../../mvcc/keys.ts";
import { decodeLock, holdersOf } from "../../mvcc/record/lock.ts";
import { decodeWrite } from "../../mvcc/record/write.ts";
import type { Entry } from "../../raft/types.ts";
import { readEntry } from "../../region/command.ts";
import type { ColumnFamily, KvOperation } from "../../storage/types.ts";

/** Clients use greater values as markers; the oracle does not issue them. */
const MAX_ISSUED = 1n << 63n;

/** 0 for a marker. */
export const issuedMs = (ts: Timestamp): number => (ts < MAX_ISSUED ? physicalOf(ts) : 0);

/**
 * The physical component of a record's newest timestamp; 0 for raw data, which any family may hold.
 */
export function recordMs(cf: ColumnFamily, key: Key, value: Uint8Array): number {
  if (cf === "lock" && decodeKey(key) !== undefined) {
    const decoded = decodeLock(value);
    if (!decoded.ok) return 0;
    return Math.max(
      ...holdersOf(decoded.lock)
        .flatMap((lock) => [lock.startTs, lock.forUpdateTs, lock.minCommitTs])
        .map(issuedMs),
    );
  }
  if (cf !== "write" || decodeKey(keyOfVersion(key)) === undefined || !decodeWrite(value).ok)
    return 0;
  return issuedMs(timestampOfVersion(key) ?? ZERO_TIMESTAMP);
}

/** The records that a log entry writes. */
export function putsOf(
  { type, data }: Entry,
  wire: Wire,
): Extract<KvOperation, { readonly type: "put" }>[] {
  const read = type === "normal" && data.length > 0 ? readEntry(data, wire) : undefined;
  if (read?.ok !== true || read.value.type !== "write") return [];
  return read.value.operations.filter((operation) => operation.type === "put");
}
