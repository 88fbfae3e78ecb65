/**
 * The in-memory Raft log: a persistent vector of entries in chunks of 64, aligned to their index.
 * Appending copies at most one chunk of references; truncating or compacting copies at most one
 * chunk and the list of chunks. Earlier versions of the log are not changed.
 */
import type { LogIndex, Term } from "../base/ids.ts";
import type { Entry } from "./types.ts";
import { assert } from "../base/assert.ts";
import { plusIndex } from "../base/ids.ts";
import { withLast } from "../base/lists.ts";

/** Entries `base + 1` to `last`. Build and read it only by the functions of this file. */
export interface Log {
  /** The index of the last compacted entry; 0 if there is none. */
  readonly base: LogIndex;
  readonly baseTerm: Term;
  /** The index of the last entry; `base` if the log is empty. */
  readonly last: LogIndex;
  readonly lastTerm: Term;
  /** The number of the first chunk in `chunks`. Chunk n covers the indexes [64 n, 64 n + 64). */
  readonly firstChunk: number;
  /** Full chunks, except that the first may lack entries at its front. */
  readonly chunks: readonly (readonly Entry[])[];
  /** The incomplete chunk after `chunks`, which takes the next entry. */
  readonly tail: readonly Entry[];
  /** The sum of `entrySize` over all entries. */
  readonly bytes: number;
}

const CHUNK = 64;
const chunkOf = (index: number): number => Math.floor(index / CHUNK);

/** The bytes that size limits charge for an entry, in addition to its data. */
export const ENTRY_OVERHEAD_BYTES = 16;

/** The size of `entry` for limits, in bytes. */
export const entrySize = (entry: Entry): number => entry.data.length + ENTRY_OVERHEAD_BYTES;

/** An empty log whose first entry will follow `base`. */
export function emptyLog(base: LogIndex, baseTerm: Term): Log {
  return {
    base,
    baseTerm,
    last: base,
    lastTerm: baseTerm,
    firstChunk: chunkOf(base + 1),
    chunks: [],
    tail: [],
    bytes: 0,
  };
}

/** `log` with `entries` appended. */
export function append(log: Log, entries: readonly Entry[]): Log {
  const count = entries.length;
  if (count === 0) return log;
  assert(entries[0]!.index === log.last + 1, "entries follow the last one");
  assert(entries[0]!.term >= log.lastTerm, "terms in a log never fall");
  let chunks = log.chunks;
  let { tail } = log;
  let { bytes } = log;
  for (let i = 0; i < count; i++) bytes += entrySize(entries[i]!);
  for (let at = 0; at < count;) {
    const room = CHUNK - (entries[at]!.index % CHUNK);
    tail = count === 1 ? withLast(tail, entries[0]!) : tail.concat(entries.slice(at, at + room));
    at += room;
    if (at <= count) {
      chunks = [...chunks, tail];
      tail = [];
    }
  }
  const end = entries[count - 1]!;
  assert(end.index === log.last + count, "indexes in a log are consecutive");
  return {
    base: log.base,
    baseTerm: log.baseTerm,
    last: end.index,
    lastTerm: end.term,
    firstChunk: log.firstChunk,
    chunks,
    tail,
    bytes,
  };
}

/** The total size of the entries `first` to `last`. */
function bytesOf(log: Log, first: LogIndex, last: LogIndex): number {
  let bytes = 0;
  for (let index = first; index <= last; index = plusIndex(index, 1)) {
    bytes += entrySize(entryAt(log, index));
  }
  return bytes;
}

/** `log` without the entries after `index`. */
export function truncateAfter(log: Log, index: LogIndex): Log {
  assert(index >= log.base && index < log.last, "only what is in the log is truncated");
  const chunk = chunkOf(index + 1);
  const open = chunkAt(log, chunk);
  return {
    base: log.base,
    baseTerm: log.baseTerm,
    last: index,
    lastTerm: termAt(log, index)!,
    firstChunk: log.firstChunk,
    chunks: log.chunks.slice(0, chunk - log.firstChunk),
    tail: open.slice(0, index + 1 - startOf(log, chunk)),
    bytes: log.bytes - bytesOf(log, plusIndex(index, 1), log.last),
  };
}

/** `log` without the entries up to `index`. */
export function compactTo(log: Log, index: LogIndex): Log {
  if (index <= log.base) return log;
  assert(index <= log.last, "only what is in the log is compacted");
  const baseTerm = termAt(log, index)!;
  if (index === log.last) return emptyLog(index, baseTerm);
  const chunk = chunkOf(index + 1);
  const kept = chunkAt(log, chunk).slice(index + 1 - startOf(log, chunk));
  const skipped = chunk - log.firstChunk;
  const inTail = skipped === log.chunks.length;
  return {
    base: index,
    baseTerm,
    last: log.last,
    lastTerm: log.lastTerm,
    firstChunk: chunk,
    chunks: inTail ? [] : [kept, ...log.chunks.slice(skipped + 1)],
    tail: inTail ? kept : log.tail,
    bytes: log.bytes - bytesOf(log, plusIndex(log.base, 1), index),
  };
}

/** The term of the entry at `index`; undefined (never 0) outside [`base`, `last`]. */
export function termAt(log: Log, index: LogIndex): Term | undefined {
  if (index === log.last) return log.lastTerm;
  if (index === log.base) return log.baseTerm;
  if (index < log.base || index > log.last) return undefined;
  return entryAt(log, index).term;
}

/** The entry at `index`, which must be in the log. */
export function entryAt(log: Log, index: LogIndex): Entry {
  assert(index > log.base && index <= log.last, "the entry is in the log");
  const chunk = chunkOf(index);
  return chunkAt(log, chunk)[index - startOf(log, chunk)]!;
}

/** Entries `from` to `to`, both included: as many as fit in `maxBytes`, and at least one. */
export function slice(
  log: Log,
  from: LogIndex,
  to: LogIndex,
  maxBytes: number = Number.POSITIVE_INFINITY,
): readonly Entry[] {
  // A literal has the exact size; the first push allocates room for 17 items.
  if (from === to) return [entryAt(log, from)];
  const entries: Entry[] = [];
  let bytes = 0;
  for (let index = from; index <= to; index = plusIndex(index, 1)) {
    const entry = entryAt(log, index);
    bytes += entrySize(entry);
    if (bytes > maxBytes && entries.length > 0) break;
    entries.push(entry);
  }
  return entries;
}

/**
 * The largest index up to `index` whose term is at most `term`. A log that contains (index, term)
 * cannot match this one beyond it. The result is below `base` if the search reaches compacted
 * entries.
 */
export function agreementBefore(log: Log, index: LogIndex, term: Term): LogIndex {
  let at = index < log.last ? index : log.last;
  while (at > 0 && at >= log.base && termAt(log, at)! > term) at = plusIndex(at, -1);
  return at;
}

function chunkAt(log: Log, chunk: number): readonly Entry[] {
  const at = chunk - log.firstChunk;
  return at === log.chunks.length ? log.tail : log.chunks[at]!;
}

function startOf(log: Log, chunk: number): number {
  return Math.max(chunk * CHUNK, log.base + 1);
}
