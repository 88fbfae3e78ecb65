/**
 * The memtable. A `Memtable` is an immutable value. A batch of changes goes through a
 * `MemtableEdit`, which mutates the tree nodes that it has created until `done`.
 *
 * A delete leaves a tombstone only if an older source may have the key, so a memtable with nothing
 * below it is a plain ordered map. Overwritten values stay in the arena for the memtable's
 * lifetime, and count towards its size.
 */
import { assert } from "../../../base/assert.ts";
import { EMPTY_KEY } from "../../../base/bytes.ts";
import type { Key } from "../../../base/bytes.ts";
import * as tree from "../../../base/tree.ts";
import { TOMBSTONE } from "../../table/types.ts";
import type { Entry } from "../../table/types.ts";
import type { ColumnFamily } from "../../types.ts";
import {
  MAX_KEPT_KEY,
  entryAt,
  keep,
  keepWithKey,
  keptBytes,
  keptKeyBytes,
  newArena,
} from "./arena.ts";
import type { Slot } from "./arena.ts";
import { isRangeDeleted, withRangeTombstone } from "../range-tombstones.ts";
import { NEWEST_BYTES, NewestIndex } from "./newest-index.ts";
import { BLOOM_FILTER_BYTES, BloomFilter } from "./bloom-filter.ts";
import { mayHold, mayMeet } from "./stack.ts";
import type { Older } from "./stack.ts";
import type { Memtable } from "../types.ts";

/** Bytes of an entry besides its key's and value's: slots of the tree, header of the string. */
const ENTRY_BYTES = 40;
/** Heap growth per live byte, which includes garbage that has not been collected yet. */
const HEAP_FACTOR = 2;

/** The `generation` of a memtable for which the index of newest versions is not valid. */
export const NO_GENERATION = -1;

/** What an entry takes on the heap. */
const heapBytes = (key: Key): number => HEAP_FACTOR * (ENTRY_BYTES + key.length);

export function emptyMemtable(): Memtable {
  const arena = newArena();
  return {
    entries: { default: tree.empty(), lock: tree.empty(), write: tree.empty() },
    rangeTombstones: { default: tree.empty(), lock: tree.empty(), write: tree.empty() },
    bytes: 0,
    hasDeletes: false,
    arena,
    bloomFilters: { default: new BloomFilter(), lock: new BloomFilter() },
    newest: new NewestIndex(arena),
    generation: 0,
  };
}

/** Whether there is nothing to flush. */
export const isEmpty = (memtable: Memtable): boolean =>
  sizeOf(memtable.entries) === 0 && !hasRangeTombstones(memtable);

/**
 * From this many entries of a family on, it pays to spare a memtable's readers and writers work.
 */
export const MANY_ENTRIES = 1024;

/** Whether each value of `cf` has its key before it in the arena. */
export const keepsKeys = ({ generation }: Memtable, cf: ColumnFamily): boolean =>
  cf === "write" && generation !== NO_GENERATION;

/** Whether any column family has a range tombstone. */
export const hasRangeTombstones = ({ rangeTombstones }: Memtable): boolean =>
  sizeOf(rangeTombstones) > 0;

const sizeOf = (trees: Memtable["entries"] | Memtable["rangeTombstones"]): number =>
  trees.default.size + trees.lock.size + trees.write.size;

type Edits = { [F in ColumnFamily]: tree.Edit<Slot> | undefined };

/** Changes to one memtable that become visible together. */
export class MemtableEdit {
  private readonly base: Memtable;
  private readonly older: Older;
  private readonly edits: Edits = { default: undefined, lock: undefined, write: undefined };
  private rangeTombstones: Memtable["rangeTombstones"];
  private bytes: number;
  private hasDeletes: boolean;
  private generation: number;
  private isDone = false;

  /** `older` are the sources below `base`. */
  constructor(base: Memtable, older: Older) {
    this.base = base;
    this.older = older;
    this.rangeTombstones = base.rangeTombstones;
    this.bytes = base.bytes;
    this.hasDeletes = base.hasDeletes;
    this.generation = base.generation;
  }

  /** The memtable's own entry, or a tombstone if one of its range tombstones covers the key. */
  get(cf: ColumnFamily, key: Key): Entry | undefined {
    const edit = this.edits[cf];
    const slot = edit === undefined ? tree.get(this.base.entries[cf], key) : edit.get(key);
    if (slot !== undefined) return entryAt(this.base.arena, slot);
    return isRangeDeleted(this.rangeTombstones[cf], key) ? TOMBSTONE : undefined;
  }

