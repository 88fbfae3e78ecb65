/** V8's optimising compiler, set up for a process that runs only a few seeds. */
import { setFlagsFromString } from "node:v8";
import { isFlagGiven } from "../../runtime/config/memory.ts";

/**
 * Node 20 has no tier between baseline code and the optimising compiler, which takes a third of the
 * CPU time of the first seeds. These flags leave out its dearest passes. The code is a little
 * slower, so workers only limit inlining. Later versions of Node refuse `--interrupt-budget`.
 */
export const NODE_20_FLAGS: readonly string[] = [
  "--interrupt-budget=200000",
  "--max-inlined-bytecode-size=120",
  "--max-inlined-bytecode-size-cumulative=200",
  "--no-turbo-escape",
  "--no-turbo-load-elimination",
  "--no-turbo-loop-peeling",
  "--no-turbo-splitting",
];

/** Call it before the first run. Compiler flags that were given to Node take precedence. */
export function compileQuickly(): void {
  if (!process.version.startsWith("v20.") || isFlagGiven(/interrupt-budget|inlined|turbo/)) return;
  for (const flag of NODE_20_FLAGS) setFlagsFromString(flag);
}
