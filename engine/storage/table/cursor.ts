/** A bidirectional cursor over one table. It decodes one restart group at a time. */
import { assert } from "../../base/assert.ts";
import { EMPTY_KEY } from "../../base/bytes.ts";
import type { Key } from "../../base/bytes.ts";
import { Group } from "./block-reader.ts";
import type { Block } from "./block-reader.ts";
import { EntryHead } from "./entry-head.ts";
import type { TableIndex } from "./index-block.ts";
import { TOMBSTONE } from "./types.ts";
import type { Entry, EntryCursor, Sink } from "./types.ts";

/** Supplies a cursor with a table's blocks, and records failed reads. */
export interface BlockSource {
  /** After a failure: true if the read is merely pending. */
  readonly isPending?: boolean;
  /** Enters the partition of `key`, or the last without a key. Undefined if the read fails. */
  index(key: Key | undefined): TableIndex | undefined;
  /** Enters the next or previous partition. Undefined if there is none, or if the read fails. */
  neighbour(step: 1 | -1): TableIndex | undefined;
  /** Undefined if the read fails. */
  block(ordinal: number): Block | undefined;
  /** Records that a block's entries are out of order. */
  corrupt(ordinal: number): void;
}

export class TableCursor implements EntryCursor {
  isPending = false;
  /** See `Block.prefetch`. */
  prefetched = 0;
  private readonly source: BlockSource;
  private readonly head: EntryHead = new EntryHead();
  private readonly group: Group = new Group();
  private index: TableIndex | undefined;
  private block: Block | undefined;
  private ordinal = 0;
  private groupNumber = 0;
  /** Index in the group; briefly `group.count` or -1 while the cursor changes groups. */
  private at = 0;
  private isValid = false;
  private madeKey: Key | undefined;
  private madeEntry: Entry | undefined;

  constructor(source: BlockSource) {
    this.source = source;
  }

  get valid(): boolean {
    return this.isValid;
  }

  get key(): Key {
    return (this.madeKey ??= this.makeKey());
  }

  get entry(): Entry {
    return (this.madeEntry ??= this.makeEntry());
  }

  seek(key: Key): void {
    this.leave();
    const index = this.enterIndex(this.source.index(key));
    if (index === undefined || index.count === 0) return;
    const ordinal = Math.max(index.find(key), 0);
    if (!this.enterBlock(ordinal)) return;
    if (!this.enterGroup(this.block!.groupOf(key, this.head))) return;
    this.at = this.group.lowerBound(key, this.head);
    this.settleForward();
  }

  seekBefore(key: Key): void {
    this.leave();
    const isBounded = key !== EMPTY_KEY;
    const index = this.enterIndex(this.source.index(isBounded ? key : undefined));
    if (index === undefined || index.count === 0) return;
    const ordinal = isBounded ? index.find(key) : index.count - 1;
    if (ordinal < 0 || !this.enterBlock(ordinal)) return;
    const block = this.block!;
    const group = isBounded ? block.groupOf(key, this.head) : block.groups - 1;
    if (!this.enterGroup(group)) return;
    this.at = (isBounded ? this.group.lowerBound(key, this.head) : this.group.count) - 1;
    this.settleBackward();
  }

  next(): void {
    assert(this.isValid, "only a valid cursor moves");
    const left = this.madeKey;
    this.leave();
    this.at += 1;
    this.settleForward(left);
  }

  previous(): void {
    assert(this.isValid, "only a valid cursor moves");
    const left = this.madeKey;
    this.leave();
    this.at -= 1;
    this.settleBackward(left);
  }

  /** Parses the entry heads directly. Only the group in which it stops is decoded. */
  drain(sink: Sink, bound: Key): void {
    const { group, head, key } = this;
    sink.setKey(key);
    // As in `Block.find`, only a key that shares exactly `matched` bytes needs a comparison.
    let matched = bound === EMPTY_KEY ? -1 : 0;
    while (matched >= 0 && matched < key.length && key[matched] === bound[matched]) matched++;
    this.leave();
    let block = this.block!;
    let isLaidOut = true;
    let headsEnd = block.headEnd(this.groupNumber);
    let value = group.valueStart(this.at);
    group.loadHead(this.at, head);
    for (;;) {
      const end = value + head.valueSize;
      if (end > block.valuesEnd) return this.source.corrupt(this.ordinal);
      const wantsMore = sink.accept(block.bytes, value, head.isTombstone ? -1 : end);
      let next = head.keyEnd;
      value = end;
      this.at += 1;
      if (next === headsEnd) {
        if (!this.leaveGroup(end)) return;
        block = this.block!;
        isLaidOut = false;
        next = block.headStart(this.groupNumber);
        headsEnd = block.headEnd(this.groupNumber);
        value = block.valueStart(this.groupNumber);
      }
      const { bytes } = block;
      if (!head.read(bytes, next, headsEnd) || !follows(head, bytes, sink))
        return this.source.corrupt(this.ordinal);
      if (!wantsMore || head.shared < matched) break;
      if (head.shared === matched) {
        if (head.compare(bytes, bound, matched) >= 0) break;
        ({ matched } = head);
      }
      sink.setSuffix(head.shared, bytes, head.keyStart, head.keyEnd);
    }
    this.isValid = isLaidOut || this.enterGroup(this.groupNumber);
  }

