/** Reads a scenario file, or a file of rules that it names. */
import { readFileSync, statSync } from "node:fs";
import { problemOf } from "../../../runtime/problem.ts";

const MAX_FILE_BYTES = 16 << 20;

export function readBounded(path: string): Uint8Array {
  try {
    const stat = statSync(path);
    if (stat.isFile() && stat.size <= MAX_FILE_BYTES) return readFileSync(path);
  } catch (error) {
    throw new Error(problemOf(error), { cause: error });
  }
  throw new Error(`not a regular file of at most ${MAX_FILE_BYTES >> 20} MiB`);
}
