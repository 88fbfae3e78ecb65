/** Copies ranges of bytes without a view for each, which would cost more than a short copy. */
import { EMPTY_BYTES } from "./bytes.ts";

/** Up to this length, bytes are copied one by one, and up to the second in words. */
const FEW_BYTES = 24;
const WORDWISE_BYTES = 256;

/** It is fast while consecutive ranges have the same source. */
export class RangeCopier {
  #source: Uint8Array = EMPTY_BYTES;
  #words: DataView | undefined = undefined;

  /** Copies `source[start, end)` to offset `at` of `target`, of which `words` is a view. */
  copy(
    source: Uint8Array,
    start: number,
    end: number,
    target: Uint8Array,
    words: DataView,
    at: number,
  ): void {
    const length = end - start;
    if (length <= FEW_BYTES) {
      for (let i = 0; i < length; i++) target[at + i] = source[start + i]!;
    } else if (length === source.length) target.set(source, at);
    else if (length > WORDWISE_BYTES) target.set(source.subarray(start, end), at);
    else {
      const from = source === this.#source ? this.#words! : this.#wordsOf(source);
      for (let i = 0; i < length - 4; i += 4)
        words.setInt32(at + i, from.getInt32(start + i, true), true);
      // The last word may overlap the one before it.
      words.setInt32(at + length - 4, from.getInt32(end - 4, true), true);
    }
  }

  #wordsOf(source: Uint8Array): DataView {
    this.#source = source;
    return (this.#words = new DataView(source.buffer, source.byteOffset, source.length));
  }
}
