/**
 * Records V8's block coverage in a worker. It is loaded with `--import`, before the engine, so that
 * functions which run while a module loads are counted. Without call counts, V8 omits a function
 * that it has reported before if all its blocks have run since.
 */
import { type Profiler, Session } from "node:inspector";
import type { RanBlock } from "./places.ts";

const session = new Session();
session.connect();
session.post("Profiler.enable");
session.post("Profiler.startPreciseCoverage", { callCount: true, detailed: true });

const taken = new Set<string>();

/** The blocks of files that ran for the first time since the previous call. */
export function takeBlocks(): Promise<readonly RanBlock[]> {
  return new Promise((resolve, reject) => {
    session.post("Profiler.takePreciseCoverage", (error, coverage) => {
      if (error !== null) return reject(error);
      const ran: RanBlock[] = [];
      for (const { url, scriptId, functions } of coverage.result) {
        if (!url.startsWith("file:")) continue;
        // V8 makes functions of class fields, such as <instance_members_initializer>.
        const written = functions.filter(({ functionName }) => !functionName.startsWith("<"));
        for (const block of written.flatMap(({ ranges }) => blocksOf(url, ranges))) {
          const key = `${scriptId} ${block.start} ${block.from} ${block.to}`;
          if (!taken.has(key)) ran.push(block);
          taken.add(key);
        }
      }
      resolve(ran);
    });
  });
}

/** The first range is the function. An inner range follows the outer one, and overrides it. */
function blocksOf(url: string, ranges: readonly Profiler.CoverageRange[]): readonly RanBlock[] {
  const bounds = [...new Set(ranges.flatMap((one) => [one.startOffset, one.endOffset]))].sort(
    (a, b) => a - b,
  );
  return bounds.slice(1).flatMap((to, i) => {
    const from = bounds[i]!;
    const inner = ranges.findLast((one) => one.startOffset <= from && to <= one.endOffset);
    const { startOffset: start, endOffset: end } = ranges[0]!;
    return inner === undefined || inner.count === 0 ? [] : { url, start, end, from, to };
  });
}
