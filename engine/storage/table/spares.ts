/**
 * A pool of the buffers of evicted blocks, reused for the next reads. Without it, a full cache
 * would leave one array to the garbage collector at every miss. Those are freed only after many
 * megabytes have accumulated, and they fragment memory.
 */
import { assert } from "../../base/assert.ts";

/** Sizes are rounded up to a multiple of this, because blocks differ slightly in size. */
const GRAIN = 256;
/** Larger blocks have too many sizes for the pool, so a spare may be an eighth too large. */
const EXACT_BYTES = 8 << 10;
/** Larger ones are rare, and not worth keeping. */
const LARGEST = 64 << 10;
/** Maximum total size of the pool. */
const KEPT_BYTES = 1 << 20;

export class Spares {
  private readonly bySize: Map<number, Uint8Array[]> = new Map();
  private bytes = 0;

  /** A buffer of at least `size` bytes. It is not zeroed. */
  take(size: number): Uint8Array {
    const room = roomOf(size);
    const most = room > EXACT_BYTES ? Math.min(room + room / 8, LARGEST) : room;
    for (let length = room; length <= most; length += GRAIN) {
      const spare = this.bySize.get(length)?.pop();
      if (spare === undefined) continue;
      this.bytes -= length;
      return spare;
    }
    return new Uint8Array(room);
  }

  /** Returns `array` to the pool. It must span its whole buffer, and no view may be in use. */
  give(array: Uint8Array): void {
    const { length } = array;
    assert(length === array.buffer.byteLength, "only whole buffers are recycled");
    if (length % GRAIN !== 0 || length > LARGEST) return;
    // Sizes that nobody takes any more would otherwise fill the pool for ever.
    while (this.bytes + length > KEPT_BYTES) {
      const most = this.largestShare();
      if (most === length) return;
      this.bySize.get(most)!.pop();
      this.bytes -= most;
    }
    this.bytes += length;
    this.bySize.getOrInsert(length, []).push(array);
  }

  /** The size whose buffers take most of the pool. */
  private largestShare(): number {
    let [size, most] = [0, 0];
    for (const [room, { length }] of this.bySize)
      if (room * length > most) [size, most] = [room, room * length];
    return size;
  }
}

/** The least bytes that `take` gives for `size`. */
export const roomOf = (size: number): number =>
  size > LARGEST ? size : Math.ceil(size / GRAIN) * GRAIN;
