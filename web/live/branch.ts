/** The branch that the worker runs: its cluster, speed and visible window. */
import { cutOut, violationIn } from "../../sim/runs/timeline/assemble.ts";
import type { Window } from "../../sim/runs/timeline/cut.ts";
import type { TimelineViolation } from "../../sim/runs/timeline/timeline.ts";
import { firstAt } from "../../sim/runs/timeline/table.ts";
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
import { LISTED_RESULTS } from "./messages.ts";
import type { Update, Picture, Reply, WorkerRequest } from "./messages.ts";

/** Milliseconds of work between checks for requests. */
const SLICE_MS = 12;
const EVENTS_PER_CLOCK_READ = 200;
/** A simulation that falls further behind the real time does not catch up. */
const MAX_LAG_MS = 100;

export class Branch {
  readonly #number: number;
  readonly #live: LiveCluster;
  readonly #play: Play;
  readonly #untilUs: number;
  #replaying = true;
  #acted = 0;
  running: boolean;
  /** Virtual seconds per real second. Infinity is the maximum speed. */
  perSecond: number;
  /** What the page shows: a fixed window, or the latest `us` microseconds. */
  view: Window | { readonly us: number };
  /** The real time at which the simulation last advanced. */
  #lastMs: number | undefined;
  /** The virtual time that it should have reached at its speed. */
  #targetUs = 0;
  #violation: TimelineViolation | undefined;

  constructor(
    { branch, play, untilUs, running }: Omit<Extract<WorkerRequest, { type: "begin" }>, "type">,
    last: Pick<Branch, "perSecond" | "view">,
    drain: Drain,
  ) {
    this.#number = branch;
    this.#live = liveClusterOf(play.cluster, drain);
    this.#play = play;
    this.#untilUs = untilUs;
    this.running = running;
    this.perSecond = last.perSecond;
    this.view = last.view;
  }

  /** True while running or replaying. */
  get hasWork(): boolean {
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
      this.#replaying = !(await follow(
        this.#live,
        this.#play,
        this.#untilUs,
        EVENTS_PER_CLOCK_READ,
      ));
    }
  }

  async #run(clock: () => number): Promise<void> {
    const { world } = this.#live;
    const now = clock();
    const passedMs = Math.min(MAX_LAG_MS, now - (this.#lastMs ?? now));
    this.#lastMs = now;
    this.#targetUs = Math.max(this.#targetUs, world.timeUs) + passedMs * 1000 * this.perSecond;
    const targetUs = Number.isFinite(this.perSecond) ? Math.floor(this.#targetUs) : Infinity;
    while (world.timeUs < targetUs && clock() < now + SLICE_MS && !this.#isOver) {
      // Use bounded steps even at maximum speed, or an idle cluster would never yield.
      const untilUs = Math.min(targetUs, world.timeUs + 1_000_000);
      await goOn(this.#live, untilUs, world.events + EVENTS_PER_CLOCK_READ);
    }
    this.#targetUs = Math.min(this.#targetUs, world.timeUs + 1000 * MAX_LAG_MS * this.perSecond);
    if (!Number.isFinite(this.perSecond)) this.#targetUs = world.timeUs;
  }

  async step(): Promise<void> {
    await step(this.#live);
    this.#targetUs = this.#live.world.timeUs;
  }

  async act(userAction: UserAction): Promise<void> {
    const { world } = this.#live;
    await act(this.#live, userAction);
    this.#acted += 1;
    // Run the events of the same instant, so that the effect shows while paused.
    await goOn(this.#live, world.timeUs, Infinity);
    this.#targetUs = Math.max(this.#targetUs, world.timeUs);
  }

  /** Finds the send time of the next or previous message, or else the run's end or start. */
  beside(atUs: number, direction: 1 | -1): Reply {
    const { world, timeline } = this.#live;
    const times = timeline.messages.columns.sentUs;
    const at = direction === 1 ? firstAt(times, atUs + 1) : firstAt(times, atUs) - 1;
    const timeUs = times[at] ?? (direction === 1 ? world.timeUs : 0);
    return { type: "beside", branch: this.#number, timeUs };
  }

  /** Returns the message that brings the page up to date. */
  toUpdate(withPicture: boolean): Update {
    const { world, cluster, actions } = this.#live;
    return {
      type: "update",
      branch: this.#number,
      cluster,
      timeUs: world.timeUs,
      events: world.events,
      trace: traceText(world.trace),
      running: this.running && !this.#isOver,
      replayUntilUs: this.#replaying ? this.#untilUs : undefined,
      actions,
      acted: this.#acted,
      results: this.#results(),
      picture: withPicture ? this.#picture() : undefined,
    };
  }

  get #window(): Window {
    const { view } = this;
    const { timeUs } = this.#live.world;
    return "us" in view ? { beginUs: timeUs - view.us, endUs: timeUs } : view;
  }

  /** The results that the console lists at any moment of the window. */
  #results(): Update["results"] {
    const { results } = this.#live.console;
    const { beginUs, endUs } = this.#window;
    const before = results.findLastIndex((one) => one.beginUs < beginUs) + 1;
    return results
      .slice(Math.max(0, before - LISTED_RESULTS))
      .filter((one) => one.beginUs <= endUs);
  }

  #picture(): Picture {
    const { world, timeline } = this.#live;
    const window = this.#window;
    this.#violation ??= violationIn(world, timeline);
    return {
      timeline: cutOut(world, timeline, "live", window, this.#violation),
      window,
      overview: overviewOf(timeline.messages.columns, world.timeUs),
    };
  }
}
