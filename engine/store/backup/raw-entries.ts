/** Turns stored raw pairs into the entries of a backup's data file. */
import type { RawMode } from "../../raw/command.ts";
import { expiryOf, userValue } from "../../raw/value.ts";
import type { DataFileWriter } from "../../storage/backup-file/writer.ts";
import { EntrySink } from "../../storage/table/entry-sink.ts";
import { RECORD_WORK } from "./entries.ts";
import { UserKey } from "./user-key.ts";
import { type Key, keyFromRange } from "../../base/bytes.ts";
import { isEncodedKeyAt } from "../../base/memcomparable.ts";
import { LOOKUP_WORK } from "../../storage/read-budget.ts";

export interface RawEntryOptions {
  readonly writer: DataFileWriter;
  /** The entry during which a block becomes pending is the last. */
  readonly reads: { readonly hasMissed: boolean };
  readonly mode: RawMode;
  readonly nowSeconds: number;
  /** Undefined if the store has no transactional entries among its raw ones. */
  readonly isTransactional: ((key: Key, value: Uint8Array) => boolean) | undefined;
  /** So many bytes are left out at the start of each key. */
  readonly prefixBytes: number;
  readonly maxBytes: number;
  readonly maxWork: number;
}

export class RawEntries extends EntrySink {
  work = 0;
  hasMalformedKey = false;
  /** A key that is not taken yet, because a block of its records is pending. */
  undecided: Key | undefined;
  readonly #options: RawEntryOptions;
  /** For API version 2, whose stored keys are encoded. */
  readonly #user: UserKey | undefined;

  constructor(options: RawEntryOptions) {
    super();
    this.#options = options;
    this.#user = options.mode.apiV2 === true ? new UserKey() : undefined;
  }

  get isFull(): boolean {
    return this.#options.writer.bytes >= this.#options.maxBytes;
  }

  get hasRoom(): boolean {
    const { maxWork, reads } = this.#options;
    return this.work < maxWork && !this.isFull && !this.hasMalformedKey && !reads.hasMissed;
  }

  override accept(bytes: Uint8Array, start: number, end: number): boolean {
    const { writer, mode, nowSeconds, prefixBytes } = this.#options;
    const isForeign = end >= 0 && this.#isTransactional(bytes, start, end);
    if (this.undecided !== undefined) return false;
    this.work += RECORD_WORK + this.keyLength + Math.max(0, end - start);
    if (end < 0 || isForeign) return this.hasRoom;
    const stored = mode.ttlEnabled ? bytes.subarray(start, end) : undefined;
    const expiresAt = stored === undefined ? 0 : expiryOf(stored, true);
    if (expiresAt !== 0 && expiresAt <= nowSeconds) return this.hasRoom;
    const user = this.#user;
    this.hasMalformedKey = user?.decode(this.key, this.keyView, 0, this.keyLength) === false;
    if (this.hasMalformedKey) return false;
    const valueEnd = stored === undefined ? end : start + userValue(stored, true).length;
    const keyEnd = user?.length ?? this.keyLength;
    writer.addBytes(
      user?.bytes ?? this.key,
      prefixBytes,
      keyEnd,
      bytes,
      start,
      valueEnd,
      expiresAt,
    );
    return this.hasRoom;
  }

  #isTransactional(bytes: Uint8Array, start: number, end: number): boolean {
    const { isTransactional, reads } = this.#options;
    if (isTransactional === undefined || !isEncodedKeyAt(this.key, 0, this.keyLength)) return false;
    const key = keyFromRange(this.key, 0, this.keyLength);
    const isFound = isTransactional(key, bytes.subarray(start, end));
    if (reads.hasMissed) this.undecided = key;
    else this.work += LOOKUP_WORK;
    return isFound;
  }
}
