/**
 * A job outlives the attempt in which it runs, so it repeats only the reads that lacked a block.
 */
import type { ReadView } from "../../storage/table/cache.ts";
import { RequestFailure } from "../failure.ts";

export type Attempt = ReadView["reads"];

/** Undefined if `read` has lacked a block. The job must then undo it and pause. */
export function unlessMissed<T>(attempt: Attempt | undefined, read: () => T): T | undefined {
  try {
    const result = read();
    if (attempt?.hasMissed === true) return undefined;
    attempt?.advance();
    return result;
  } catch (error) {
    // Incomplete data can look like a lock or a missing value.
    if (error instanceof RequestFailure && attempt?.hasMissed === true) return undefined;
    throw error;
  }
}
