/**
 * What the function of a serializable transaction has read on the client, or in a nested
 * transaction. Its writes may depend on that just as much, so the commit validates it too.
 *
 * These reads see newer data than the transaction's snapshot, so a change counts only from the
 * first of them on. The keys that the function writes separately are left out, because each run
 * would conflict with its own write.
 */
import type { Key } from "../../../engine/base/bytes.ts";
import type { KeyRange } from "../../../engine/base/range.ts";
import { gapsIn, intersecting } from "../../../engine/base/range-set.ts";
import type { Timestamp } from "../../../engine/base/timestamp.ts";
import type { ClientReadNotes } from "../ports.ts";
import { ReadSet } from "./read-set.ts";
import { isOneKey, type SerializableReads } from "./serializable.ts";

const CHOICE =
  "the transaction's function has read it on the client or in a nested transaction, and the commit checks that read too: pass { separate: true } to that call if no write depends on it";

export class ClientReads implements ClientReadNotes {
  readonly #read = new ReadSet();
  readonly #writtenSeparately = new ReadSet();
  /** The least timestamp of the reads. */
  #readTs: Timestamp | undefined;
  #firstExpiry: { readonly key: Key; readonly expiresAtMs: number } | undefined;

  at(readTs: Timestamp): this {
    if (this.#readTs === undefined || readTs < this.#readTs) this.#readTs = readTs;
    return this;
  }

  addKey(key: Key, expiresAtMs: number = 0): void {
    this.#read.addKey(key);
    this.addExpiry(key, expiresAtMs);
  }

  readonly addExpiry = (key: Key, expiresAtMs: number): void => {
    if (expiresAtMs !== 0 && expiresAtMs < (this.#firstExpiry?.expiresAtMs ?? Infinity))
      this.#firstExpiry = { key, expiresAtMs };
  };

  addKeys(keys: readonly Key[], found: ReadonlyMap<Key, { readonly expiresAtMs: number }>): void {
    for (const key of keys) this.addKey(key, found.get(key)?.expiresAtMs);
  }

  readonly addRange = (range: KeyRange): void => this.#read.add(range);

  addSeparateWrite(written: Key | KeyRange): void {
    if (typeof written === "string") this.#writtenSeparately.addKey(written);
    else this.#writtenSeparately.add(written);
  }

  /** The reads that the commit must validate beside the transaction's `own`, if there are any. */
  toValidate(own: SerializableReads): SerializableReads | undefined {
    if (this.#readTs === undefined) return undefined;
    const reads = own.since(this.#readTs, CHOICE);
    const separate = this.#writtenSeparately.ranges();
    for (const read of this.#read.ranges())
      for (const range of gapsIn(read, intersecting(separate, read)))
        if (isOneKey(range)) reads.addKey(range.start);
        else reads.addRange(range);
    const first = this.#firstExpiry;
    if (first !== undefined && !this.#writtenSeparately.has(first.key))
      reads.addExpiry(first.key, first.expiresAtMs);
    return reads;
  }
}
