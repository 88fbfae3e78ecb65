/** One buffer for successive writes. Filling new memory costs ten times as much, in page faults. */

/** A larger buffer is used once. */
const KEPT_BYTES = 4 << 20;

/** Returns a function whose result has `size` bytes of any content, and is valid until the next. */
export function reusedBuffer(): (size: number) => Uint8Array {
  let kept = new ArrayBuffer(0);
  return (size) => {
    if (size > KEPT_BYTES) return new Uint8Array(size);
    if (size > kept.byteLength) kept = new ArrayBuffer(Math.min(2 * size, KEPT_BYTES));
    return new Uint8Array(kept, 0, size);
  };
}
