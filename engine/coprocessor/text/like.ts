/** LIKE patterns. Only the last `%` is retried, so a match takes at most text × pattern steps. */
import type { EvalBudget } from "../evaluation/budget.ts";
import type { Bytes } from "../types/value.ts";
import type { Collation } from "./collation.ts";
import { characterSize, codePointAt } from "./utf8.ts";

const ANY = -1;
const ONE = -2;
/** The work of one step, without and with a look-up of weights. */
const STEP_WORK = 6;
const WEIGHTED_STEP_WORK = 16;

export function compileLike(
  pattern: Bytes,
  escape: number,
  collation: Collation,
  budget: EvalBudget,
): (s: Bytes) => boolean {
  const { matchesBytes, equivalent } = collation;
  const stepWork = collation.caseInsensitive ? WEIGHTED_STEP_WORK : STEP_WORK;
  budget.charge(STEP_WORK * pattern.length);
  const tokens = tokenize(pattern, escape, matchesBytes);
  let work = 0;
  const matches = (s: Bytes, maxWork: number): boolean => {
    let [at, next, retryAt, retryNext] = [0, 0, 0, -1];
    for (work = 0; at < s.length && work <= maxWork; work += stepWork) {
      const token = tokens[next++];
      if (token === ANY) {
        if (next === tokens.length) return true;
        retryAt = at;
        retryNext = next;
        continue;
      }
      const size = matchesBytes ? 1 : characterSize(s, at);
      const point = matchesBytes ? s.charCodeAt(at) : codePointAt(s, at, size);
      if (token === point || token === ONE || (token !== undefined && equivalent(token, point))) {
        at += size;
        continue;
      }
      if (retryNext < 0) return false;
      retryAt += matchesBytes ? 1 : characterSize(s, retryAt);
      at = retryAt;
      next = retryNext;
    }
    return next + (tokens[next] === ANY ? 1 : 0) === tokens.length;
  };
  return (s) => {
    // If the loop ends for lack of budget, the charge fails.
    const result = matches(s, budget.left);
    budget.charge(work);
    return result;
  };
}

function tokenize(pattern: Bytes, escape: number, matchesBytes: boolean): Int32Array {
  const tokens = new Int32Array(pattern.length);
  let [at, count] = [0, 0];
  const read = (): number => {
    const size = matchesBytes ? 1 : characterSize(pattern, at);
    at += size;
    return matchesBytes ? pattern.charCodeAt(at - 1) : codePointAt(pattern, at - size, size);
  };
  while (at < pattern.length) {
    const point = read();
    if (point === escape) tokens[count++] = at < pattern.length ? read() : point;
    else if (point !== 0x25) tokens[count++] = point === 0x5f ? ONE : point;
    else if (tokens[count - 1] !== ANY) tokens[count++] = ANY;
  }
  return tokens.subarray(0, count);
}
