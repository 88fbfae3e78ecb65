/** The values of recorded transactions: a list of numbers, and optional padding. */
import { keyFromBytes } from "../../engine/base/bytes.ts";

/** Encodes `numbers`. With `padding`, the value is too long to be inlined in its write record. */
export const cellOf = (numbers: readonly number[], padding: number): string =>
  `${numbers.join(" ")}|${"-".repeat(padding)}`;

/** Empty where there is no such key. NaN where this is none of our values. */
export function numbersIn(value: Uint8Array | undefined): readonly number[] {
  if (value === undefined) return [];
  const [numbers = ""] = keyFromBytes(value).split("|");
  return numbers.split(" ").map(Number);
}
