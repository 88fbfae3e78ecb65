/**
 * TiDB's VECTOR: a count (u32) and that many 32-bit floats, little-endian. Rows, datums and chunks
 * hold the same bytes.
 */
import { keyFromBytes } from "../../base/bytes.ts";

export type FloatVector = Uint8Array;

/** The size of the vector at `offset`, with its count. */
export function floatVectorSize(bytes: Uint8Array, offset: number): number {
  const low = bytes[offset]! | (bytes[offset + 1]! << 8) | (bytes[offset + 2]! << 16);
  return 4 + 4 * ((low | (bytes[offset + 3]! << 24)) >>> 0);
}

export const dimensionsOf = (vector: FloatVector): number => Math.max((vector.length >> 2) - 1, 0);

export function elementsOf(vector: FloatVector): number[] {
  const view = new DataView(vector.buffer, vector.byteOffset, vector.length);
  const elements: number[] = [];
  for (let at = 4; at + 4 <= vector.length; at += 4) elements.push(view.getFloat32(at, true));
  return elements;
}

/** Lexicographic. */
export function compareFloatVectors(a: FloatVector, b: FloatVector): number {
  const [left, right] = [elementsOf(a), elementsOf(b)];
  for (let i = 0; i < left.length && i < right.length; i++) {
    if (left[i] !== right[i]) return left[i]! < right[i]! ? -1 : 1;
  }
  return Math.sign(left.length - right.length);
}

/** The key for grouping. */
export const floatVectorKey = (vector: FloatVector): string => keyFromBytes(vector);
