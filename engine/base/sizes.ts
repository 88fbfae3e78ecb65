/**
 * The two measures of data. Compression makes them differ by any factor, so their types keep one
 * from being passed as the other.
 */
import type { Brand } from "./ids.ts";

/** Bytes on a disk. Decisions about space go by them. */
export type StoredBytes = Brand<number, "StoredBytes">;
/** Bytes before compression. Compactions, splits, merges and balancing go by them. */
export type UncompressedBytes = Brand<number, "UncompressedBytes">;

export const StoredBytes = (bytes: number): StoredBytes => bytes as StoredBytes;
export const UncompressedBytes = (bytes: number): UncompressedBytes => bytes as UncompressedBytes;