  /** Moves to the start of the next group without reading it. False if there is none. */
  private leaveGroup(valuesEnd: number): boolean {
    if (valuesEnd !== this.block!.valueEnd(this.groupNumber)) {
      this.source.corrupt(this.ordinal);
      return false;
    }
    this.at = 0;
    if (++this.groupNumber < this.block!.groups) return true;
    this.groupNumber = 0;
    if (!this.enterNeighbour(1)) return false;
    this.prefetched = this.block!.prefetch();
    return true;
  }

  /**
   * If the cursor is past the end of its group, moves it to the first entry of the next. `left` is
   * the key that it has just left, if that is known.
   */
  private settleForward(left?: Key): void {
    const { group } = this;
    if (this.at === group.count) {
      const last = left ?? group.key(group.count - 1);
      const isLastGroup = this.groupNumber + 1 === this.block!.groups;
      if (isLastGroup && !this.enterNeighbour(1)) return;
      if (!this.enterGroup(isLastGroup ? 0 : this.groupNumber + 1)) return;
      const key = group.key(0);
      if (key <= last) return this.source.corrupt(this.ordinal);
      this.madeKey = key;
      this.at = 0;
    }
    this.isValid = true;
  }

  /**
   * If the cursor is before the start of its group, moves it to the previous group's last entry.
   */
  private settleBackward(left?: Key): void {
    const { group } = this;
    if (this.at < 0) {
      const first = left ?? group.key(0);
      const isFirstGroup = this.groupNumber === 0;
      if (isFirstGroup && !this.enterNeighbour(-1)) return;
      const before = isFirstGroup ? this.block!.groups - 1 : this.groupNumber - 1;
      if (!this.enterGroup(before)) return;
      const key = group.key(group.count - 1);
      if (key >= first) return this.source.corrupt(this.ordinal);
      this.madeKey = key;
      this.at = group.count - 1;
    }
    this.isValid = true;
  }

  private enterIndex(index: TableIndex | undefined): TableIndex | undefined {
    this.isPending = index === undefined && this.source.isPending === true;
    return (this.index = index);
  }

  /** Enters the next or previous block. False if there is none. */
  private enterNeighbour(step: 1 | -1): boolean {
    const ordinal = this.ordinal + step;
    if (ordinal >= 0 && ordinal < this.index!.count) return this.enterBlock(ordinal);
    const index = this.enterIndex(this.source.neighbour(step));
    return index !== undefined && this.enterBlock(step === 1 ? 0 : index.count - 1);
  }

  private enterBlock(ordinal: number): boolean {
    this.ordinal = ordinal;
    this.block = this.source.block(ordinal);
    if (this.block === undefined) this.isPending = this.source.isPending === true;
    return this.block !== undefined;
  }

  private enterGroup(group: number): boolean {
    this.groupNumber = group;
    if (this.group.read(this.block!, group, this.head)) return true;
    this.source.corrupt(this.ordinal);
    return false;
  }

  private leave(): void {
    this.isValid = false;
    this.madeKey = undefined;
    this.madeEntry = undefined;
  }

  private makeKey(): Key {
    assert(this.isValid, "only a valid cursor has a key");
    return this.group.key(this.at);
  }

  private makeEntry(): Entry {
    assert(this.isValid, "only a valid cursor has an entry");
    const start = this.group.valueStart(this.at);
    const end = this.group.valueEnd(this.at);
    return end < 0 ? TOMBSTONE : this.block!.view(start, end - start);
  }
}

/**
 * True if the key of `head` is above the sink's. Extends `head.shared` to their whole common
 * prefix, which a restart does not state.
 */
function follows(head: EntryHead, bytes: Uint8Array, { key, keyLength }: Sink): boolean {
  let { shared, keyStart } = head;
  const { keyEnd } = head;
  for (; shared < keyLength && keyStart < keyEnd && key[shared] === bytes[keyStart]; shared++)
    keyStart++;
  head.shared = shared;
  head.keyStart = keyStart;
  return (
    keyStart < keyEnd &&
    (shared < keyLength ? key[shared]! < bytes[keyStart]! : shared === keyLength)
  );
}
