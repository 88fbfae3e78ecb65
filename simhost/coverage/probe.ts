/**
 * Records V8's function coverage in a worker. It is loaded with `--import`, before the engine, so
 * that functions which run while a module loads are counted. Without call counts V8 still
 * optimises.
 */
import { Session } from "node:inspector";
import type { RanFunction } from "./functions.ts";

const session = new Session();
session.connect();
session.post("Profiler.enable");
session.post("Profiler.startPreciseCoverage", { callCount: false, detailed: false });

/** The functions of files that ran for the first time since the previous call. */
export function takeFunctions(): Promise<readonly RanFunction[]> {
  return new Promise((resolve, reject) => {
    session.post("Profiler.takePreciseCoverage", (error, coverage) => {
      if (error !== null) return reject(error);
      const ran: RanFunction[] = [];
      for (const { url, functions } of coverage.result) {
        if (!url.startsWith("file:")) continue;
        for (const { functionName, ranges } of functions) {
          const [range] = ranges;
          // V8 makes functions of class fields, such as <instance_members_initializer>.
          if (range === undefined || range.count === 0 || functionName.startsWith("<")) continue;
          ran.push({ url, start: range.startOffset, end: range.endOffset });
        }
      }
      resolve(ran);
    });
  });
}
