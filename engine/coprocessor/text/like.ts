/**
 * LIKE patterns. Only the last `%` is retried, so a match takes at most text × pattern steps. Where
 * characters equal only themselves, a retry first searches for those that follow the `%`.
 */
import type { EvalBudget } from "../evaluation/budget.ts";
import type { Bytes } from "../types/value.ts";
import type { Collation } from "./collation.ts";
import { characterSize, codePointAt, encodeCodePoint, REPLACEMENT } from "./utf8.ts";

const ANY = -1;
const ONE = -2;
/** The work of one step, without and with a look-up of weights. */
const STEP_WORK = 6;
const WEIGHTED_STEP_WORK = 16;
/** The work of searching past one byte. */
const SEARCH_WORK = 2;
/** The characters that are searched for. A search compares at most so many at each byte. */
const MAX_LEAD = 6;
/** A `%` beyond this many tokens is retried without a search, which bounds the memory. */
const MAX_SEARCHED_TOKENS = 256;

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
  /** By the index of the token after a `%`. */
  const leads: (Bytes | undefined)[] = [];
  let work = 0;
  const matches = (s: Bytes, maxWork: number): boolean => {
    let [at, next, retryAt, retryNext] = [0, 0, 0, -1];
    for (work = 0; at < s.length && work <= maxWork; work += stepWork) {
      const isRetry = next === retryNext && !collation.caseInsensitive;
      if (isRetry && work + SEARCH_WORK * (s.length - at) <= maxWork) {
        const lead =
          next < MAX_SEARCHED_TOKENS ? (leads[next] ??= leadOf(tokens, next, matchesBytes)) : "";
        retryAt = lead === "" ? at : s.indexOf(lead, at);
        work += SEARCH_WORK * ((retryAt < 0 ? s.length : retryAt) - at);
        if (retryAt < 0) return false;
        at = retryAt;
      }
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

/**
 * The bytes with which a match of the tokens from `from` on must begin. Their first is no
 * continuation byte, so it begins a character wherever it is found.
 */
function leadOf(tokens: Int32Array, from: number, matchesBytes: boolean): Bytes {
  let lead = "";
  for (const token of tokens.subarray(from, from + MAX_LEAD)) {
    // U+FFFD also stands for any invalid byte.
    if (token === ANY || token === ONE || token === REPLACEMENT) break;
    lead += matchesBytes ? String.fromCharCode(token) : encodeCodePoint(token);
  }
  return lead;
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
