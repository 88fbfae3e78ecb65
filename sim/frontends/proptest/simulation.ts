/**
 * Runs a user's code against a simulated cluster: in virtual time, with faults that a seed draws,
 * and with all checks of the engine on.
 */
import type { Observer } from "../../../client/core/ports.ts";
import { isLeader } from "../../../engine/placement/index.ts";
import { build, DEFAULT_OPTIONS } from "../../build.ts";
import type { DecisionLog } from "../../base/decisions/decision-log.ts";
import type { Recorder } from "../../runs/timeline/recorder.ts";
import { converge } from "../../liveness/phase.ts";
import { CALM } from "../../network/network.ts";
import { startServers } from "../../run.ts";
import { formatLine, type Line, traceText } from "../../base/trace/trace.ts";
import { pollUntil } from "../../kernel/loop.ts";
import { limitBursts } from "./bursts.ts";
import { conclude, type Reviewer } from "./ending.ts";
import { callFaults } from "./calls/call-faults.ts";
import type { Target } from "./calls/choices.ts";
import { reachedIn } from "./calls/outcomes.ts";
import type { Caller } from "./calls/targets.ts";
import { Course, STEP_US } from "./course.ts";
import type { Simulation } from "./first-process.ts";
import { isCallFault } from "./faults.ts";
import { type Moment, pictureOf } from "./picture.ts";
import { type CompleteOptions, RECOVERY_MS } from "./options.ts";
import { scenarioOf } from "./scenario.ts";
import { relaxTimers, testsOnlyProgram } from "./single-store.ts";
import { nameStoresIn } from "./store-names.ts";
import { installPlugins, type Plugins } from "../../kernel/machines/plugins.ts";
import { useKeyspaces } from "../../cluster/keyspaces.ts";
import type { Violation } from "../../kernel/violation.ts";
import type { Reached } from "./calls/reached.ts";

/** Checks that the code uses only simulated resources. */
export interface Watch {
  /**
   * Like `Drain`, for the user's code. `steps` grows with each of its calls into the simulation.
   */
  drain(steps: () => number): Promise<void>;
  /** Whether the code has used a real resource, which invalidates the run. */
  isSpoilt(): boolean;
  /** The error that has spoilt the run. */
  readonly caught: Error | undefined;
  /** One line on what the code waits for outside the simulation. */
  whyIdle(): string;
}

/** The result of a simulation. */
export interface SimulationRun<T> {
  readonly end: End<T>;
  /** The check that the engine has violated, before or after the code ended. */
  readonly violation: Violation | undefined;
  /** A hash of all events, equal for identical runs. */
  readonly trace: string;
  readonly events: number;
  readonly virtualMs: number;
  /**
   * The log of faults, leaders and processes. If only the code has failed, it ends at that failure.
   */
  readonly lines: readonly Line[];
  readonly reached: Reached;
  /** The code has started a process and ended at once, so that process has had no time to run. */
  readonly lacksAwait: boolean;
  /** When the code has ended. */
  readonly endUs: number;
  /** The timeline (`timeline/codec.ts`) of a failure, if one was requested. */
  readonly picture: Uint8Array | undefined;
}

/** The recorders of a run. */
export interface Witnesses {
  /** Records the decisions. */
  readonly decisionLog: DecisionLog;
  /** Records the events for a timeline. */
  readonly timeline: Recorder | undefined;
  /** Gets each request at which a fault could be aimed. */
  readonly onTarget?: ((target: Target) => void) | undefined;
  /** Traces the calls of the code. */
  readonly observer: Observer | undefined;
  readonly reviewer: Reviewer;
  readonly caller: Caller;
  /** False in the tests that compare a run with one in which the servers get every tick. */
  readonly skipsTime?: boolean | undefined;
}

/** How the code has ended. */
export type End<T> =
  | { readonly type: "returned"; readonly value: T }
  | { readonly type: "threw"; readonly error: unknown }
  | { readonly type: "late" }
  /** The code waits, but not for anything in the simulation. */
  | { readonly type: "idle"; readonly why: string }
  /** The engine has violated a check meanwhile, or the code has used a real resource. */
  | { readonly type: "broken off" };

/**
 * Starts a cluster, runs `setup` without faults, and then `body` with them. However that ends, the
 * cluster must recover, and its data is checked. The caller must have validated the options.
 */
