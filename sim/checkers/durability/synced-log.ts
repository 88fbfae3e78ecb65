/**
 * What the synced records of a disk's log say about one Raft group. The rules are independent of
 * the engine's index of its log, which decides what the engine deletes.
 */
import { unreachable } from "../../../engine/base/assert.ts";
import type { HardState } from "../../../engine/raft/types.ts";
import type { LogRecord, Restored } from "../../../engine/storage/types.ts";

/** Mutable. `segment` is the number of the file that holds a record. */
export interface SyncedLog {
  /** The index before the first entry. */
  base: number;
  entries: { readonly term: number; readonly segment: number }[];
  hardState?: InSegment<HardState> | undefined;
  snapshot?: InSegment<Restored> | undefined;
  tombstone?: Uint8Array | undefined;
}

interface InSegment<T> {
  readonly value: T;
  readonly segment: number;
}

export const termIn = (log: SyncedLog | undefined, index: number): number | undefined =>
  log === undefined || index <= log.base ? undefined : log.entries[index - log.base - 1]?.term;

/** Returns false if the record only adds to the log. */
export function addRecord(log: SyncedLog, record: LogRecord, segment: number): boolean {
  switch (record.type) {
    case "append": {
      if (record.hardState !== undefined) log.hardState = { value: record.hardState, segment };
      const first = record.entries[0]?.index;
      if (first === undefined) return false;
      const [kept, { length }] = [first - 1 - log.base, log.entries];
      if (kept < 0 || kept > length) [log.base, log.entries] = [first - 1, []];
      else if (kept < length) log.entries.length = kept;
      for (const { term } of record.entries) log.entries.push({ term, segment });
      log.tombstone = undefined;
      return kept !== length;
    }
    case "begin":
      log.tombstone = undefined;
      truncate(log, record.index);
      return true;
    case "compact":
      truncate(log, record.index);
      if (log.snapshot && log.snapshot.value.metadata.index <= record.index)
        log.snapshot = undefined;
      return true;
    case "restore":
      [log.base, log.entries, log.tombstone] = [record.metadata.index, [], undefined];
      log.hardState = { value: record.hardState, segment };
      log.snapshot = { value: record, segment };
      return true;
    case "destroy":
      [log.base, log.entries, log.tombstone] = [0, [], record.meta];
      log.hardState = log.snapshot = undefined;
      return true;
    default:
      return unreachable(record);
  }
}

/** Drops the entries and the snapshot that a deleted segment held. */
export function dropSegment(log: SyncedLog, segment: number): void {
  truncate(log, log.base + 1 + log.entries.findLastIndex((entry) => entry.segment === segment));
  if (log.snapshot?.segment === segment) log.snapshot = undefined;
}

function truncate(log: SyncedLog, index: number): void {
  if (index <= log.base) return;
  log.entries.splice(0, index - log.base);
  log.base = index;
}
