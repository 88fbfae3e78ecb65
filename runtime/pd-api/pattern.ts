/** Filters by a user's regular expression. It can backtrack for ever, so it has a time limit. */
import { runInNewContext } from "node:vm";
import { badRequest } from "./input.ts";

const TIMEOUT_MS = 200;

export function matching<T>(
  items: readonly T[],
  pattern: string,
  flags: string,
  textOf: (item: T) => string,
): T[] {
  try {
    const expression = new RegExp(pattern, flags);
    const filter = (): T[] => items.filter((item) => expression.test(textOf(item)));
    return runInNewContext("filter()", { filter }, { timeout: TIMEOUT_MS }) as T[];
  } catch (error) {
    return badRequest(`invalid pattern: ${(error as Error).message}`);
  }
}
