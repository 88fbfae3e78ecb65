/**
 * The memtable's arena. Values are packed into append-only chunks, so snapshots can share them with
 * the writer. A record is:
 *
 *   | size of the value (4) | value |
 *
 * For the hash index (`newest-index.ts`), which stores no keys, the key precedes the value:
 *
 *   | key | size of the key (4) | size of the value (4) | value |
 *
 * Values are copied because they arrive as views of network or log buffers, which they would keep
 * alive. An object per value would also cost memory and garbage collection time: see
 * docs/design/storage.md#the-lsm-tree, "What an entry costs".
 */
import { readU32, writeU32 } from "../../../base/big-endian.ts";
import { assert } from "../../../base/assert.ts";
import { EMPTY_BYTES, keyFromRange, writeKey } from "../../../base/bytes.ts";
import type { Key } from "../../../base/bytes.ts";
import { type EntryBytes, wordsOf } from "../../table/entry-bytes.ts";
import { TOMBSTONE } from "../../table/types.ts";
import type { Entry, Sink } from "../../table/types.ts";
import { filterKeyBytes } from "../../table/filter-key.ts";

/** Mutable, and shared by all versions of a memtable. */
export interface Arena {
  readonly chunks: Uint8Array[];
  /** The buffer of each chunk, cached because the getter calls into the V8 runtime. */
  readonly buffers: ArrayBufferLike[];
  /** A view of each chunk. */
  readonly words: DataView[];
  /** The index of the current chunk, and how many of its bytes are used. */
  filling: number;
  used: number;
}

/**
 * A value's position in the arena plus one, or `TOMBSTONE`. A small integer needs no allocation.
 */
export type Slot = number;

/** Positions count as if all chunks had this size. */
const CHUNK = 64 * 1024;
const FIRST_CHUNK = 4 * 1024;
/** A larger record gets its own chunk, because it could waste too much of a shared one. */
const LARGEST_SHARED = CHUNK / 8;
const SIZE_BYTES = 4;
/** The longest key that can be stored: its value must start in the chunk's first `CHUNK` bytes. */
export const MAX_KEPT_KEY: number = CHUNK - SIZE_BYTES - 1;

export const newArena = (): Arena => ({
  chunks: [EMPTY_BYTES],
  buffers: [EMPTY_BYTES.buffer],
  words: [wordsOf(EMPTY_BYTES)],
  filling: 0,
  used: 0,
});

/** Arena bytes for a value of this length. */
export const keptBytes = (length: number): number => SIZE_BYTES + length;

/** Additional arena bytes for a key that is stored with its value. */
export const keptKeyBytes = (length: number): number => length + SIZE_BYTES;

/** Copies `value`; the result is never `TOMBSTONE`. */
export const keep = (arena: Arena, value: Uint8Array): Slot =>
  place(arena, room(arena, keptBytes(value.length)), value);

/** Copies `value`, and `key` before it, which is no longer than `MAX_KEPT_KEY`. */
export function keepWithKey(arena: Arena, key: Key, value: Uint8Array): Slot {
  assert(key.length <= MAX_KEPT_KEY, "a kept key ends in the first chunk's worth of bytes");
  const head = keptKeyBytes(key.length);
  const position = room(arena, head + keptBytes(value.length));
  const chunk = arena.chunks[Math.floor(position / CHUNK)]!;
  const end = writeKey(key, chunk, position % CHUNK);
  writeU32(key.length, chunk, end);
  return place(arena, position + head, value);
}

/** Whether the key stored at `slot` has the first `length` bytes of `key` as its filter key. */
export function keptBeginsWith(arena: Arena, slot: Slot, key: Key, length: number): boolean {
  const position = slot - 1;
  const chunk = arena.chunks[Math.floor(position / CHUNK)]!;
  const end = (position % CHUNK) - SIZE_BYTES;
  const size = readU32(chunk, end);
  if (filterKeyBytes("write", size) !== length) return false;
  const start = end - size;
  for (let i = 0; i < length; i++) {
    if (chunk[start + i] !== key.charCodeAt(i)) return false;
  }
  return true;
}

