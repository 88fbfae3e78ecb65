/** An accepted reason why a reply of Rutile differs from that of TiKV or PD. */
import type { Difference } from "../differences.ts";
import { isList, isObject, type Json, type Step, titleOf } from "../steps.ts";

export interface Cause {
  /** A row of the table in `docs/reference/rpcs.md` has this name, and gives the reason. */
  readonly name: string;
  /** The two systems may hold other data after this difference. */
  readonly changesData?: true;
  /** True only for what the row's reason explains. */
  readonly explains: (difference: Difference) => boolean;
}

/** The value at a path of names. Of a list, the path takes the first item. */
export function fieldAt(value: Json | undefined, path: string): Json | undefined {
  let found = value;
  for (const name of path.split(".")) {
    const parent = isList(found) ? found[0] : found;
    found = isObject(parent) ? parent[name] : undefined;
  }
  return found;
}

export const has = (value: Json | undefined, path: string): boolean =>
  fieldAt(value, path) !== undefined;

/** Whether there is a text at `path` that matches. */
export function says(value: Json | undefined, path: string, pattern: RegExp): boolean {
  const text = fieldAt(value, path);
  return typeof text === "string" && pattern.test(text);
}

/** Whether the step is one of these fixed requests. */
export const isTitled = (step: Step, ...titles: string[]): boolean =>
  titles.includes(titleOf(step));

export const isEmpty = (reply: object): boolean =>
  Object.values(reply).every((field) => field === undefined);

export const wordsOf = (text: string): ReadonlySet<string> => new Set(text.trim().split(/\s+/));
