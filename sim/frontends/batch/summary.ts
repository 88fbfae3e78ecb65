/** A worker's jobs and their results, as plain data that can be sent between processes. */
import { type Tally, tallyOf } from "./tally.ts";
import { type Schedule, WHOLE } from "../../base/decisions/schedule.ts";
import type { RunResult } from "../../run.ts";
import type { CoveragePoint } from "../../cluster/coverage-points.ts";
import type { Recording } from "../../base/trace/trace.ts";
import type { Progress } from "../../runs/safety-phase.ts";
import type { FeatureUses } from "../../runs/swarm-features.ts";
import type { WindowCounts } from "../../checkers/search/window-coverage.ts";
import type { Downtime } from "../../runs/deployment/downtime.ts";

/** The check that fails where a run has ended its process, or has no end. */
export const LOST = "worker";
/** The check that fails if a repeated run differs. */
export const NOT_DETERMINISTIC = "determinism";

/** Identifies a run within one build. */
export interface RunName {
  readonly scenario: string;
  readonly seed: string;
  readonly byReference: boolean;
}

export interface Job {
  readonly scenario: string;
  readonly seed: string;
  /** Without a schedule, everything is drawn. */
  readonly schedule?: Schedule | undefined;
  /** The seed is run twice, one after the other. */
  readonly twice?: boolean;
  /** Every event is written down. */
  readonly recorded?: boolean;
  /** Abstract states are counted. */
  readonly novelty?: boolean;
  /** All that it has met is counted. */
  readonly tally?: boolean;
  /** Virtual microseconds after which the run is broken off. */
  readonly untilUs?: number | undefined;
  /** The required build. A worker with another one does not run the job. */
  readonly build?: string;
}

export interface Summary extends RunName, Progress {
  readonly features: FeatureUses;
  readonly passed: boolean;
  readonly trace: string;
  readonly events: number;
  readonly operations: number;
  readonly virtualSeconds: number;
  readonly wallSeconds: number;
  /** By abstract state, when it was first met; where they were counted. */
  readonly novelty?: readonly (readonly [state: number, atUs: number])[];
  /** What it has met, where that was counted. */
  readonly tally?: Tally;
  /** The trace of the second run, if there was one. */
  readonly secondTrace?: string;
  /** Holds one recording for each run, if recordings were requested. */
  readonly recordings?: readonly Recording[];
  /** The jobs that its process had done before, the latest of them. */
  readonly before?: readonly Job[];
  /** The worker's build, if it is not the required one. Nothing was run then. */
  readonly otherBuild?: string;
  /** Why not everything has converged, with proof (`exemptions/exemption.ts`). */
  readonly excused: readonly string[];
  /** Key histories whose linearizability could not be decided. */
  readonly undecided: number;
  /** How often each coverage point was reached (`coverage-points.ts`). */
  readonly marks: readonly (readonly [CoveragePoint, number])[];
  /** By `CHECK: reason`, how often a check could not judge. */
  readonly skips?: readonly (readonly [string, number])[];
  /** By `FAULT: reason`, how often a fault was withheld. */
  readonly withheld?: readonly (readonly [string, number])[];
  /** The preconditions that did not hold. */
  readonly missed?: readonly string[];
  readonly windows?: WindowCounts;
  readonly downtime?: Downtime;
  /** The first violated check, and what is wrong in words; empty where all passed. */
  readonly check: string;
  readonly text: string;
}

export function summaryOf(job: Job, result: RunResult, wallSeconds: number): Summary {
  const { violation } = result;
  let operations = 0;
  for (const { ok, refused, unknown } of result.operations.values()) {
    operations += ok + refused + unknown;
  }
  return {
    ...runNameOf(job),
    passed: violation === undefined,
    trace: result.trace,
    events: result.events,
    operations,
    virtualSeconds: result.virtualUs / 1_000_000,
    wallSeconds,
    ...result.progress,
    features: result.features,
    excused: result.exemptions,
    undecided: result.undecided,
    marks: [...result.marks],
    skips: [...result.skips],
    withheld: [...result.withheld],
    missed: result.missed,
    windows: result.windows,
    ...(result.downtime && { downtime: result.downtime }),
    ...(job.novelty === true ? { novelty: [...result.novelty] } : {}),
    ...(job.tally === true ? { tally: tallyOf(result) } : {}),
    check: violation?.check ?? "",
    text: violation?.text ?? "",
  };
}

export const runNameOf = ({ scenario, seed, schedule = WHOLE }: Job): RunName => ({
  scenario,
  seed,
  byReference: schedule.byReference === true,
});

/** The summary of a job whose worker has died; the first line of `text` says of what. */
export const lostJob = (job: Job, text: string): Summary => ({
  ...runNameOf(job),
  passed: false,
  trace: "",
  events: 0,
  operations: 0,
  virtualSeconds: 0,
  wallSeconds: 0,
  succeeded: 0,
  extended: false,
  stalled: false,
  features: {},
  excused: [],
  undecided: 0,
  marks: [],
  check: LOST,
  text,
});

/** The command that replays this run. */
export const replayCommand = ({ scenario, seed, byReference }: RunName): string =>
  `npm run sim -- ${scenario} --seed ${seed}` + (byReference ? " --by-reference" : "");

/** The commands that investigate a failed run, by purpose. */
export function commandsOf(run: RunName, check: string): Readonly<Record<string, string>> {
  const replay = replayCommand(run);
  if (check === NOT_DETERMINISTIC) return { twice: `${replay} --twice` };
  const verb = (name: string): string => replay.replace(" -- ", ` -- ${name} `);
  const debug = verb("debug");
  // What ends the process ends that of `shrink` as well, and leaves no picture.
  if (check === LOST) return { replay, debug };
  return { replay, shrink: verb("shrink"), html: `${replay} --html run.html`, debug };
}
