/** Ends a backup's data file early if its records yield few entries, or its store is slow. */
import type { ReadTask } from "./task.ts";
import type { ReadsTurn } from "./turn.ts";

/** By default about half a million records. A full file of short rows needs less. */
export const MAX_FILE_SLICES = 128;
/** A call may take 20 s, so this leaves time to check the locks and to write the file. */
const MAX_FILE_MS = 7500;

/** Whether the file ends at the next key. The caller's next request continues there. */
export const isFileDue = (turn: ReadsTurn, { queuedAt }: ReadTask, fileWork: number): boolean =>
  fileWork >= MAX_FILE_SLICES * turn.work.config.sliceWork ||
  turn.now.monotonicMs - queuedAt >= MAX_FILE_MS;
