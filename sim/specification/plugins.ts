/** The errors and the time of a call that runs a coprocessor plugin in each region of a range. */
import type { CoprocessorOptions } from "../../client/core/raw/coprocessor.ts";
import type { Drawn } from "./arguments.ts";
import { type Caller, describe, PAGED, type Rule } from "./caller.ts";
import { explainedMs } from "./waits.ts";

const DEFAULT_CONCURRENCY = 4;

/** `run` reads all results without a pause. */
export async function callPlugin(
  caller: Caller,
  options: Drawn<CoprocessorOptions>,
  mayThrow: boolean,
  run: (given: CoprocessorOptions) => Promise<void>,
): Promise<void> {
  const { host } = caller;
  const [what, startMs] = [describe("raw.coprocessor", options), host.nowMs()];
  const rule: Rule = {
    ...PAGED,
    errors: [mayThrow && "refused"],
    // The client locates this many regions, one by one, before it waits for the first result.
    firstStages: (options.concurrency ?? DEFAULT_CONCURRENCY) + 1,
    isSentOnce: options.atMostOnce !== false,
  };
  try {
    await caller.call(what, options, rule, run);
  } finally {
    caller.expectWithin(what, startMs, explainedMs(host, startMs, "RawCoprocessor"));
  }
}
