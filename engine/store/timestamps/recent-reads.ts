/**
 * Reads above `max_ts`. The store cannot tell yet whether the oracle has issued their timestamps,
 * so they do not raise `max_ts`. They are kept until the response to a later TSO request has raised
 * it above all timestamps that were issued. The list is newest first, and adding to it costs O(1).
 */
import { EMPTY_KEY, type Key } from "../../base/bytes.ts";
import type { Ticket } from "../../base/ids.ts";
import { EVERYWHERE } from "../../base/range.ts";
import { maxTimestamp, type Timestamp } from "../../base/timestamp.ts";
import type { Footprint } from "../../mvcc/calls.ts";

export interface RecentRead {
  readonly ts: Timestamp;
  readonly footprint: Footprint;
  /** PD calls from this ticket on were made after its arrival. */
  readonly from: Ticket;
  /** The greatest timestamp and the total size of this read and the earlier ones. */
  readonly maxTs: Timestamp;
  readonly bytes: number;
  readonly earlier: RecentReads;
}

export type RecentReads = RecentRead | undefined;

/** A larger list is replaced by one read of all keys. */
export const MAX_READ_BYTES: number = 512 << 10;
const READ_BYTES = 128;
const KEY_BYTES = 16;
const ALL_KEYS: Footprint = { type: "range", range: EVERYWHERE };

export function withRead(
  earlier: RecentReads,
  ts: Timestamp,
  footprint: Footprint,
  from: Ticket,
): RecentRead {
  const maxTs = earlier === undefined ? ts : maxTimestamp(ts, earlier.maxTs);
  const bytes = (earlier?.bytes ?? 0) + sizeOf(footprint);
  if (bytes > MAX_READ_BYTES) return withRead(undefined, maxTs, ALL_KEYS, from);
  return { ts, footprint, from, maxTs, bytes, earlier };
}

/** The reads that arrived after the PD call `ticket` was made. */
export function readsAfter(reads: RecentReads, ticket: Ticket): RecentReads {
  const later: RecentRead[] = [];
  for (let read = reads; read !== undefined && read.from > ticket; read = read.earlier)
    later.push(read);
  return later.reduceRight<RecentReads>(
    (list, read) => withRead(list, read.ts, read.footprint, read.from),
    undefined,
  );
}

/** True if a read at or above `ts` may cover one of the encoded `keys`. */
export function hasReadFrom(reads: RecentReads, ts: Timestamp, keys: readonly Key[]): boolean {
  if (reads === undefined || reads.maxTs < ts || keys.length === 0) return false;
  const written = new Set(keys);
  const first = keys.reduce((a, b) => (a < b ? a : b));
  const last = keys.reduce((a, b) => (a > b ? a : b));
  const overlaps = (read: Footprint): boolean =>
    read.type === "keys"
      ? read.keys.some((key) => written.has(key))
      : read.range.start <= last && (read.range.end === EMPTY_KEY || first < read.range.end);
  let read: RecentReads = reads;
  for (; read !== undefined && read.maxTs >= ts; read = read.earlier) {
    if (read.ts >= ts && overlaps(read.footprint)) return true;
  }
  return false;
}

function sizeOf(footprint: Footprint): number {
  if (footprint.type === "range")
    return READ_BYTES + footprint.range.start.length + footprint.range.end.length;
  let bytes = READ_BYTES;
  for (const key of footprint.keys) bytes += KEY_BYTES + key.length;
  return bytes;
}
