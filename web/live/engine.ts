/** The page's proxy for the worker: the recording, the viewed time and the play state. */
import { activeFaultsAt } from "../../sim/frontends/live/active-faults.ts";
import type { UserAction } from "../../sim/frontends/live/user-action.ts";
import { FIRST_PLAN, type Play, playUntil } from "../../sim/frontends/live/play.ts";
import type { Window } from "../../sim/runs/timeline/cut.ts";
import { branchesAfter } from "./branches.ts";
import type { Live, Now, Kept, Place } from "./live.ts";
import type { Update, Picture, WorkerRequest } from "./messages.ts";

/** When a new cluster is first looked at: its leaders are elected by then. */
export const WARM_US = 1_500_000;

export interface Head {
  /** True if the view follows the latest time. */
  isFollowing: boolean;
  /** The viewed time otherwise. */
  atUs: number;
  /** True while simulating or playing back. */
  isPlaying: boolean;
  perSecond: number;
}

/** Mutable; one per page. */
export class Engine {
  readonly head: Head;
  readonly #wish: (workerRequest: WorkerRequest) => void;
  /** During a replay, these still describe the previous branch. */
  #update: Update | undefined;
  #picture: Picture | undefined;
  /** The end of the replay in progress. */
  replayUntilUs: number | undefined;
  #branches: readonly Kept[] = [];
  #troubles: Now["activeFaults"] = activeFaultsAt([], 0);
  #troublesOf = "";
  /** The last requested window. */
  #asked: Window | { readonly us: number } | undefined;
  /** The current branch number. Updates for other branches are stale. */
  #branch = 0;
  #begun: Kept = { play: { cluster: FIRST_PLAN, actions: [] }, untilUs: 0 };
  /** The actions that the page has requested on the current branch. */
  #deeds: UserAction[] = [];
  /** The time to show after the replay. */
  #goalUs: number | undefined;

  constructor(workerRequest: (workerRequest: WorkerRequest) => void, perSecond: number) {
    this.#wish = workerRequest;
    this.head = { isFollowing: true, atUs: 0, isPlaying: false, perSecond };
  }

