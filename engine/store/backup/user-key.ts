/** Decodes the memcomparable keys of a scan into one buffer. */
import { EMPTY_BYTES } from "../../base/bytes.ts";
import { wordsOf } from "../../storage/table/entry-bytes.ts";

/** A memcomparable key has groups of eight bytes and a marker. */
const GROUP = 8;

export class UserKey {
  bytes: Uint8Array = EMPTY_BYTES;
  length = 0;
  #words: DataView = wordsOf(EMPTY_BYTES);

  /** Takes `key[start, end)`, of which `keyView` is a view. False if that is malformed. */
  decode(key: Uint8Array, keyView: DataView, start: number, end: number): boolean {
    if (end <= start || (end - start) % (GROUP + 1) !== 0) return false;
    if (this.bytes.length < end) {
      this.bytes = new Uint8Array(2 * end);
      this.#words = wordsOf(this.bytes);
    }
    const { bytes } = this;
    const words = this.#words;
    const padding = 0xff - key[end - 1]!;
    let isValid = padding >= 1 && padding <= GROUP;
    let length = 0;
    for (let from = start; from < end; from += GROUP + 1, length += GROUP) {
      isValid &&= from === start || key[from - 1] === 0xff;
      words.setInt32(length, keyView.getInt32(from, true), true);
      words.setInt32(length + 4, keyView.getInt32(from + 4, true), true);
    }
    for (let i = length - padding; i < length; i++) isValid &&= bytes[i] === 0;
    this.length = length - padding;
    return isValid;
  }
}
