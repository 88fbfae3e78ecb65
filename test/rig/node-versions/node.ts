/** Smoke seeds, last one first, under a version of Node, each time in a fresh process. */
import { execFileSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import type { Recording } from "../../../sim/base/trace/trace.ts";
import { TEST_FLAGS } from "../runner/flags.ts";
import type { Smoke } from "../sim/smoke.ts";
import { nameOf, type Place } from "./place.ts";

const SCRIPT = fileURLToPath(new URL("../sim/smoke-fresh.js", import.meta.url));
/** A recording has a line for each of a hundred thousand events. */
const MOST_BYTES = 1 << 28;

/** `binary` is that version's program. */
export function underNode(version: string, binary: string, smokes: readonly Smoke[]): Place {
  const run = (args: readonly string[]): string =>
    execFileSync(binary, [...TEST_FLAGS, SCRIPT, ...args], {
      encoding: "utf8",
      maxBuffer: MOST_BYTES,
    });
  let traces: ReadonlyMap<string, string> | undefined;
  return {
    name: `under ${version}`,
    async traces() {
      traces ??= new Map(
        run(["traces", ...smokes.map(nameOf).toReversed()])
          .trim()
          .split("\n")
          .map((line) => {
            const [scenario, seed, trace = ""] = line.split(" ");
            return [`${scenario} ${seed}`, trace] as const;
          }),
      );
      return Promise.resolve(traces);
    },
    recording: (smoke) =>
      Promise.resolve(JSON.parse(run(["recordings", nameOf(smoke)])) as Recording),
    leave: () => Promise.resolve(),
  };
}
