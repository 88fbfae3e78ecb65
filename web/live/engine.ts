/**
 * The page's end of the worker: the play that goes on there, the moment that is looked at, and
 * whether time passes. It draws nothing.
 */
import { activeFaultsAt } from "../../sim/live/active-faults.ts";
import type { UserAction } from "../../sim/live/user-action.ts";
import { FIRST_PLAN, type Play, playUntil } from "../../sim/live/play.ts";
import type { Window } from "../../sim/timeline/assemble.ts";
import type { Live, Now, Kept } from "./live.ts";
import type { News, Picture, WorkerRequest } from "./messages.ts";

/** When a new cluster is first looked at: its leaders are elected by then. */
export const WARM_US = 1_500_000;
/** Courses that are kept: the latest. */
const MOST_KEPT = 20;

export interface Head {
  /** The latest moment is looked at, whatever it is. */
  isFollowing: boolean;
  /** Else this one. */
  atUs: number;
  /** Somebody wants time to pass: of the world, or of what is kept of it. */
  isPlaying: boolean;
  perSecond: number;
}

/** Mutable: the one of the page. */
export class Engine {
  readonly head: Head;
  readonly #wish: (workerRequest: WorkerRequest) => void;
  /** Both of one course: while another is played again, of the one before. */
  #news: News | undefined;
  #picture: Picture | undefined;
  /** While a course is played again: up to when. */
  replayUntilUs: number | undefined;
  #courses: readonly Kept[] = [];
  #troubles: Now["activeFaults"] = activeFaultsAt([], 0);
  #troublesOf = "";
  /** What was last asked for. */
  #asked: Window | { readonly us: number } | undefined;
  /** The number of the course that was begun last: news of others is old. */
  #course = 0;
  #begun: Kept = { play: { cluster: FIRST_PLAN, actions: [] }, untilUs: 0 };
  /** What is to be looked at once that has been played. */
  #goalUs: number | undefined;

  constructor(workerRequest: (workerRequest: WorkerRequest) => void, perSecond: number) {
    this.#wish = workerRequest;
    this.head = { isFollowing: true, atUs: 0, isPlaying: false, perSecond };
  }

