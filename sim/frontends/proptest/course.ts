/** How the world advances while a user's code runs. */
import type { Observer } from "../../../client/core/ports.ts";
import { narrateNow } from "../../base/trace/trace.ts";
import { convergenceGoal } from "../../checkers/convergence.ts";
import { faultLimits } from "../../cluster/fault-limits.ts";
import { EVERYBODY } from "../../cluster/left-out.ts";
import { startFaults } from "../../faults/nemesis.ts";
import { runUntil } from "../../kernel/loop.ts";
import type { World } from "../../kernel/world.ts";
import { converge, heal } from "../../liveness/phase.ts";
import type { Scenario } from "../../runs/scenario.ts";
import { callFaults } from "./calls/call-faults.ts";
import { reachedIn } from "./calls/outcomes.ts";
import { hasTimerWork, runWithFewTicks, skipToNextEvent } from "./calls/suspension.ts";
import type { Simulation } from "./first-process.ts";
import { historyOf } from "./history.ts";
import { nextWakeUs, skipIdleTime } from "./idle-time.ts";
import { type CompleteOptions, RECOVERY_MS } from "./options.ts";
import { testsOnlyProgram } from "./single-store.ts";
import { Supervisor } from "./supervisor.ts";

/** The interval between checks whether the code has ended. */
export const STEP_US = 10_000;

/** Long enough for a read on a calm network. The servers' ticks count only the time of steps. */
const SHORT_STEP_US = 3000;

/** Timed faults rest when a program has waited so long for a fault at a call. */
const STALLED_US = 3_000_000;

/** The progress of a simulation, shared by the user's code and the event loop. Mutable. */
export class Course {
  readonly world: World;
  readonly #supervisor: Supervisor;
  readonly #testsOnlyProgram: boolean;
  readonly #skipsTime: boolean;
  #faults: "to come" | "on" | "over" = "to come";
  #hasTimedFaults = false;
  /** Resolves the pending calls of `heal`. */
  #healing: (() => void)[] = [];

  constructor(
    world: World,
    options: CompleteOptions,
    observer: Observer | undefined,
    skipsTime: boolean,
  ) {
    this.#skipsTime = skipsTime;
    this.world = world;
    this.#testsOnlyProgram = testsOnlyProgram(options);
    this.#supervisor = new Supervisor(world, options.processes, observer);
  }

  /** What the code under test is given. */
  simulation(): Simulation {
    const { world } = this;
    return {
      ...this.#supervisor.first,
      process: (body, how) => this.#supervisor.start(body, how),
      heal: () => {
        this.endCallFaults();
        return new Promise((resolve) => void this.#healing.push(resolve));
      },
      sometimes(name, ...given) {
        if (
          typeof name !== "string" ||
          typeof given[0] === "function" ||
          given[0] instanceof Promise
        )
          throw new TypeError(
            "sometimes() takes a name and a value that is no function or promise",
          );
        const { conditions } = reachedIn(world);
        conditions.set(name, conditions.get(name) === true || given.length === 0 || !!given[0]);
      },
      history: () => historyOf(world),
      note: (text) => narrateNow(world, "client", text),
    };
  }

  startFaults(scenario: Scenario): void {
    this.#faults = "on";
    this.#hasTimedFaults = scenario.faults.length > 0;
    startFaults(this.world, scenario);
    callFaults(this.world).start();
    reachedIn(this.world).countsCalls = true;
  }

  endCallFaults(): void {
    callFaults(this.world).stop();
    reachedIn(this.world).countsCalls = false;
  }

  /** Runs the world for a short time, or skips to its next event. */
  async step(deadlineUs: number): Promise<void> {
    const { world } = this;
    if (!this.#skipsTime) return runUntil(world, world.timeUs + STEP_US);
    const { waits, unchangedUs, busyUntilUs, quietUntilUs } = callFaults(world);
    const isStalled = waits.isWaiting && unchangedUs > STALLED_US;
    faultLimits(world).quietUntilUs = isStalled ? Infinity : quietUntilUs;
    const onlyProgram = this.#testsOnlyProgram;
    if ((onlyProgram || isStalled) && world.timeUs >= busyUntilUs) {
      const limitUs = waits.isWaiting ? Infinity : deadlineUs;
      if (await skipToNextEvent(world, limitUs, onlyProgram ? "ticks" : "clocks")) return;
      if (onlyProgram && isStalled && hasTimerWork(world)) return runWithFewTicks(world);
    }
    await runUntil(world, world.timeUs + (onlyProgram ? SHORT_STEP_US : STEP_US));
  }

  /** Between two steps of the world: heals where the code has asked for it, or skips idle time. */
  async proceed(deadlineUs: number): Promise<void> {
    const { world } = this;
    if (callFaults(world).waits.isWaiting) return;
    if (this.#healing.length === 0) {
      if (this.#skipsTime && (this.#hasTimedFaults || !this.#testsOnlyProgram))
        await skipIdleTime(world, deadlineUs);
      return;
    }
    // Other processes may go on writing.
    convergenceGoal(world).regionLogs = new Map();
    if (this.#faults === "on") {
      this.#faults = "over";
      await heal(world, RECOVERY_MS, EVERYBODY);
    } else await converge(world, RECOVERY_MS, "the code began to wait");
    world.needsDrain = true;
    for (const healed of this.#healing.splice(0)) healed();
  }

  /** See `Supervisor.hasJustStarted`. */
  get hasJustStarted(): boolean {
    return this.#supervisor.hasJustStarted;
  }

  /** Whether the code waits for something that no simulated event can provide. */
  isIdle(): boolean {
    if (callFaults(this.world).waits.isWaiting) return false;
    return this.#healing.length === 0 && nextWakeUs(this.world) === Infinity;
  }
}
