/**
 * The division of a store's memory limit, and the size of its V8 heap. Log entries, queued writes
 * and garbage get what the other shares leave.
 */
import { totalmem } from "node:os";
import { getHeapStatistics } from "node:v8";
import type { ResourceLimits } from "node:worker_threads";
import { DEFAULT_BASE } from "../engine/store/defaults.ts";
import type { Fields } from "./log.ts";
import { cgroupMemoryBytes } from "./cgroup.ts";

/** All shares are in bytes. */
export interface MemoryShares {
  readonly limit: number;
  /** The size of the block cache. */
  readonly cache: number;
  /** The size at which a memtable becomes immutable. Up to five may exist at once. */
  readonly memtable: number;
  /** For the files of backups and restores; a whole number of MiB. */
  readonly bulk: number;
}

export interface MemoryFile {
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
const [MIN_SEMI_SPACE_MIB, MAX_SEMI_SPACE_MIB] = [4, 64];
/**
 * What a store's process takes beside its limit: 170 MiB for Node, compiled code and threads. The
 * rest is for a supervisor, or for the process that reads a slow disk.
 */
export const OVERHEAD_BYTES: number = 192 * MIB;
/** Requests in flight and the garbage of their buffers do not shrink with the limit. */
const IN_FLIGHT_BYTES = 160 * MIB;
/** What V8 does not count of that: socket buffers, jobs, and the gaps between freed buffers. */
const UNCOUNTED_BYTES = 48 * MIB;
/** Two data files with their copies. */
const MIN_BULK_MIB = 16;
/** Unless buffers count as heap, V8 starts a full collection when they have grown by 64 MiB. */
const AMPLE_GARBAGE_BYTES = 96 * MIB;
/** If they do, more garbage than this saves little time, unless the heap is large. */
const AMPLE_COUNTED_BYTES = 192 * MIB;
/** With less, full collections would follow each other without a pause. */
const LEAST_GARBAGE_BYTES = 32 * MIB;
/** The bounds and the step of the heap's growth between full collections, in percent. */
const [MIN_GROWTH, MAX_GROWTH, GROWTH_STEP] = [50, 400, 25];
const MIN_COUNTED_GROWTH = 10;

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
 * Without a limit, the `stores` of a node may have three quarters of the machine, as TiKV may, if
 * that leaves room for their overhead, or if the cache or memtables that the file sets need it: a
 * store whose cache fills its limit refuses all writes.
 *
 * Keys and log entries live on V8's heap, and the process dies at the heap's limit. So if a flag
 * fixes that, the default limit is at most the heap, plus the cache and memtables whose size the
 * file sets.
 */
export function memoryShares(
  file: MemoryFile,
  heap: Heap = currentHeap(),
  machine: number = machineBytes(),
  stores: number = 1,
): MemoryShares {
  const heapBytes = heap.isLimitFixed ? heap.limitBytes : Infinity;
  const memtable = file["rocksdb.defaultcf.write-buffer-size"];
  const needed = Math.max(
    ((file["storage.block-cache.capacity"] ?? 0) * 8) / 3,
    16 * stores * (memtable ?? 0),
  );
  const allowed =
    file["memory-usage-limit"] ??
    clamp(Math.max(machine - stores * OVERHEAD_BYTES, needed), machine / 4, (machine * 3) / 4);
  const cache =
    file["storage.block-cache.capacity"] ??
    clamp((allowed - IN_FLIGHT_BYTES) / 2, allowed / 8, (allowed * 3) / 8);
  const limit =
    file["memory-usage-limit"] ?? Math.min(allowed, heapBytes + cache + 5 * (memtable ?? 0));
  return {
    limit,
    cache,
    memtable:
      memtable ??
      Math.min(DEFAULT_BASE.memtableBytes, memtableShare(limit), Math.floor(heapBytes / 8)),
    bulk: MIB * clamp(limit / 16 / MIB, MIN_BULK_MIB, Infinity),
  };
}

/**
 * When flushes fall behind, a store holds six memtables, and as much again in log entries. Under a
 * small limit that must leave room for what is in flight. The share is 1/16 from 1 GiB on.
 */
const memtableShare = (limit: number): number =>
  clamp((limit - 512 * MIB) / 8, Math.max(limit / 32, 8 * MIB), limit / 16);

const clamp = (value: number, least: number, most: number): number =>
  Math.floor(Math.min(Math.max(value, least), most));

/**
 * The heap for a store with this memory limit; undefined if flags leave nothing to change. These
 * are upper bounds: V8 grows both generations only under load. Node's own bound for the young
 * generation depends on its version and on the machine, and can be most of a small limit.
 */
export function storeHeap(limitBytes: number, heap: Heap): ResourceLimits | undefined {
  const needsOld = !heap.isLimitFixed && limitBytes > heap.limitBytes;
  if (heap.isYoungFixed && !needsOld) return undefined;
  const semiSpaceMib = 2 ** Math.floor(Math.log2(limitBytes / MIB / 32));
  return {
    maxOldGenerationSizeMb: Math.ceil(Math.max(limitBytes, heap.limitBytes) / MIB),
    maxYoungGenerationSizeMb:
      YOUNG_SPACES * clamp(semiSpaceMib, MIN_SEMI_SPACE_MIB, MAX_SEMI_SPACE_MIB),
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
 * The same for a V8 that counts buffers as heap, so that `usedBytes` includes them. Garbage may
 * take half of what the limit leaves.
 */
export function countedGrowthPercent(limitBytes: number, usedBytes: number): number {
  const affordable = Math.max((limitBytes - UNCOUNTED_BYTES - usedBytes) / 2, LEAST_GARBAGE_BYTES);
  const garbageBytes = Math.min(affordable, Math.max(AMPLE_COUNTED_BYTES, usedBytes / 2));
  return clamp((100 * garbageBytes) / usedBytes, MIN_COUNTED_GROWTH, MAX_GROWTH);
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

/** The machine's memory, or the control group's limit if that is less. */
export function machineBytes(): number {
  const constrained = cgroupMemoryBytes() ?? process.constrainedMemory();
  return constrained > 0 ? Math.min(constrained, totalmem()) : totalmem();
}
