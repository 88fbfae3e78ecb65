/**
 * How the reads of records take part in a transaction. The package's declarations reach this file.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import type { ReadOptions } from "../reads/snapshot.ts";

export interface ReadObserver {
  /** Calls `start` in the order of the transaction's calls (`CallQueue.read`). */
  inTurn<T>(read: RecordRead, start: () => Promise<T>): Promise<T>;
  /** Gets the result for each key, so that a later write need not read the record again. */
  remember(key: Key, found: Found | undefined): void;
}

/** A read of the records `keys`, or without them of a range or an index. */
export interface RecordRead {
  readonly keys?: readonly Key[];
  readonly takesLock?: boolean;
  readonly options: ReadOptions;
}

/** What a read of one key has returned. */
export interface Found {
  readonly value: Uint8Array;
  readonly commitTs?: bigint | undefined;
  readonly expiresAtMs?: number;
}
