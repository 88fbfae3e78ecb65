/** The interface between the live page and its components. */
import type { Timeline } from "../../sim/runs/timeline/timeline.ts";
import type { ConsoleResult } from "../../sim/frontends/live/console.ts";
import type { UserAction } from "../../sim/frontends/live/user-action.ts";
import type { ActiveFaults } from "../../sim/frontends/live/active-faults.ts";
import type { Action, ClusterPlan, Play } from "../../sim/frontends/live/play.ts";

/** The state at the viewed time. */
export interface Now {
  readonly timeline: Timeline;
  /** The branch number. Branches differ in actions and possibly in nodes. */
  readonly branch: number;
  readonly cluster: ClusterPlan;
  /** The viewed time and the latest time. */
  readonly atUs: number;
  readonly edgeUs: number;
  readonly isPast: boolean;
  /** Whether time passes. */
  readonly running: boolean;
  readonly perSecond: number;
  readonly events: number;
  readonly trace: string;
  readonly actions: readonly Action[];
  readonly activeFaults: ActiveFaults;
  readonly results: readonly ConsoleResult[];
  readonly branches: readonly Kept[];
}

/** An earlier branch that can be restored. */
export interface Kept {
  readonly play: Play;
  readonly untilUs: number;
}

/** A branch and the viewed time in it. */
export interface Place extends Kept {
  readonly atUs: number;
}

export interface Live {
  /** Applies an action at the viewed time; in the past this starts a branch. */
  deed(userAction: UserAction): void;
  toggle(): void;
  /** One event forward; in the past, one message forward or back. */
  step(direction: 1 | -1): void;
  speed(perSecond: number): void;
  /** Shows the given time. */
  goTo(timeUs: number): void;
  /** Moves to the latest moment. */
  toEdge(): void;
  /** Replays a recording, then pauses or keeps running. */
  begin(play: Play, untilUs: number, running: boolean): void;
  /** The recording so far. */
  play(): Play;
  place(): Place;
  prove(scenario: string, seed: string): void;
  /** Shows a line to the user. */
  say(text: string, isBad?: boolean): void;
}

/** A component. `refresh` updates its elements in place, which preserves focus. */
export interface Widget {
  readonly root: HTMLElement;
  refresh(now: Now): void;
}

/** Sets the text if it has changed. */
export function setText(node: Node, text: string): void {
  if (node.textContent !== text) node.textContent = text;
}