  /** Handles a worker update. Returns the new timeline, if any. */
  take(update: Update): Picture | undefined {
    if (update.branch !== this.#branch) {
      // The worker sends no further timeline until this one is acknowledged.
      if (update.picture !== undefined) this.taken(0);
      return undefined;
    }
    this.replayUntilUs = update.replayUntilUs;
    if (update.picture === undefined && this.#update?.branch !== update.branch) return undefined;
    this.#update = update;
    if (update.picture === undefined) return undefined;
    this.#picture = update.picture;
    const { violation } = update.picture.timeline;
    if (violation !== undefined && this.head.isFollowing) this.head.isPlaying = false;
    if (this.#goalUs !== undefined && update.replayUntilUs === undefined) {
      if (this.#goalUs < this.edgeUs) this.goTo(this.#goalUs);
      this.#goalUs = undefined;
    }
    return update.picture;
  }

  get picture(): Picture | undefined {
    return this.#picture;
  }

  get edgeUs(): number {
    return this.#picture?.timeline.endUs ?? 0;
  }

  get atUs(): number {
    return this.head.isFollowing ? this.edgeUs : this.head.atUs;
  }

  /** The current state; undefined before the first update. */
  now(): Now | undefined {
    const [update, picture] = [this.#update, this.#picture];
    if (update === undefined || picture === undefined) return undefined;
    const { head, atUs, edgeUs } = this;
    const done = update.actions.filter((one) => one.atUs <= atUs).length;
    // A branch's actions are append-only.
    const activeFaultsOf = `${update.branch} ${done}`;
    if (activeFaultsOf !== this.#troublesOf) {
      this.#troublesOf = activeFaultsOf;
      this.#troubles = activeFaultsAt(update.actions, atUs);
    }
    return {
      timeline: picture.timeline,
      branch: update.branch,
      cluster: update.cluster,
      atUs,
      edgeUs,
      isPast: !head.isFollowing,
      running: head.isPlaying,
      perSecond: head.perSecond,
      events: update.events,
      trace: update.trace,
      actions: update.actions,
      activeFaults: this.#troubles,
      results: update.results,
      branches: this.#branches,
    };
  }

  play(): Play {
    return this.#kept().play;
  }

  /** What an address or a saved page must hold. During a replay, that is where it will end. */
  place(): Place {
    const kept = this.#kept();
    const isPast = this.#update?.branch === this.#branch && !this.head.isFollowing;
    return { ...kept, atUs: isPast ? this.head.atUs : (this.#goalUs ?? kept.untilUs) };
  }

  /** The whole branch, with the parts that the worker has not yet replayed or carried out. */
  #kept(): Kept {
    const update = this.#update;
    const isThere = update?.branch === this.#branch && update.replayUntilUs === undefined;
    const { cluster, actions } = isThere ? update : this.#begun.play;
    const untilUs = isThere ? update.timeUs : this.#begun.untilUs;
    const waiting = this.#deeds
      .slice(isThere ? update.acted : 0)
      .map((deed) => ({ atUs: untilUs, after: Number.MAX_SAFE_INTEGER, deed }));
    return { play: { cluster, actions: [...actions, ...waiting] }, untilUs };
  }

  /** Whether closing the page would lose actions, because its address has only this branch. */
  get hasOtherWork(): boolean {
    return this.#branches.some(({ play }) => play.actions.length > 0);
  }

  /** Asks the worker where the next or previous message is. */
  askBeside(direction: 1 | -1): void {
    this.goTo(this.atUs);
    this.#wish({ type: "beside", atUs: this.atUs, direction });
  }

  /** Whether the worker's reply concerns the current branch. */
  isCurrent(reply: { readonly branch: number }): boolean {
    return reply.branch === this.#branch;
  }

  /**
   * Applies an action at the viewed time; in the past this starts a branch. Returns `over` if the
   * run has ended there with a violation.
   */
  deed(userAction: UserAction): "done" | "begun" | "over" {
    // During a replay the timeline is still that of the previous branch.
    const isThere = this.#update?.branch === this.#branch;
    const isViolated = isThere && this.#picture?.timeline.violation !== undefined;
    if (isViolated && this.atUs >= this.edgeUs) return "over";
    // The latest moment has no future that a branch would have to keep.
    if (isThere && !this.head.isFollowing && this.head.atUs >= this.#kept().untilUs) this.toEdge();
    const { isFollowing, atUs } = this.head;
    if (!isFollowing) this.begin(playUntil(this.play(), atUs), atUs, true);
    this.#deeds.push(userAction);
    this.#wish({ type: "act", deed: userAction });
    return isFollowing ? "done" : "begun";
  }

  /**
   * Saves the current branch and starts another. Shows `atUs` afterwards if the replay reaches it.
   */
  begin(play: Play, untilUs: number, isRunning: boolean, atUs?: number): void {
    if (this.#branch > 0)
      this.#branches = branchesAfter(this.#branches, this.#kept(), { play, untilUs });
    this.#begun = { play, untilUs };
    this.#deeds = [];
    this.#goalUs = atUs;
    this.head.isFollowing = true;
    this.head.isPlaying = isRunning;
    this.#asked = undefined;
    this.#branch += 1;
    this.#wish({ type: "begin", branch: this.#branch, play, untilUs, running: isRunning });
  }

  /** Restarts the cluster after the worker has failed. */
  restart(): void {
    const cluster = this.#update?.cluster ?? FIRST_PLAN;
    this.begin({ cluster, actions: [] }, WARM_US, true);
    this.speed(this.head.perSecond);
  }

  run(isPlaying: boolean): void {
    this.head.isPlaying = isPlaying;
    // Pressing play during a replay cancels the jump to its target.
    if (isPlaying) this.#goalUs = undefined;
    this.#wish({ type: "run", running: isPlaying && this.head.isFollowing });
  }

  step(): void {
    this.run(false);
    this.#wish({ type: "step" });
  }

  speed(perSecond: number): void {
    this.head.perSecond = perSecond;
    this.#wish({ type: "speed", perSecond });
  }

  /** Pauses and shows the given time. */
  goTo(timeUs: number): void {
    if (this.head.isFollowing) this.run(false);
    this.head.isFollowing = false;
    this.head.atUs = Math.max(0, Math.min(timeUs, this.edgeUs));
  }

  toEdge(): void {
    this.head.isFollowing = true;
    this.#wish({ type: "run", running: this.head.isPlaying });
  }

  /** Requests a timeline that covers the visible window with a margin. */
  look(beginUs: number, endUs: number): void {
    const length = endUs - beginUs;
    const asked = this.#asked;
    if (this.head.isFollowing) {
      const us = asked !== undefined && "us" in asked ? asked.us : 0;
      // Keep timelines small while running, since they are sent repeatedly.
      const most = this.head.isPlaying ? length * 4 : Infinity;
      if (us < length * 1.1 || us > most) this.#ask({ us: length * 1.5 });
      return;
    }
    // The panels show the viewed time, even if the window is elsewhere.
    const [fromUs, toUs] = [Math.min(beginUs, this.atUs), Math.max(endUs, this.atUs)];
    const covers = (held: Window | undefined): boolean =>
      held !== undefined &&
      held.beginUs <= Math.max(0, fromUs) &&
      held.endUs >= Math.min(toUs, this.edgeUs);
    const coming = asked !== undefined && "beginUs" in asked ? asked : undefined;
    const isIn = covers(coming) || covers(this.#picture?.window);
    if (!isIn) this.#ask({ beginUs: fromUs - length, endUs: toUs + length });
  }

  #ask(view: Window | { readonly us: number }): void {
    this.#asked = view;
    this.#wish({ type: "look", view });
  }

  taken(ms: number): void {
    this.#wish({ type: "taken", ms });
  }

  prove: Live["prove"] = (scenario, seed) => this.#wish({ type: "prove", scenario, seed });
}
