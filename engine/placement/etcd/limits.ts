/** The limits of the etcd services. */

// Every member applies these to log entries. Changing one needs a new feature level.

/** Counted for each key and event besides its key and value. */
export const KEY_OVERHEAD_BYTES = 256;
export const QUOTA_BYTES: number = 16 << 20;
/** What the comparisons and ranges of one transaction may read. */
export const MAX_READ_BYTES: number = 4 * QUOTA_BYTES;
export const HISTORY_EVENTS = 10_000;
export const HISTORY_BYTES: number = 16 << 20;
export const MAX_LEASES = 10_000;

// The limits below are checked when a request arrives.

export const MAX_REQUEST_BYTES: number = 3 << 19;
export const MAX_TXN_OPERATIONS = 128;
/** Limits the operations of a transaction and all that are nested in it, comparisons included. */
export const MAX_NESTED_OPERATIONS = 16_384;
export const MIN_TTL_SECONDS = 2;
export const MAX_TTL_SECONDS = 9_000_000_000;
export const MAX_WATCHES_PER_STREAM = 1024;
export const MAX_WATCHES = 16_384;
export const MAX_WATCH_KEY_BYTES = 4096;
/** A watch response ends with the revision that reaches this size. */
export const WATCH_RESPONSE_BYTES: number = 64 << 10;
/** The events that all watches of a member look at in one step, besides one response. */
export const WATCH_STEP_BYTES: number = 4 << 20;
/** A member keeps compacted events for its pending watches up to this size. */
export const EVENT_LOG_BYTES: number = 32 << 20;
