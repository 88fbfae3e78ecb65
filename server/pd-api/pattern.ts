/**
 * Filters by a user's regular expression. As in PD it is RE2, which does not backtrack, if the
 * program and the work are small. Other patterns, such as those with lookarounds, run as JavaScript
 * expressions with a time limit.
 */
import { createRequire } from "node:module";
import { runInNewContext } from "node:vm";
import type { RE2JS } from "re2js";
import { badRequest } from "./input.ts";

const TIMEOUT_MS = 200;
const MAX_LENGTH = 256;
/** A pattern's length times its repeat counts, which bounds its program before it is compiled. */
const MAX_EXPANDED_LENGTH = 4096;
/** Instructions times characters. */
const MAX_STEPS = 1_000_000;
const require = createRequire(import.meta.url);

export function matching<T>(
  items: readonly T[],
  pattern: string,
  flags: "" | "i",
  textOf: (item: T) => string,
): T[] {
  const texts = [...new Set(items.map(textOf))];
  const compiled = compileRe2(pattern, flags, texts);
  const found = new Set(
    compiled === undefined
      ? filterWithTimeLimit(pattern, flags, texts)
      : texts.filter((text) => compiled.test(text)),
  );
  return items.filter((item) => found.has(textOf(item)));
}

function filterWithTimeLimit(pattern: string, flags: string, texts: readonly string[]): string[] {
  try {
    const expression = new RegExp(pattern, flags);
    const filter = (): string[] => texts.filter((text) => expression.test(text));
    return runInNewContext("filter()", { filter }, { timeout: TIMEOUT_MS }) as string[];
  } catch (error) {
    return badRequest(`invalid pattern: ${(error as Error).message}`);
  }
}

function compileRe2(pattern: string, flags: string, texts: readonly string[]): RE2JS | undefined {
  let expanded = pattern.length;
  for (const [, min, max] of pattern.matchAll(/\{(\d+)(?:,(\d*))?\}/g))
    expanded *= Math.max(Number(min), Number(max ?? 0), 1);
  if (pattern.length > MAX_LENGTH || expanded > MAX_EXPANDED_LENGTH) return undefined;
  // Folding the case of a wide range visits every character in it.
  if (/-(?:\\x\{|[^ -~])/.test(pattern)) return undefined;
  // Loaded on first use: most members never need it.
  const library = (require("re2js") as { RE2JS: typeof RE2JS }).RE2JS;
  try {
    const compiled = library.compile(pattern, flags === "i" ? library.CASE_INSENSITIVE : 0);
    const characters = texts.reduce((sum, text) => sum + text.length + 1, 0);
    return compiled.programSize() * characters <= MAX_STEPS ? compiled : undefined;
  } catch {
    return undefined;
  }
}