/** Whether the key stored at `slot` is less than `key`. Their first `length` bytes are equal. */
export function keptPrecedes(arena: Arena, slot: Slot, key: Key, length: number): boolean {
  const position = slot - 1;
  const chunk = arena.chunks[Math.floor(position / CHUNK)]!;
  const end = (position % CHUNK) - SIZE_BYTES;
  const size = readU32(chunk, end);
  const start = end - size;
  for (let i = length; i < size && i < key.length; i++) {
    const difference = chunk[start + i]! - key.charCodeAt(i);
    if (difference !== 0) return difference < 0;
  }
  return size < key.length;
}

/** The key stored at `slot`, without its first `length` bytes. */
export function keptRest(arena: Arena, slot: Slot, length: number): Key {
  const position = slot - 1;
  const chunk = arena.chunks[Math.floor(position / CHUNK)]!;
  const end = (position % CHUNK) - SIZE_BYTES;
  return keyFromRange(chunk, end - readU32(chunk, end) + length, end);
}

/** A view of the value at `slot`, or `TOMBSTONE`. */
export function entryAt(arena: Arena, slot: Slot): Entry {
  if (slot === TOMBSTONE) return TOMBSTONE;
  const position = slot - 1;
  const index = Math.floor(position / CHUNK);
  const start = position % CHUNK;
  const size = readU32(arena.chunks[index]!, start);
  return new Uint8Array(arena.buffers[index]!, start + SIZE_BYTES, size);
}

/** Passes the value at `slot` to `sink`, and returns its answer. */
export function passEntry(arena: Arena, slot: Slot, sink: Sink): boolean {
  if (slot === TOMBSTONE) return sink.accept(EMPTY_BYTES, 0, -1);
  const chunk = arena.chunks[Math.floor((slot - 1) / CHUNK)]!;
  const start = ((slot - 1) % CHUNK) + SIZE_BYTES;
  return sink.accept(chunk, start, start + readU32(chunk, start - SIZE_BYTES));
}

/** Points `entry` to the value at `slot`, which is no tombstone, and to its key if that is kept. */
export function pointTo(arena: Arena, slot: Slot, entry: EntryBytes, hasKey: boolean): void {
  const index = Math.floor((slot - 1) / CHUNK);
  const start = (slot - 1) % CHUNK;
  const words = (entry.valueWords = arena.words[index]!);
  entry.values = arena.chunks[index]!;
  entry.valueStart = start + SIZE_BYTES;
  entry.valueEnd = start + SIZE_BYTES + words.getUint32(start);
  if (!hasKey) return;
  entry.keys = entry.values;
  entry.keyWords = words;
  entry.keyEnd = start - SIZE_BYTES;
  entry.keyStart = start - SIZE_BYTES - words.getUint32(start - SIZE_BYTES);
}

/** Writes `value` at an allocated position. */
function place(arena: Arena, position: number, value: Uint8Array): Slot {
  const chunk = arena.chunks[Math.floor(position / CHUNK)]!;
  const start = position % CHUNK;
  writeU32(value.length, chunk, start);
  chunk.set(value, start + SIZE_BYTES);
  return position + 1;
}

/** Allocates `size` bytes, and returns their position. */
function room(arena: Arena, size: number): number {
  if (size > LARGEST_SHARED) return addChunk(arena, size) * CHUNK;
  if (arena.used + size > arena.chunks[arena.filling]!.length) refill(arena, size);
  const start = arena.used;
  assert(start + size <= CHUNK, "a shared record ends within its chunk");
  arena.used = start + size;
  return arena.filling * CHUNK + start;
}

function refill(arena: Arena, atLeast: number): void {
  const doubled = 2 * arena.chunks[arena.filling]!.length;
  const size = Math.min(Math.max(doubled, FIRST_CHUNK, atLeast), CHUNK);
  arena.filling = addChunk(arena, size);
  arena.used = 0;
}

/** Returns the index of the new chunk. */
function addChunk({ chunks, buffers, words }: Arena, size: number): number {
  const chunk = new Uint8Array(size);
  buffers.push(chunk.buffer);
  words.push(wordsOf(chunk));
  return chunks.push(chunk) - 1;
}