export async function runSimulation<T>(
  setup: ((simulation: Simulation) => Promise<void>) | undefined,
  body: (simulation: Simulation) => Promise<T>,
  options: CompleteOptions,
  watch: Watch,
  { decisionLog, timeline, observer, onTarget, reviewer, caller, skipsTime = true }: Witnesses,
  plugins: Plugins = new Map(),
): Promise<SimulationRun<T>> {
  const scenario = scenarioOf(options);
  const { seed, schedule, processes, ttl } = options;
  let isOver = false;
  let lacksAwait = false;
  const steps = (): number => (isOver ? 0 : world.queue.nextSequence + world.clients.length);
  const drain = (): Promise<void> => watch.drain(steps);
  const how = { ...DEFAULT_OPTIONS, guests: processes + 1, schedule, decisionLog, timeline };
  const { world } = build(scenario, String(seed), drain, how);
  for (const store of world.stores) {
    const { config } = store;
    store.config = { ...config, region: { ...config.region, raw: { ttlEnabled: ttl } } };
    installPlugins(store, plugins);
  }
  if (options.keyspace.length > 0) useKeyspaces(world, [options.keyspace].flat());
  if (testsOnlyProgram(options)) relaxTimers(world);
  const { network, trace } = world;
  const { profile } = network;
  network.profile = CALM;
  // Without a leader of PD the stores would only ask for one.
  startServers(world, world.members);
  const hasLeader = (): boolean => world.members.some(({ state }) => state && isLeader(state));
  await pollUntil(world, hasLeader, STEP_US, RECOVERY_MS * 1000);
  startServers(world, world.stores);
  await converge(world, RECOVERY_MS, "the cluster was started");
  const listed = options.faults === "drawn" ? [] : options.faults;
  callFaults(world).enable(listed.filter(isCallFault), options.limitMs, caller, onTarget);
  reviewer.start(world);
  const course = new Course(world, options, observer, skipsTime);
  const program = async (): Promise<T> => {
    const simulation = course.simulation();
    await setup?.(simulation);
    network.profile = profile;
    course.startFaults(scenario);
    if (options.faults === "drawn") limitBursts(world);
    try {
      return await body(simulation);
    } finally {
      isOver = true;
      lacksAwait = course.hasJustStarted;
    }
  };
  const end = await follow(course, program, options.limitMs * 1000, watch);
  const { length } = trace.lines;
  const endUs = world.timeUs;
  const draw = (text: string | undefined, at?: Moment): Uint8Array | undefined =>
    timeline === undefined || text === undefined
      ? undefined
      : pictureOf(world, timeline, text, reviewer.detailedLog(trace.lines), at);
  const atEnd = draw(problemOf(end) ?? watch.caught?.message);
  course.endCallFaults();
  const violation = await conclude(world);
  const found = await reviewer.finish();
  const failed = (end.type !== "returned" || found !== undefined) && violation === undefined;
  return {
    end,
    violation,
    trace: traceText(trace),
    events: world.events,
    virtualMs: world.timeUs / 1000,
    lines: failed ? trace.lines.slice(0, length) : trace.lines,
    reached: reachedIn(world),
    lacksAwait,
    endUs,
    picture: found?.at
      ? draw(found.problem, found.at)
      : (atEnd ?? draw(violation?.text ?? found?.problem)),
  };
}

/** Describes the code's own failure, for the timeline. */
function problemOf(end: End<unknown>): string | undefined {
  if (end.type === "late") return "the code has not returned";
  if (end.type === "idle") return end.why;
  if (end.type !== "threw") return undefined;
  return end.error instanceof Error ? end.error.message : String(end.error);
}

/** Runs the world until the program has ended, for at most `limitUs` besides injected waiting. */
async function follow<T>(
  course: Course,
  program: () => Promise<T>,
  limitUs: number,
  watch: Watch,
): Promise<End<T>> {
  const { world } = course;
  const fromUs = world.timeUs;
  const deadlineUs = (): number => fromUs + limitUs + callFaults(world).waits.totalUs;
  const code: { end: End<T> | undefined } = { end: undefined };
  program().then(
    (value) => void (code.end = { type: "returned", value }),
    (error: unknown) => void (code.end = { type: "threw", error: nameStoresIn(world, error) }),
  );
  world.needsDrain = true;
  while (code.end === undefined && world.checks.violation === undefined && !watch.isSpoilt()) {
    if (world.timeUs >= deadlineUs()) return { type: "late" };
    await course.step(deadlineUs());
    if (code.end === undefined && course.isIdle()) {
      return { type: "idle", why: watch.whyIdle() };
    }
    if (code.end === undefined) await course.proceed(deadlineUs());
  }
  return code.end ?? { type: "broken off" };
}

/** Formats log lines. */
export const storyOf = (lines: readonly Line[]): readonly string[] => lines.map(formatLine);
