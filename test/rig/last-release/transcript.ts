/** What a program observes on one build, and where two builds differ. */
import { isDeepStrictEqual } from "node:util";

export interface Observation {
  readonly call: string;
  /** A JSON value without times, ids or addresses. */
  result: unknown;
}

/** By name, the cases of a program. No case depends on the results of another. */
export type Transcript = Record<string, Observation[]>;

export interface Difference {
  readonly name: string;
  /** The calls of the case on which both builds agree. */
  readonly earlier: readonly Observation[];
  readonly older: Observation;
  readonly newer: Observation;
}

const MISSING: Observation = { call: "(no call)", result: null };

export const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === "object" && value !== null && !Array.isArray(value);

/** The newer build may add fields to an object. */
function agrees(older: unknown, newer: unknown): boolean {
  if (Array.isArray(older) && Array.isArray(newer))
    return older.length === newer.length && older.every((item, i) => agrees(item, newer[i]));
  if (isRecord(older) && isRecord(newer))
    return Object.keys(older).every((name) => agrees(older[name], newer[name]));
  return isDeepStrictEqual(older, newer);
}

/** The first difference of each case. The builds' states may differ after it. */
export function differences(before: Transcript, after: Transcript): Difference[] {
  return Object.keys({ ...before, ...after }).flatMap((name) => {
    const [olderCalls = [], newerCalls = []] = [before[name], after[name]];
    for (let i = 0; i < Math.max(olderCalls.length, newerCalls.length); i++) {
      const [older = MISSING, newer = MISSING] = [olderCalls[i], newerCalls[i]];
      if (older.call !== newer.call || !agrees(older.result, newer.result))
        return [{ name, earlier: olderCalls.slice(0, i), older, newer }];
    }
    return [];
  });
}
