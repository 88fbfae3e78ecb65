/** The branch that the worker runs: its cluster, speed and visible window. */
import { cutOut, violationIn } from "../../sim/runs/timeline/assemble.ts";
import type { Window } from "../../sim/runs/timeline/cut.ts";
import type { TimelineViolation } from "../../sim/runs/timeline/timeline.ts";
import { overviewOf } from "../../sim/runs/timeline/overview.ts";
import type { UserAction } from "../../sim/frontends/live/user-action.ts";
import type { Play } from "../../sim/frontends/live/play.ts";
import {
  act,
  follow,
  goOn,
  type LiveCluster,
  liveClusterOf,
  step,
} from "../../sim/frontends/live/live-cluster.ts";
import type { Drain } from "../../sim/kernel/world.ts";
import { traceText } from "../../sim/base/trace/trace.ts";
import type { News, Picture, WorkerRequest } from "./messages.ts";

/** Milliseconds of work between checks for requests. */
const SLICE_MS = 12;
/** Events between clock reads. */
const PIECE = 200;
/** Lag beyond this is dropped. */
const MOST_LAG_MS = 100;
/** Maximum console results per report. */
const MOST_TOLD = 40;

export class Course {
  readonly #number: number;
  readonly #live: LiveCluster;
  readonly #play: Play;
  readonly #untilUs: number;
  #replaying = true;
  running: boolean;
  perSecond: number;
  stretch: Window | { readonly us: number };
  /** When the simulation last advanced, and its backlog of virtual time. */
  #lastMs: number | undefined;
  #dueUs = 0;
  #violation: TimelineViolation | undefined;

  constructor(
    { course, play, untilUs, running }: Omit<Extract<WorkerRequest, { type: "begin" }>, "type">,
    last: Pick<Course, "perSecond" | "stretch">,
    drain: Drain,
  ) {
    this.#number = course;
    this.#live = liveClusterOf(play.cluster, drain);
    this.#play = play;
    this.#untilUs = untilUs;
    this.running = running;
    this.perSecond = last.perSecond;
    this.stretch = last.stretch;
  }

  /** True while running or replaying. */
  get goesOn(): boolean {
    return this.#replaying || (this.running && !this.#isOver);
  }

  get isReplaying(): boolean {
    return this.#replaying;
  }

  get #isOver(): boolean {
    return this.#live.world.checks.violation !== undefined;
  }

  /** Works for some milliseconds at most. */
  async drive(clock: () => number): Promise<void> {
    if (this.#replaying) await this.#replay(clock);
    else if (this.running) await this.#run(clock);
    else this.#lastMs = undefined;
  }

  async #replay(clock: () => number): Promise<void> {
    const end = clock() + 4 * SLICE_MS;
    while (this.#replaying && clock() < end) {
      this.#replaying = !(await follow(this.#live, this.#play, this.#untilUs, PIECE));
    }
  }

  async #run(clock: () => number): Promise<void> {
    const { world } = this.#live;
    const now = clock();
    const passedMs = Math.min(MOST_LAG_MS, now - (this.#lastMs ?? now));
    this.#lastMs = now;
    this.#dueUs = Math.max(this.#dueUs, world.timeUs) + passedMs * 1000 * this.perSecond;
    const dueUs = Number.isFinite(this.perSecond) ? Math.floor(this.#dueUs) : Infinity;
    while (world.timeUs < dueUs && clock() < now + SLICE_MS && !this.#isOver) {
      // Use bounded steps even at maximum speed, or an idle cluster would never yield.
      const untilUs = Math.min(dueUs, world.timeUs + 1_000_000);
      await goOn(this.#live, untilUs, world.events + PIECE);
    }
    this.#dueUs = Math.min(this.#dueUs, world.timeUs + 1000 * MOST_LAG_MS * this.perSecond);
    if (!Number.isFinite(this.perSecond)) this.#dueUs = world.timeUs;
  }

  async step(): Promise<void> {
    await step(this.#live);
    this.#dueUs = this.#live.world.timeUs;
  }

  async act(userAction: UserAction): Promise<void> {
    const { world } = this.#live;
    await act(this.#live, userAction);
    // Run the events of the same instant, so that the effect shows while paused.
    await goOn(this.#live, world.timeUs, Infinity);
    this.#dueUs = Math.max(this.#dueUs, world.timeUs);
  }

  news(isPictured: boolean): News {
    const { world, cluster, actions, console } = this.#live;
    return {
      type: "news",
      course: this.#number,
      cluster,
      timeUs: world.timeUs,
      events: world.events,
      trace: traceText(world.trace),
      running: this.running && !this.#isOver,
      replayUntilUs: this.#replaying ? this.#untilUs : undefined,
      actions,
      told: console.told.slice(-MOST_TOLD),
      picture: isPictured ? this.#picture() : undefined,
    };
  }

  #picture(): Picture {
    const { world, timeline } = this.#live;
    const { stretch } = this;
    const window =
      "us" in stretch ? { beginUs: world.timeUs - stretch.us, endUs: world.timeUs } : stretch;
    this.#violation ??= violationIn(world, timeline);
    return {
      timeline: cutOut(world, timeline, "live", window, this.#violation),
      window,
      overview: overviewOf(timeline.messages.columns, world.timeUs),
    };
  }
}
