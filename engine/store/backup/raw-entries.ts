/** Turns stored raw pairs into the entries of a backup's data file. */
import type { RawMode } from "../../raw/command.ts";
import { expiryOf, userValue } from "../../raw/value.ts";
import type { DataFileWriter } from "../../storage/backup-file/writer.ts";
import { EntrySink } from "../../storage/table/entry-sink.ts";
import { RECORD_WORK } from "./entries.ts";
import { UserKey } from "./user-key.ts";

export interface RawEntryOptions {
  readonly writer: DataFileWriter;
  /** The entry during which a block becomes pending is the last. */
  readonly reads: { readonly hasMissed: boolean };
  readonly mode: RawMode;
  readonly nowSeconds: number;
  /** So many bytes are left out at the start of each key. */
  readonly prefixBytes: number;
  readonly maxBytes: number;
  readonly maxWork: number;
}

export class RawEntries extends EntrySink {
  work = 0;
  hasMalformedKey = false;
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
    this.work += RECORD_WORK + this.keyLength + Math.max(0, end - start);
    if (end < 0) return this.hasRoom;
    const stored = mode.ttlEnabled ? bytes.subarray(start, end) : undefined;
    const expiresAt = stored === undefined ? 0 : expiryOf(stored, true);
    if (expiresAt !== 0 && expiresAt <= nowSeconds) return this.hasRoom;
    const user = this.#user;
    this.hasMalformedKey = user?.decode(this, this.keyLength) === false;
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
}
