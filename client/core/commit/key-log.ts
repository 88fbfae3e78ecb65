/** A list of keys that is cheap to extend and to keep: each thousand become one string. */
import type { Key } from "../../../engine/base/bytes.ts";

const CHUNK_KEYS = 1024;

interface Chunk {
  readonly text: string;
  /** Where each key ends in `text`. */
  readonly ends: Uint32Array;
}

export class KeyLog {
  /** The memory that the keys take once they are packed. */
  bytes = 0;
  readonly #chunks: Chunk[] = [];
  #last: Key[] = [];

  push(key: Key): void {
    this.bytes += key.length + Uint32Array.BYTES_PER_ELEMENT;
    if (this.#last.push(key) < CHUNK_KEYS) return;
    const ends = new Uint32Array(CHUNK_KEYS);
    for (let i = 0, end = 0; i < CHUNK_KEYS; i++) ends[i] = end += this.#last[i]!.length;
    this.#chunks.push({ text: this.#last.join(""), ends });
    this.#last = [];
  }

  /** Visits the keys in their order, until one fails `test`. */
  every(test: (key: Key) => boolean): boolean {
    for (const { text, ends } of this.#chunks)
      if (!ends.every((end, i) => test(copyOf(text.slice(i === 0 ? 0 : ends[i - 1], end)))))
        return false;
    return this.#last.every(test);
  }
}

/** A slice would keep its whole chunk in memory. */
const copyOf = (slice: string): Key => ` ${slice}`.slice(1) as Key;
