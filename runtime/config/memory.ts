/**
 * How a store parts its memory where the file does not say. What counts for the limit besides cache
 * and memtables (the logs' entries, waiting writes) gets what is left.
 */
import { totalmem } from "node:os";
import { getHeapStatistics } from "node:v8";
import { DEFAULT_BASE } from "../../engine/store/defaults.ts";
import type { Fields } from "../log.ts";

/** In bytes. */
export interface MemoryShares {
  readonly limit: number;
  /** Of the block cache. */
  readonly cache: number;
  /** At which a memtable is frozen; up to five may be there at once. */
  readonly memtable: number;
}

interface MemoryFile {
  readonly "memory-usage-limit"?: number;
  readonly "storage.block-cache.capacity"?: number;
  readonly "rocksdb.defaultcf.write-buffer-size"?: number;
}

/**
 * Without a limit a store may have three quarters of the machine, as TiKV's may, but takes a cache
 * that leaves room for others: the kernel's page cache serves it well enough. Who sets a limit
 * means this store to use it.
 *
 * Keys and log entries live on V8's heap, and the process dies at the heap's limit. So the default
 * limit is at most that, plus a cache and memtables whose sizes the file sets.
 */
export function memoryShares(file: MemoryFile): MemoryShares {
  const said = file["memory-usage-limit"];
  const heap = getHeapStatistics().heap_size_limit;
  const configured =
    (file["storage.block-cache.capacity"] ?? 0) +
    5 * (file["rocksdb.defaultcf.write-buffer-size"] ?? 0);
  const limit = said ?? Math.min(Math.floor((machineBytes() * 3) / 4), heap + configured);
  const share = Math.floor((limit * 3) / 8);
  return {
    limit,
    cache:
      file["storage.block-cache.capacity"] ??
      (said === undefined ? Math.min(DEFAULT_BASE.cacheBytes, share) : share),
    memtable:
      file["rocksdb.defaultcf.write-buffer-size"] ??
      Math.min(DEFAULT_BASE.memtableBytes, Math.floor(limit / 16), Math.floor(heap / 8)),
  };
}

/**
 * The fields of a warning, if the limit allows more on V8's heap than that can hold. The block
 * cache is outside the heap.
 */
export function heapShortage(
  file: MemoryFile,
  heapBytes: number = getHeapStatistics().heap_size_limit,
): Fields | undefined {
  if (file["memory-usage-limit"] === undefined) return undefined;
  const { limit, cache } = memoryShares(file);
  if (limit - cache <= heapBytes) return undefined;
  const neededMib = Math.ceil((limit - cache) / 2 ** 20);
  return {
    memory_usage_limit: limit,
    block_cache: cache,
    heap_limit: heapBytes,
    remedy: `lower the limit, or set NODE_OPTIONS=--max-old-space-size=${neededMib}`,
  };
}

/** Of the machine or, where that is less, of the container. */
export function machineBytes(): number {
  const constrained = process.constrainedMemory();
  return constrained > 0 ? Math.min(constrained, totalmem()) : totalmem();
}
