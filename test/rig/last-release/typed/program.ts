/** Compares subspaces exactly. */
import type { Program } from "../build.ts";
import { keys } from "./keys.ts";
import { reads } from "./reads.ts";
import { values } from "./values.ts";

export const typed: Program = async (build, begin, size) => {
  for (const program of [keys, values, reads]) await program(build, begin, size);
};