  /** Copies the value. */
  put(cf: ColumnFamily, key: Key, value: Uint8Array): void {
    const edit = this.edit(cf);
    if (edit.set(key, this.kept(cf, key, value)) === undefined) this.added(cf, key);
    this.bytes += keptBytes(value.length);
  }

  /** `mayBeOlder` is false if the caller knows that no older source has a value for `key`. */
  delete(cf: ColumnFamily, key: Key, mayBeOlder: boolean = true): void {
    this.hasDeletes ||= cf !== "lock";
    const edit = this.edit(cf);
    const isHidden = isRangeDeleted(this.rangeTombstones[cf], key);
    if (mayBeOlder && !isHidden && mayHold(this.older, cf, key)) {
      if (edit.set(key, TOMBSTONE) === undefined) this.added(cf, key);
    } else if (edit.remove(key) !== undefined) {
      this.bytes -= heapBytes(key);
    } else return;
    if (cf === "write" && this.hasIndex(key)) this.base.newest.delete(key);
  }

  /** Deletes [start, end); an empty end is no bound. */
  deleteRange(cf: ColumnFamily, start: Key, end: Key): void {
    this.hasDeletes ||= cf !== "lock";
    // Key lengths are ignored, because summing them would visit every entry.
    const removed = this.edit(cf).removeRange(start, end);
    this.bytes -= removed * heapBytes(EMPTY_KEY);
    if (cf === "write" && removed > 0) this.generation = NO_GENERATION;
    if (!mayMeet(this.older, cf, start, end)) return;
    const rangeTombstones = withRangeTombstone(this.rangeTombstones[cf], start, end);
    if (rangeTombstones === this.rangeTombstones[cf]) return;
    const { default: values, lock, write } = this.rangeTombstones;
    this.rangeTombstones = {
      default: cf === "default" ? rangeTombstones : values,
      lock: cf === "lock" ? rangeTombstones : lock,
      write: cf === "write" ? rangeTombstones : write,
    };
    this.bytes += heapBytes(start) + heapBytes(end);
  }

  /** The new memtable. The edit must not be used afterwards. */
  done(): Memtable {
    assert(!this.isDone, "an edit ends once");
    assert(this.bytes >= 0, "a memtable gives back only the bytes that it has counted");
    this.isDone = true;
    const { base, edits } = this;
    return {
      entries: {
        default: edits.default?.done() ?? base.entries.default,
        lock: edits.lock?.done() ?? base.entries.lock,
        write: edits.write?.done() ?? base.entries.write,
      },
      rangeTombstones: this.rangeTombstones,
      bytes: this.bytes,
      hasDeletes: this.hasDeletes,
      arena: base.arena,
      bloomFilters: base.bloomFilters,
      newest: base.newest,
      generation: this.generation,
    };
  }

  private added(cf: ColumnFamily, key: Key): void {
    this.bytes += heapBytes(key);
    if (cf === "write") return;
    this.base.bloomFilters[cf].add(key);
    this.bytes += BLOOM_FILTER_BYTES;
  }

  private kept(cf: ColumnFamily, key: Key, value: Uint8Array): Slot {
    const { arena, newest } = this.base;
    if (cf !== "write" || !this.hasIndex(key)) return keep(arena, value);
    const slot = keepWithKey(arena, key, value);
    this.bytes += keptKeyBytes(key.length);
    if (newest.put(key, slot)) this.bytes += NEWEST_BYTES;
    return slot;
  }

  /** Whether the index stays valid for this edit after a change of `key`. */
  private hasIndex(key: Key): boolean {
    if (key.length > MAX_KEPT_KEY) this.generation = NO_GENERATION;
    return this.generation !== NO_GENERATION;
  }

  private edit(cf: ColumnFamily): tree.Edit<Slot> {
    assert(!this.isDone, "a memtable does not change once readers can have it");
    const open = this.edits[cf];
    if (open !== undefined) return open;
    if (cf === "write") this.takeIndex();
    return (this.edits[cf] = tree.edit(this.base.entries[cf]));
  }

  /** Takes over the index for this edit, if it was valid for the base memtable. */
  private takeIndex(): void {
    const { newest, generation } = this.base;
    assert(generation <= newest.generation, "no memtable is newer than its index");
    if (newest.generation === generation) this.generation = newest.generation += 1;
    else this.generation = NO_GENERATION;
  }
}
