/** The smoke seeds in this process, where a real clock or random number throws. */
import { withoutAmbience } from "../runner/poison.ts";
import { runSmoke, type Smoke } from "../sim/smoke.ts";
import { nameOf, type Place } from "./place.ts";

/** Runs `smokes` in their order. Throws if one of them fails. */
export async function inThisProcess(smokes: readonly Smoke[]): Promise<Place> {
  const traces = new Map<string, string>();
  for (const smoke of smokes) {
    const { violation, trace } = await withoutAmbience(() => runSmoke(smoke));
    if (violation !== undefined)
      throw new Error(`${nameOf(smoke)}: ${violation.check}: ${violation.text}`);
    traces.set(nameOf(smoke), trace);
  }
  return {
    name: `under ${process.version}`,
    traces: () => Promise.resolve(traces),
    recording: async (smoke) => (await runSmoke(smoke)).recording ?? { hashes: [], labels: [] },
    leave: () => Promise.resolve(),
  };
}
