/**
 * Runs a user's code against a simulated cluster: in virtual time, with faults that a seed draws,
 * and with all checks of the engine on.
 */
import type { Observer } from "../../../engine/client/ports.ts";
import { isLeader } from "../../../engine/placement/index.ts";
import { build, DEFAULT_OPTIONS } from "../../build.ts";
import type { DecisionLog } from "../../base/decisions/decision-log.ts";
import { startFaults } from "../../faults/nemesis.ts";
import type { Recorder } from "../../runs/timeline/recorder.ts";
import { converge, heal } from "../../liveness/phase.ts";
import type { World } from "../../kernel/world.ts";
import { CALM } from "../../network/network.ts";
import { startServers } from "../../run.ts";
import type { Scenario } from "../../runs/scenario.ts";
import { formatLine, type Line, narrateNow, traceText } from "../../base/trace/trace.ts";
import { pollUntil, runUntil } from "../../kernel/loop.ts";
import { limitBursts } from "./bursts.ts";
import { conclude } from "./ending.ts";
import { type Held, type History, historyOf } from "./history.ts";
import { nextWakeUs, skipIdleTime } from "./idle-time.ts";
import { pictureOf } from "./picture.ts";
import { type CompleteOptions, RECOVERY_MS, scenarioOf } from "./options.ts";
import type { SimulatedProcess } from "./process.ts";
import { nameStoresIn } from "./store-names.ts";
import { type ProcessOptions, type RunningProcess, Supervisor } from "./supervisor.ts";
import { installPlugins, type Plugins } from "../../kernel/machines/plugins.ts";
import { useKeyspaces } from "../../cluster/keyspaces.ts";
import { EVERYBODY } from "../../cluster/left-out.ts";
import { convergenceGoal } from "../../checkers/convergence.ts";
import type { Violation } from "../../kernel/violation.ts";

/** The interval between checks whether the code has ended. */
const STEP_US = 10_000;

/** Checks that the code uses only simulated resources. */
export interface Watch {
  /**
   * Like `Drain`, for the user's code. `steps` grows with each of its calls into the simulation.
   */
  drain(steps: () => number): Promise<void>;
  /** Whether the code has used a real resource, which invalidates the run. */
  isSpoilt(): boolean;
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
  /** Traces the calls of the code. */
  readonly observer: Observer | undefined;
}

/** How the code has ended. */
export type End<T> =
  | { readonly type: "returned"; readonly value: T }
  | { readonly type: "threw"; readonly error: unknown }
  | { readonly type: "late" }
  /** It waits, but for nothing that the simulation has. */
  | { readonly type: "idle"; readonly why: string }
  /** The engine has violated a check meanwhile, or the code has used a real resource. */
  | { readonly type: "broken off" };

/** The first process of a user's program, and what it may do to the world around it. */
export interface Simulation extends SimulatedProcess {
  readonly process: StartProcess;
  /**
   * Ends all faults and waits until the cluster has recovered from them. Then every store is up,
   * every region has a leader, and replicas differ only by writes in progress. In `setup`, which
   * has no faults yet, it only waits.
   */
  readonly heal: () => Promise<void>;
  /** Starts a history of the operations on one of your services, so that it can be checked. */
  readonly history: <V extends Held = string>() => History<V>;
  /** Adds a line to the log that a failure report shows. */
  readonly note: (text: string) => void;
}

/**
 * Runs `body` as another process of the program, on a node of its own. Use `Promise.all` to run
 * several at once. Rejects if `body` throws. Resolves to undefined if the process has crashed and
 * is not restarted.
 */
export interface StartProcess {
  <T>(
    body: (process: SimulatedProcess) => Promise<T>,
    options: ProcessOptions & { readonly restart: true },
  ): RunningProcess<T>;
  <T>(
    body: (process: SimulatedProcess) => Promise<T>,
    options?: ProcessOptions,
  ): RunningProcess<T | undefined>;
}

/** The progress of a simulation, shared by the user's code and the event loop. Mutable. */
class Course {
  readonly world: World;
  readonly #supervisor: Supervisor;
  #faults: "to come" | "on" | "over" = "to come";
  /** Resolves the pending calls of `heal`. */
  #healing: (() => void)[] = [];

  constructor(world: World, options: CompleteOptions, observer: Observer | undefined) {
    this.world = world;
    this.#supervisor = new Supervisor(world, options.processes, observer);
  }

