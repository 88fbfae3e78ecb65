/**
 * Node's functions that copy between bytes and strings of one character a byte. They are pure, and
 * for a long key they are up to ten times as fast as a loop. The simulator's pages lack them.
 */
interface Latin1 {
  readonly toString: (this: Uint8Array, encoding: "latin1", start: number, end: number) => string;
  readonly write: (
    this: Uint8Array,
    text: string,
    at: number,
    size: number,
    as: "latin1",
  ) => number;
}

declare const Buffer: { readonly prototype: Latin1 } | undefined;

const LATIN1: Latin1 | undefined = typeof Buffer === "undefined" ? undefined : Buffer.prototype;

/** Below this length a loop is faster. */
const LEAST_BYTES: number = LATIN1 === undefined ? 2 ** 30 - 1 : 40;
/** V8 keeps arrays up to this length in its heap, and a native call would first move them out. */
const HEAP_ARRAY_BYTES = 64;

export const copiesNatively = (size: number, array: Uint8Array): boolean =>
  size >= LEAST_BYTES && array.length > HEAP_ARRAY_BYTES;

export const readLatin1 = (bytes: Uint8Array, start: number, end: number): string =>
  LATIN1!.toString.call(bytes, "latin1", start, end);

export const writeLatin1 = (text: string, target: Uint8Array, offset: number): number =>
  LATIN1!.write.call(target, text, offset, text.length, "latin1");