  /** Takes in what the worker says. Gives the new picture, where there is one. */
  take(news: News): Picture | undefined {
    if (news.course !== this.#course) {
      // Whoever sent it waits for an answer, or sends no other one.
      if (news.picture !== undefined) this.taken(0);
      return undefined;
    }
    this.replayUntilUs = news.replayUntilUs;
    if (news.picture === undefined && this.#news?.course !== news.course) return undefined;
    this.#news = news;
    if (news.picture === undefined) return undefined;
    this.#picture = news.picture;
    const { violation } = news.picture.timeline;
    if (violation !== undefined && this.head.isFollowing) this.head.isPlaying = false;
    if (this.#goalUs !== undefined && news.replayUntilUs === undefined) {
      if (this.#goalUs < this.edgeUs) this.goTo(this.#goalUs);
      this.#goalUs = undefined;
    }
    return news.picture;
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

  /** How things stand; undefined before anything was heard. */
  now(): Now | undefined {
    const [news, picture] = [this.#news, this.#picture];
    if (news === undefined || picture === undefined) return undefined;
    const { head, atUs, edgeUs } = this;
    const done = news.actions.filter((one) => one.atUs <= atUs).length;
    // The deeds of a course only become more.
    const activeFaultsOf = `${news.course} ${done}`;
    if (activeFaultsOf !== this.#troublesOf) {
      this.#troublesOf = activeFaultsOf;
      this.#troubles = activeFaultsAt(news.actions, atUs);
    }
    return {
      timeline: picture.timeline,
      course: news.course,
      cluster: news.cluster,
      atUs,
      edgeUs,
      isPast: !head.isFollowing,
      running: head.isPlaying,
      perSecond: head.perSecond,
      events: news.events,
      trace: news.trace,
      actions: news.actions,
      activeFaults: this.#troubles,
      told: news.told,
      courses: this.#courses,
    };
  }

  play(): Play {
    return this.#kept().play;
  }

  /** The course as it can be gone back to: while it is played again, all that is to be played. */
  #kept(): Kept {
    const news = this.#news;
    const isThere = news?.course === this.#course && news.replayUntilUs === undefined;
    if (!isThere) return this.#begun;
    return { play: { cluster: news.cluster, actions: news.actions }, untilUs: this.edgeUs };
  }

  /**
   * Does something at the moment that is looked at: in the past that begins another course. `over`
   * where nothing can be done, because the run has ended there with a violation.
   */
  deed(userAction: UserAction): "done" | "begun" | "over" {
    const { isFollowing, atUs } = this.head;
    // While another course is played again, the picture is of the one before.
    const isThere = this.#news?.course === this.#course;
    const isViolated = isThere && this.#picture?.timeline.violation !== undefined;
    if (isViolated && this.atUs >= this.edgeUs) return "over";
    if (!isFollowing) this.begin(playUntil(this.play(), atUs), atUs, true);
    this.#wish({ type: "act", deed: userAction });
    return isFollowing ? "done" : "begun";
  }

  /**
   * Leaves the course for another one; what was left is kept. Where `atUs` is given and past by the
   * end, it is looked at.
   */
  begin(play: Play, untilUs: number, isRunning: boolean, atUs?: number): void {
    const left = this.#kept();
    if (left.play.actions.length > 0) {
      this.#courses = [left, ...this.#courses].slice(0, MOST_KEPT);
    }
    this.#begun = { play, untilUs };
    this.#goalUs = atUs;
    this.head.isFollowing = true;
    this.head.isPlaying = isRunning;
    this.#asked = undefined;
    this.#course += 1;
    this.#wish({ type: "begin", course: this.#course, play, untilUs, running: isRunning });
  }

  /** The same cluster anew, for another worker: the one before has failed. */
  restart(): void {
    const cluster = this.#news?.cluster ?? FIRST_PLAN;
    this.begin({ cluster, actions: [] }, WARM_US, true);
    this.speed(this.head.perSecond);
  }

  run(isPlaying: boolean): void {
    this.head.isPlaying = isPlaying;
    // Whoever lets time pass while a course is replayed wants to see what comes, not its goal.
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

  /** Looks at a moment; the world stands still meanwhile. */
  goTo(timeUs: number): void {
    if (this.head.isFollowing) this.run(false);
    this.head.isFollowing = false;
    this.head.atUs = Math.max(0, Math.min(timeUs, this.edgeUs));
  }

  toEdge(): void {
    this.head.isFollowing = true;
    this.#wish({ type: "run", running: this.head.isPlaying });
  }

  /** Sees to it that the film covers what is in sight, with something on both sides. */
  look(beginUs: number, endUs: number): void {
    const length = endUs - beginUs;
    const asked = this.#asked;
    if (this.head.isFollowing) {
      const us = asked !== undefined && "us" in asked ? asked.us : 0;
      // While time passes every film costs what it holds; one that stays may hold too much.
      const most = this.head.isPlaying ? length * 4 : Infinity;
      if (us < length * 1.1 || us > most) this.#ask({ us: length * 1.5 });
      return;
    }
    const covers = (held: Window | undefined): boolean =>
      held !== undefined &&
      held.beginUs <= Math.max(0, beginUs) &&
      held.endUs >= Math.min(endUs, this.edgeUs);
    const coming = asked !== undefined && "beginUs" in asked ? asked : undefined;
    const isIn = covers(coming) || covers(this.#picture?.window);
    if (!isIn) this.#ask({ beginUs: beginUs - length, endUs: endUs + length });
  }

  #ask(stretch: Window | { readonly us: number }): void {
    this.#asked = stretch;
    this.#wish({ type: "look", stretch });
  }

  taken(ms: number): void {
    this.#wish({ type: "taken", ms });
  }

  prove: Live["prove"] = (scenario, seed) => this.#wish({ type: "prove", scenario, seed });
}
