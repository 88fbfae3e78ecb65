/** Finds a string in another. The work is bounded by the length of the text, or is charged. */
import type { EvalBudget } from "../evaluation/budget.ts";
import type { Bytes } from "../types/value.ts";

/** V8 searches for longer strings in time proportional to the product of both lengths. */
export const MAX_NATIVE_SEARCH = 250;

const CANDIDATE_WORK = 256;

/** As `text.indexOf(wanted, from)`. */
export function indexOf(text: Bytes, wanted: Bytes, from: number, budget: EvalBudget): number {
  if (wanted.length <= MAX_NATIVE_SEARCH) return text.indexOf(wanted, from);
  const head = wanted.slice(0, MAX_NATIVE_SEARCH);
  for (let at = text.indexOf(head, from); at >= 0; at = text.indexOf(head, at + 1)) {
    budget.charge(CANDIDATE_WORK + (wanted.length >> 3));
    if (text.slice(at, at + wanted.length) === wanted) return at;
  }
  return -1;
}