  /** What the code under test is given. */
  simulation(): Simulation {
    const { world } = this;
    return {
      ...this.#supervisor.first,
      process: (body, how) => this.#supervisor.start(body, how),
      heal: () => new Promise((resolve) => void this.#healing.push(resolve)),
      history: () => historyOf(world),
      note: (text) => narrateNow(world, "client", text),
    };
  }

  startFaults(scenario: Scenario): void {
    this.#faults = "on";
    startFaults(this.world, scenario);
  }

  /** Between two steps of the world: heals where the code has asked for it, or skips idle time. */
  async proceed(deadlineUs: number): Promise<void> {
    const { world } = this;
    if (this.#healing.length === 0) return skipIdleTime(world, deadlineUs);
    // Other processes may go on writing.
    convergenceGoal(world).regionLogs = new Map();
    if (this.#faults === "on") {
      this.#faults = "over";
      await heal(world, RECOVERY_MS, EVERYBODY);
    } else await converge(world, RECOVERY_MS, "the code began to wait");
    world.needsDrain = true;
    for (const healed of this.#healing.splice(0)) healed();
  }

  /** Whether the code waits for something that no simulated event can provide. */
  isIdle(): boolean {
    return this.#healing.length === 0 && nextWakeUs(this.world) === Infinity;
  }
}

/**
 * Starts a cluster, runs `setup` without faults, and then `body` with them. However that ends, the
 * cluster must recover, and its data is checked. The caller must have validated the options.
 */
export async function runSimulation<T>(
  setup: ((simulation: Simulation) => Promise<void>) | undefined,
  body: (simulation: Simulation) => Promise<T>,
  options: CompleteOptions,
  watch: Watch,
  { decisionLog, timeline, observer }: Witnesses,
  plugins: Plugins = new Map(),
): Promise<SimulationRun<T>> {
  const scenario = scenarioOf(options);
  const { seed, schedule, processes, ttl } = options;
  let isOver = false;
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
  const { network, trace } = world;
  const { profile } = network;
  network.profile = CALM;
  // Without a leader of PD the stores would only ask for one.
  startServers(world, world.members);
  const hasLeader = (): boolean => world.members.some(({ state }) => state && isLeader(state));
  await pollUntil(world, hasLeader, STEP_US, RECOVERY_MS * 1000);
  startServers(world, world.stores);
  await converge(world, RECOVERY_MS, "the cluster was started");
  const course = new Course(world, options, observer);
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
    }
  };
  const end = await follow(course, program, options.limitMs * 1000, watch);
  const { length } = trace.lines;
  const endUs = world.timeUs;
  const draw = (text: string | undefined): Uint8Array | undefined =>
    timeline === undefined || text === undefined ? undefined : pictureOf(world, timeline, text);
  const atEnd = draw(problemOf(end));
  const violation = await conclude(world);
  const failed = (end.type !== "returned" || watch.isSpoilt()) && violation === undefined;
  return {
    end,
    violation,
    trace: traceText(trace),
    events: world.events,
    virtualMs: world.timeUs / 1000,
    lines: failed ? trace.lines.slice(0, length) : trace.lines,
    endUs,
    picture: atEnd ?? draw(violation?.text),
  };
}

/** Describes the code's own failure, for the timeline. */
function problemOf(end: End<unknown>): string | undefined {
  if (end.type === "late") return "the code has not returned";
  if (end.type === "idle") return end.why;
  if (end.type !== "threw") return undefined;
  return end.error instanceof Error ? end.error.message : String(end.error);
}

/** Runs the world until the program has ended, for at most `limitUs`. */
async function follow<T>(
  course: Course,
  program: () => Promise<T>,
  limitUs: number,
  watch: Watch,
): Promise<End<T>> {
  const { world } = course;
  const deadlineUs = world.timeUs + limitUs;
  const code: { end: End<T> | undefined } = { end: undefined };
  program().then(
    (value) => void (code.end = { type: "returned", value }),
    (error: unknown) => void (code.end = { type: "threw", error: nameStoresIn(world, error) }),
  );
  world.needsDrain = true;
  while (code.end === undefined && world.checks.violation === undefined && !watch.isSpoilt()) {
    if (world.timeUs >= deadlineUs) return { type: "late" };
    await runUntil(world, world.timeUs + STEP_US);
    if (code.end === undefined && course.isIdle()) {
      return { type: "idle", why: watch.whyIdle() };
    }
    if (code.end === undefined) await course.proceed(deadlineUs);
  }
  return code.end ?? { type: "broken off" };
}

/** Formats log lines. */
export const storyOf = (lines: readonly Line[]): readonly string[] => lines.map(formatLine);
