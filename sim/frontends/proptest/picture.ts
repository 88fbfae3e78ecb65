/** The picture of a simulation that has failed, up to now, with the failure marked in it. */
import type { Line } from "../../base/trace/trace.ts";
import { violated } from "../../checkers/verdict.ts";
import { encodeTimeline } from "../../runs/timeline/codec.ts";
import { develop } from "../../runs/timeline/assemble.ts";
import type { Recorder } from "../../runs/timeline/recorder.ts";
import type { World } from "../../kernel/world.ts";

/** When a process has caused a failure that was found later. */
export interface Moment {
  readonly timeUs: number;
  readonly process: string | undefined;
}

/** `problem` is what the program has found; what the engine has broken is marked by itself. */
export function pictureOf(
  world: World,
  timeline: Recorder,
  problem: string,
  lines: Line[],
  at?: Moment,
): Uint8Array {
  const { trace, checks } = world;
  // For the engine nothing is violated, and the run goes on.
  const marked = {
    ...world,
    trace: { ...trace, lines, onLine: undefined },
    checks: { ...checks },
  };
  const about = at?.process === undefined ? {} : { nodes: [at.process] };
  violated(
    { ...marked, timeUs: at?.timeUs ?? world.timeUs },
    "a check of the program",
    problem,
    about,
  );
  marked.trace.lines.sort((a, b) => a.timeUs - b.timeUs);
  return encodeTimeline(develop(marked, timeline, "simulation"));
}
