/**
 * The measure of a store's work, for admission and for splits by load. A unit is roughly a
 * microsecond of a leader's thread, but only ratios matter: nothing assumes a processor's speed.
 */

/** `keys` and `bytes` are those that the reads have visited. */
export const readWork = (requests: number, keys: number, bytes: number): number =>
  25 * requests + 3 * keys + bytes / 512;

/** A transaction's prewrite and its commit each count. */
export const writeWork = (requests: number, keys: number, bytes: number): number =>
  40 * requests + 15 * keys + bytes / 128;
