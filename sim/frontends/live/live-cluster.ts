/**
 * A cluster that somebody drives by hand. It has no end and no injector of faults; the
 * only things that happen to it are the actions of its play, so a play repeats a course exactly.
 */
import { build, DEFAULT_OPTIONS } from "../../build.ts";
import { CALM } from "../../network/network.ts";
import { NETWORKS, USER_KNOBS } from "../../runs/knobs.ts";
import type { Drain, World } from "../../kernel/world.ts";
import type { Scenario } from "../../runs/scenario.ts";
import { type Recorder, recorderOf, noteEvent } from "../../runs/timeline/recorder.ts";
import { startServers } from "../../run.ts";
import { mix, mixNumber } from "../../base/trace/hash.ts";
import { narrateNow } from "../../base/trace/trace.ts";
import { nextEventUs, runUntil } from "../../kernel/loop.ts";
import { begin, type Console, consoleOf } from "./console.ts";
import { type UserAction, describeUserAction, isOperation } from "./user-action.ts";
import { faultsAfter } from "./active-faults.ts";
import { perform } from "./perform.ts";
import type { Action, ClusterPlan, Play } from "./play.ts";
import { NO_WORKLOAD } from "../../workloads/spec.ts";

/** Mutable. */
export interface LiveCluster {
  readonly cluster: ClusterPlan;
  readonly world: World;
  readonly timeline: Recorder;
  readonly console: Console;
  /** What was done so far. */
  readonly actions: Action[];
}

/** A cluster at time 0. Its servers start within a fifth of a second. */
export function liveClusterOf(cluster: ClusterPlan, drain: Drain): LiveCluster {
  const timeline = recorderOf();
  const options = { ...DEFAULT_OPTIONS, timeline, guests: 1 };
  const { world } = build(scenarioOf(cluster), String(cluster.seed), drain, options);
  world.network.profile = NETWORKS[cluster.network - 1] ?? CALM;
  startServers(world);
  for (const client of world.clients) client.start();
  return { cluster, world, timeline, console: consoleOf(world), actions: [] };
}

export const playOf = ({ cluster, actions }: LiveCluster): Play => ({ cluster, actions });

/**
 * Does something now. It counts as an event, and shows in the trace. Whoever goes on by it has gone
 * on when this is over, so that actions of one moment come one after another in every course.
 */
export async function act(live: LiveCluster, userAction: UserAction): Promise<void> {
  const { world, timeline, actions, console } = live;
  actions.push({ atUs: world.timeUs, after: world.events, deed: userAction });
  world.events += 1;
  mixNumber(world.trace.hash, world.timeUs);
  mix(world.trace.hash, ACTION);
  if (isOperation(userAction)) {
    begin(world, console, userAction);
  } else {
    perform(world, userAction);
    narrateNow(world, "fault", describeUserAction(userAction));
  }
  timeline.faults.splice(0, timeline.faults.length, ...faultsAfter(actions));
  noteEvent(timeline, world, { type: "action", name: "deed", run: () => undefined });
  await runUntil(world, world.timeUs, world.events);
}

/** What an action is in the trace: not the number of any type of event (`world.ts`). */
const ACTION = 13;

/**
 * Goes on until the next event is later than `untilUs`, or so many events are over in all, or
 * something is violated.
 */
export const goOn = (live: LiveCluster, untilUs: number, untilEvents: number): Promise<void> =>
  runUntil(live.world, untilUs, untilEvents);

/** One event, whenever it comes. Nothing where none is left: all servers may be down. */
export async function step({ world }: LiveCluster): Promise<void> {
  const atUs = nextEventUs(world);
  if (atUs < Infinity) await runUntil(world, atUs, world.events + 1);
}

/**
 * Goes on towards `untilUs` as `play` says, for about `most` events: true where it is there. To be
 * called again until then; the cluster must have come about by the same play.
 */
export async function follow(
  live: LiveCluster,
  play: Play,
  untilUs: number,
  most: number,
): Promise<boolean> {
  const { world, actions } = live;
  const enough = world.events + most;
  while (world.events < enough && world.checks.violation === undefined) {
    const next = play.actions[actions.length];
    if (next === undefined || next.atUs > untilUs) {
      await runUntil(world, untilUs, enough);
      return world.events < enough || world.timeUs >= untilUs;
    }
    // The count orders the action only within its instant, because a user may have moved its time.
    await runUntil(world, next.atUs - 1, enough);
    if (world.events >= enough) continue;
    await runUntil(world, next.atUs, Math.min(enough, next.after));
    const isCutShort = world.events >= enough && world.events < next.after;
    if (isCutShort || (world.checks.violation !== undefined && world.timeUs < next.atUs)) continue;
    world.timeUs = Math.max(world.timeUs, next.atUs);
    await act(live, next.deed);
  }
  return world.checks.violation !== undefined;
}

/** No fault but those of the play; clients that read and write a few keys. */
const scenarioOf = ({ stores, members, clients }: ClusterPlan): Scenario => ({
  name: "live",
  summary: "an interactive cluster",
  cluster: {
    stores: [stores],
    members: [members],
    replicas: [stores >= 5 ? 5 : stores >= 3 ? 3 : 1],
  },
  workload: {
    ...NO_WORKLOAD,
    registers: clients,
    mix: [
      [40, "put"],
      [45, "get"],
      [5, "delete"],
      [10, "swap"],
    ],
    thinkMs: 60,
  },
  faults: [],
  network: "calm",
  safetyMs: Number.MAX_SAFE_INTEGER,
  livenessMs: 0,
  settings: "usual",
  extreme: [],
  knobs: USER_KNOBS,
});
