/** Messages between the page and the simulation worker. Plain data only. */
import type { Window } from "../../sim/runs/timeline/cut.ts";
import type { Timeline } from "../../sim/runs/timeline/timeline.ts";
import type { Overview } from "../../sim/runs/timeline/overview.ts";
import type { ConsoleResult } from "../../sim/frontends/live/console.ts";
import type { UserAction } from "../../sim/frontends/live/user-action.ts";
import type { Action, ClusterPlan, Play } from "../../sim/frontends/live/play.ts";
import type { Recording } from "../../sim/base/trace/trace.ts";

/** The console lists so many answers up to the viewed time. */
export const LISTED_RESULTS = 40;

/** The messages that the page sends to the worker. */
export type WorkerRequest =
  /** Replays up to `untilUs`, then pauses or keeps running. */
  | {
      readonly type: "begin";
      /** The branch number, echoed in updates. */
      readonly branch: number;
      readonly play: Play;
      readonly untilUs: number;
      readonly running: boolean;
    }
  | { readonly type: "run"; readonly running: boolean }
  /** Virtual seconds per second; Infinity for maximum speed. */
  | { readonly type: "speed"; readonly perSecond: number }
  /** One event. */
  | { readonly type: "step" }
  | { readonly type: "act"; readonly deed: UserAction }
  /** Asks for the time of the next or previous message, which the page's slice may lack. */
  | { readonly type: "beside"; readonly atUs: number; readonly direction: 1 | -1 }
  /** The timeline window: fixed, or the latest `us`. */
  | { readonly type: "look"; readonly view: Window | { readonly us: number } }
  /** Acknowledges a timeline, with the time that the page spent on it. */
  | { readonly type: "taken"; readonly ms: number }
  | Proving;

/** Runs a scenario as the command line does. */
export interface Proving {
  readonly type: "prove";
  readonly scenario: string;
  readonly seed: string;
  /** Overrides the scenario's duration. */
  readonly safetyMs?: number;
  /** Overrides the number of regions that its workload makes. */
  readonly regions?: number | undefined;
  /** Whether to return every event. */
  readonly recorded?: boolean;
}

/** A state update from the worker. */
export interface Update {
  readonly type: "update";
  readonly branch: number;
  readonly cluster: ClusterPlan;
  readonly timeUs: number;
  readonly events: number;
  readonly trace: string;
  readonly running: boolean;
  /** The end of the replay in progress. */
  readonly replayUntilUs: number | undefined;
  readonly actions: readonly Action[];
  /** How many of the page's `act` requests the branch has carried out. */
  readonly acted: number;
  readonly results: readonly ConsoleResult[];
  /** Omitted when rate-limited. */
  readonly picture: Picture | undefined;
}

export interface Picture {
  readonly timeline: Timeline;
  /** The time range covered. */
  readonly window: Window;
  readonly overview: Overview;
}

export type Reply =
  | Update
  | { readonly type: "beside"; readonly branch: number; readonly timeUs: number }
  | {
      readonly type: "proved";
      readonly scenario: string;
      readonly seed: string;
      readonly trace: string;
      readonly events: number;
      readonly verdict: string;
      readonly recording: Recording | undefined;
    }
  /** The worker has failed. */
  | { readonly type: "failed"; readonly problem: string };
