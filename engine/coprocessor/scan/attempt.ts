/**
 * A job outlives the attempt in which it runs, so it repeats only the reads that lacked a block.
 */
import type { DiskReads } from "../../storage/table/disk-reads.ts";

export type Attempt = Pick<DiskReads, "hasMissed" | "advance">;

/** Undefined if `read` has lacked a block. The job must then undo it and pause. */
export function unlessMissed<T>(attempt: Attempt | undefined, read: () => T): T | undefined {
  try {
    const result = read();
    if (attempt?.hasMissed === true) return undefined;
    attempt?.advance();
    return result;
  } catch (error) {
    if (attempt?.hasMissed === true) return undefined;
    throw error;
  }
}
