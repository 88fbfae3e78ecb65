/**
 * The default division of a store's memory, and the size of its V8 heap. Log entries and queued
 * writes get what the block cache and the memtables leave.
 */
import { totalmem } from "node:os";
import { getHeapStatistics } from "node:v8";
import type { ResourceLimits } from "node:worker_threads";
import { DEFAULT_BASE } from "../../engine/store/defaults.ts";
import type { Fields } from "../log.ts";

/** In bytes. */
export interface MemoryShares {
  readonly limit: number;
  /** Of the block cache. */
  readonly cache: number;
  /** The size at which a memtable becomes immutable. Up to five may exist at once. */
  readonly memtable: number;
}

interface MemoryFile {
  readonly "memory-usage-limit"?: number;
  readonly "storage.block-cache.capacity"?: number;
  readonly "rocksdb.defaultcf.write-buffer-size"?: number;
}

/** The calling thread's heap, and which of its sizes a flag of Node has fixed for all threads. */
export interface Heap {
  readonly limitBytes: number;
  readonly isLimitFixed: boolean;
  readonly isYoungFixed: boolean;
}

const MIB = 2 ** 20;
/** V8 divides the young generation into two semi-spaces and as much again for large objects. */
const YOUNG_SPACES = 3;
const DEFAULT_SEMI_SPACE_MIB = 16;
const MAX_SEMI_SPACE_MIB = 64;
/** Whatever the heap's size, V8 starts a full collection when buffers have grown by 64 MiB. */
const AMPLE_GARBAGE_BYTES = 96 * MIB;
/** In percent. */
const [MIN_GROWTH, MAX_GROWTH, GROWTH_STEP] = [50, 400, 25];

/** True if Node was started with a matching flag. `name` has dashes; V8 also takes underscores. */
export const isFlagGiven = (name: RegExp): boolean =>
  name.test(
    [...process.execArgv, process.env["NODE_OPTIONS"] ?? ""].join(" ").replaceAll("_", "-"),
  );

export function currentHeap(): Heap {
  return {
    limitBytes: getHeapStatistics().heap_size_limit,
    isLimitFixed: isFlagGiven(/max-(old-space|heap)-size/),
    isYoungFixed: isFlagGiven(/max-(semi-space|heap)-size/),
  };
}

/**
 * Without a limit a store may have three quarters of the machine, as TiKV's may. Keys and log
 * entries live on V8's heap, and the process dies at the heap's limit. So if a flag fixes that, the
 * default limit is at most the heap, plus the cache and memtables whose size the file sets.
 */
export function memoryShares(
  file: MemoryFile,
  heap: Heap = currentHeap(),
  machine: number = machineBytes(),
): MemoryShares {
  const heapBytes = heap.isLimitFixed ? heap.limitBytes : Infinity;
  const memtable = file["rocksdb.defaultcf.write-buffer-size"];
  const allowed = file["memory-usage-limit"] ?? Math.floor((machine * 3) / 4);
  const cache = file["storage.block-cache.capacity"] ?? Math.floor((allowed * 3) / 8);
  const limit =
    file["memory-usage-limit"] ?? Math.min(allowed, heapBytes + cache + 5 * (memtable ?? 0));
  return {
    limit,
    cache,
    memtable:
      memtable ??
      Math.min(DEFAULT_BASE.memtableBytes, Math.floor(limit / 16), Math.floor(heapBytes / 8)),
  };
}

/**
 * The heap for a store with this memory limit; undefined if `heap` is large enough. These are upper
 * bounds: V8 grows both generations only under load. A larger young generation lets the objects of
 * requests in flight die before they are copied.
 */
export function largerHeap(limitBytes: number, heap: Heap): ResourceLimits | undefined {
  const semiSpaceMib = Math.min(
    2 ** Math.floor(Math.log2(limitBytes / MIB / 32)),
    MAX_SEMI_SPACE_MIB,
  );
  const needsYoung = !heap.isYoungFixed && semiSpaceMib > DEFAULT_SEMI_SPACE_MIB;
  const needsOld = !heap.isLimitFixed && limitBytes > heap.limitBytes;
  if (!needsYoung && !needsOld) return undefined;
  return {
    maxOldGenerationSizeMb: Math.ceil(Math.max(limitBytes, heap.limitBytes) / MIB),
    maxYoungGenerationSizeMb: YOUNG_SPACES * Math.max(semiSpaceMib, DEFAULT_SEMI_SPACE_MIB),
  };
}

/**
 * By how much an old generation of `heapBytes` may grow until the next full collection. V8 counts
 * new buffers as growth. Its own choice is a factor that ignores the memory limit: it collects a
 * small heap several times a second, and lets a large one grow fourfold.
 */
export function heapGrowthPercent(limitBytes: number, heapBytes: number): number {
  const garbageBytes = Math.max(Math.min(limitBytes / 5, AMPLE_GARBAGE_BYTES), limitBytes / 16);
  const percent = GROWTH_STEP * Math.round((100 * garbageBytes) / heapBytes / GROWTH_STEP);
  return Math.min(Math.max(percent, MIN_GROWTH), MAX_GROWTH);
}

/**
 * The fields of a warning, if a flag has fixed a heap that cannot hold what the limit allows. The
 * block cache is outside the heap.
 */
export function heapShortage(file: MemoryFile, heap: Heap = currentHeap()): Fields | undefined {
  if (file["memory-usage-limit"] === undefined || !heap.isLimitFixed) return undefined;
  const { limit, cache } = memoryShares(file, heap);
  if (limit - cache <= heap.limitBytes) return undefined;
  return {
    memory_usage_limit: limit,
    block_cache: cache,
    heap_limit: heap.limitBytes,
    remedy: "lower the limit, or run Node without --max-old-space-size",
  };
}

/** Of the machine or, where that is less, of the container. */
export function machineBytes(): number {
  const constrained = process.constrainedMemory();
  return constrained > 0 ? Math.min(constrained, totalmem()) : totalmem();
}
