/**
 * The journal of a campaign, `runs.jsonl`: lines of JSON that are only ever added. What is in it
 * has been done and is never done again; a line that was not finished, the last one, does not
 * count.
 *
 * ```
 * {"type":"campaign","version":1,"build":…,"plan":…}   the first line
 * {"type":"name","name":"mark/election won"}           names are numbered in order, from 0
 * {"type":"run","scenario":…,"seed":…,…}               one run has ended
 * {"type":"again","scenario":…,"seed":…,…}             it was run twice more, in another process
 * ```
 */
import {
  type Check,
  having,
  isCount,
  isFlag,
  isNumber,
  isText,
  listOf,
  optional,
} from "../../base/plain-data.ts";
import type { Plan } from "./plan.ts";
import type { Origin } from "../batch/campaign-files.ts";

export const JOURNAL_VERSION = 1;

export interface Header {
  readonly type: "campaign";
  readonly version: number;
  /** Identifies the code that ran: two builds with the same name do the same for every seed. */
  readonly build: string;
  readonly plan: Plan;
  readonly origin: Origin;
}

export interface NameLine {
  readonly type: "name";
  readonly name: string;
}

export interface Run {
  readonly type: "run";
  readonly scenario: string;
  readonly seed: number;
  /** Empty where the worker has died. */
  readonly trace: string;
  /** When it ended: seconds of the campaign, all its sessions together. */
  readonly at: number;
  readonly wallSeconds: number;
  readonly virtualSeconds: number;
  readonly events: number;
  readonly operations: number;
  /** Whether something that has not converged was exempt. */
  readonly excused: boolean;
  /** Number of a name, how often, and so on: what the run has met (`tally.ts`). */
  readonly counts: readonly number[];
  /** The violated check, and what is wrong in words. */
  readonly failure?: { readonly check: string; readonly text: string } | undefined;
}

export interface Again {
  readonly type: "again";
  readonly scenario: string;
  readonly seed: number;
  readonly at: number;
  /** Empty where all went the same way. */
  readonly difference: string;
}

export type Line = Header | NameLine | Run | Again;

export const lineText = (line: Line): string => `${JSON.stringify(line)}\n`;

/** A line of a journal; undefined where it is none. */
export function readLine(text: string): Line | undefined {
  try {
    const line = JSON.parse(text) as Line;
    return Object.hasOwn(SHAPES, line.type) && SHAPES[line.type](line) ? line : undefined;
  } catch {
    return undefined;
  }
}

const PLACED = { scenario: isText, seed: isCount, at: isNumber };
const SHAPES: Readonly<Record<Line["type"], Check>> = {
  campaign: having({
    version: isCount,
    build: isText,
    plan: having({
      scenarios: listOf(isText),
      first: isCount,
      last: isCount,
      shard: having({ index: isCount, count: isCount }),
      byReference: isFlag,
    }),
    origin: having({ begun: isText, release: isText, commit: isText, node: isText }),
  }),
  name: having({ name: isText }),
  run: having({
    ...PLACED,
    trace: isText,
    wallSeconds: isNumber,
    virtualSeconds: isNumber,
    events: isCount,
    operations: isCount,
    excused: isFlag,
    counts: listOf(isCount),
    failure: optional(having({ check: isText, text: isText })),
  }),
  again: having({ ...PLACED, difference: isText }),
};
