/**
 * Runs a user's setup, operations and invariants inside one simulated run. Each operation is a
 * named decision with its own random stream, so the shrinker can remove it without changing others.
 */
import { assert } from "../../../engine/base/assert.ts";
import { ClientError } from "../../../client/core/errors.ts";
import { passed, violated } from "../../checkers/verdict.ts";
import { clockOf } from "../../clock/clock.ts";
import { pickNamed } from "../../base/decisions/choices.ts";
import { isOver, pollUntil } from "../../kernel/loop.ts";
import { nextOperation } from "../../workloads/operations.ts";
import { later } from "../../cluster/later.ts";
import { clientCalled } from "../../cluster/targets.ts";
import { converge, heal } from "../../liveness/phase.ts";
import type { Client, Guest, World } from "../../kernel/world.ts";
import { CALM } from "../../network/network.ts";
import type { Random } from "../../base/random.ts";
import type { WorkloadDriver } from "../../runs/scenario.ts";
import { conclude } from "../proptest/ending.ts";
import { RECOVERY_MS } from "../proptest/options.ts";
import { processOf } from "../proptest/process.ts";
import type { Watch } from "../proptest/simulation.ts";
import { activeRecorder } from "../../runs/timeline/recorder.ts";
import { narrateNow } from "../../base/trace/trace.ts";
import { countOutcome } from "../../checkers/history.ts";
import { Answers } from "./answers.ts";
import type { ScenarioFunction } from "./definition.ts";
import { absentServers } from "../../cluster/deployment.ts";
import { clientState } from "../../cluster/client-state.ts";
import { convergenceGoal } from "../../checkers/convergence.ts";
import type { NotedOperation } from "../../runs/timeline/transactions.ts";
import type { SimulatedProcess } from "../proptest/first-process.ts";

interface NamedFunction {
  readonly name: string;
  readonly run: ScenarioFunction<unknown>;
}

/** The validated code of a scenario definition. */
export interface Program {
  readonly clients: number;
  readonly intervalMs: number;
  readonly state: () => unknown;
  readonly setup: ScenarioFunction<unknown>;
  readonly operations: readonly (readonly [weight: number, operation: NamedFunction])[];
  readonly invariants: readonly (NamedFunction & { readonly everyMs: number | undefined })[];
}

/** The host's detection of real clocks, timers, randomness and I/O in the user's code. */
export interface DeterminismGuard extends Watch {
  readonly caught: Error | undefined;
  add(process: SimulatedProcess): void;
  within<R>(process: SimulatedProcess, body: () => R): R;
  end(): void;
}

/** The host's record of what the clients have read and written. */
export interface Explainer {
  start(world: World): void;
  /** What led to `problem`, which the node `checker` has found. */
  explain(problem: string, checker: string): string;
}

/** A call of user code that has not returned. `span` is its bar in the timeline. */
interface ActiveCall {
  readonly process: SimulatedProcess;
  readonly span: { -readonly [Field in keyof NotedOperation]: NotedOperation[Field] };
}

type CallResult =
  { readonly ok: true; readonly value: unknown } | { readonly ok: false; readonly error: unknown };

/** The node that runs setup and invariants. It never crashes. */
const CHECKER = "checker";
/** Virtual time allowed for the setup, and for the final invariants. */
const PHASE_LIMIT_US = 600_000_000;
const POLL_US = 10_000;

export class ProgramDriver implements WorkloadDriver {
  readonly nodes: number;
  readonly #program: Program;
  readonly #guard: DeterminismGuard;
  readonly #explainer: Explainer;
  readonly #active = new Set<ActiveCall>();
  readonly #answers = new Answers();
  #run: { readonly world: World; readonly checker: SimulatedProcess } | undefined;
  #state: unknown;

  constructor(program: Program, guard: DeterminismGuard, explainer: Explainer) {
    this.nodes = program.clients + 1;
    this.#program = program;
    this.#guard = guard;
    this.#explainer = explainer;
  }

  get #world(): World {
    assert(this.#run !== undefined, "the driver has started");
    return this.#run.world;
  }

  async start(world: World): Promise<void> {
    this.#explainer.start(world);
    const guest: Guest = { clock: clockOf(0, 0, 0), restarts: false, crash: undefined };
    const checker = processOf(world, { name: CHECKER, place: 0 }, 1, guest);
    this.#run = { world, checker };
    this.#guard.add(checker);
    const { profile } = world.network;
    world.network.profile = CALM;
    await converge(world, RECOVERY_MS, "the cluster was started");
    await this.#complete("setup", () => this.#setUp(checker));
    if (isOver(world)) return;
    world.network.profile = profile;
    narrateNow(world, "phase", "setup is complete; clients and faults start");
    this.#answers.watch(world);
    for (let place = 1; place <= this.#program.clients; place++) void this.#runClient(place, 1, 0);
    for (const invariant of this.#program.invariants) {
      if (invariant.everyMs !== undefined) void this.#poll(checker, invariant, invariant.everyMs);
    }
  }

  isStalled(): boolean {
    return this.#answers.areTooFew;
  }

  async finish(withinMs: number): Promise<void> {
    assert(this.#run !== undefined, "the driver has started");
    const { world, checker } = this.#run;
    // Lets the cluster converge while background work of the clients still writes.
    convergenceGoal(world).regionLogs = new Map();
    await heal(world, withinMs, absentServers(world));
    await pollUntil(world, () => this.#active.size === 0, POLL_US, withinMs * 1000);
    for (const { span } of this.#active) {
      const text = `${span.text} has not returned ${withinMs / 1000} s after the cluster recovered`;
      this.#report("workload", span.client, text);
    }
    for (const invariant of this.#program.invariants) {
      await this.#complete(`invariant ${invariant.name}`, () =>
        this.#check(checker, invariant, true),
      );
    }
    if (!isOver(world)) await conclude(world);
  }

  async drain(): Promise<void> {
    const world = this.#run?.world;
    const guard = this.#guard;
    await guard.drain(() => world?.queue.nextSequence ?? 0);
    // A deployment is set up before the driver starts.
    if (world === undefined) return;
    if (guard.caught !== undefined) violated(world, "workload", guard.caught.message, {});
    if (world.needsDrain || this.#active.size === 0) return;
    const nodes = [...this.#active].map(({ process }) => process.name);
    if (nodes.every((name) => clientCalled(world, name)?.wakeUs?.() === Infinity)) {
      violated(world, "workload", guard.whyIdle(), { nodes });
    }
  }

  close(): void {
    this.#guard.end();
  }

  async #setUp(checker: SimulatedProcess): Promise<void> {
    const { state, setup } = this.#program;
    const result = await this.#call(checker, "setup", async (context) => {
      this.#state = await state();
      await setup({ ...context, state: this.#state });
    });
    if (!result.ok) this.#fail("workload", CHECKER, "setup threw", result.error);
  }

  /** Runs the event loop until `body` has returned. */
  async #complete(what: string, body: () => Promise<void>): Promise<void> {
    const world = this.#world;
    if (isOver(world)) return;
    const progress = { done: false };
    void body().then(() => (progress.done = true));
    world.needsDrain = true;
    await pollUntil(world, () => progress.done, POLL_US, PHASE_LIMIT_US);
    if (progress.done) return;
    violated(world, "workload", `${what} has not returned after ${PHASE_LIMIT_US / 1e6} s`, {
      nodes: [CHECKER],
    });
  }

  /** One incarnation of a client. After a crash the next one continues with the next operation. */
  async #runClient(place: number, incarnation: number, firstOperation: number): Promise<void> {
    const world = this.#world;
    const name = `client${place}`;
    let next = firstOperation;
    const clock = world.clients[place]?.guest?.clock ?? clockOf(0, 0, 0);
    const guest: Guest = { clock, restarts: true, crash: undefined };
    const process = processOf(world, { name, place }, incarnation, guest);
    this.#guard.add(process);
    guest.crash = (downUs) => {
      guest.crash = undefined;
      world.pausedClients.set(world.clients[place] as Client, Infinity);
      for (const call of this.#active) {
        if (call.process !== process) continue;
        this.#end(call, "unknown");
        countOutcome(world, name, call.span.text, "unknown");
      }
      const again = (): void => void this.#runClient(place, incarnation + 1, next);
      later(world, downUs, "client restart", again);
    };
    while (guest.crash !== undefined) {
      const operation = nextOperation(world, name, next, this.#program.intervalMs * 1000);
      if (operation === undefined) return;
      next = operation.number + 1;
      await process.sleep(operation.waitUs / 1000);
      if (!clientState(world).clientsActive) return;
      await this.#operate(process, operation.random);
    }
  }

  async #operate(process: SimulatedProcess, random: Random): Promise<void> {
    const { name, run } = pickNamed(random, "kind", this.#program.operations, (one) => one.name);
    this.#answers.operations.begun += 1;
    const result = await this.#call(process, name, (context) =>
      run({ ...context, random: () => random(), below: (count) => Math.floor(random() * count) }),
    );
    countOutcome(this.#world, process.name, name, result.ok ? "ok" : outcomeOf(result.error));
    this.#answers.operations.ended += 1;
    if (result.ok) this.#answers.operations.returned += 1;
    if (result.ok || isExpected(result.error)) return;
    this.#fail("workload", process.name, `operation ${name} threw`, result.error);
  }

  async #poll(checker: SimulatedProcess, invariant: NamedFunction, everyMs: number): Promise<void> {
    for (;;) {
      await checker.sleep(everyMs);
      if (!clientState(this.#world).clientsActive) return;
      await this.#check(checker, invariant, false);
    }
  }

  /** During faults an invariant may be unable to read. After recovery that is a failure. */
  async #check(
    checker: SimulatedProcess,
    { name, run }: NamedFunction,
    isFinal: boolean,
  ): Promise<void> {
    const result = await this.#call(checker, `invariant ${name}`, run);
    const quoted = JSON.stringify(name);
    if (result.ok && result.value !== false) passed(this.#world, "invariant");
    else if (result.ok) this.#fail("invariant", CHECKER, quoted, "it returned false");
    else if (!isExpected(result.error)) this.#fail("invariant", CHECKER, quoted, result.error);
    else if (isFinal) this.#fail("workload", CHECKER, `cannot check ${quoted}`, result.error);
  }

  async #call(
    process: SimulatedProcess,
    text: string,
    run: ScenarioFunction<unknown>,
  ): Promise<CallResult> {
    const world = this.#world;
    const client = process.name;
    const call: ActiveCall = {
      process,
      span: { client, text, beginUs: world.timeUs, endUs: Infinity, end: "open" },
    };
    this.#active.add(call);
    activeRecorder(world)?.operations.push(call.span);
    const note = (line: string): void => narrateNow(world, "client", `${client}: ${line}`);
    try {
      const value = await this.#guard.within(process, () =>
        run({ ...process, state: this.#state, note }),
      );
      this.#end(call, "answered");
      return { ok: true, value };
    } catch (error) {
      this.#end(call, isExpected(error) ? outcomeOf(error) : "threw");
      return { ok: false, error };
    }
  }

  #end(call: ActiveCall, end: NotedOperation["end"]): void {
    this.#active.delete(call);
    call.span.endUs = this.#world.timeUs;
    call.span.end = end;
  }

  #fail(check: "workload" | "invariant", node: string, what: string, error: unknown): void {
    const { message, stack = "" } = error instanceof Error ? error : { message: String(error) };
    const frames = stack
      .split("\n")
      .filter((line) => /^\s+at /.test(line) && !OWN_FRAME.test(line));
    this.#report(check, node, `${what}: ${message.trim()}`, frames.join("\n"));
  }

  #report(check: "workload" | "invariant", node: string, text: string, stack: string = ""): void {
    if (this.#world.checks.violation !== undefined) return;
    const parts = [stack, this.#explainer.explain(text, node)].filter((part) => part !== "");
    violated(this.#world, check, text, { nodes: [node] }, parts.join("\n\n") || undefined);
  }
}

/** Stack frames of Node and of the simulator, which say nothing about the user's bug. */
const OWN_FRAME = /\bnode:|\/dist\/(sim|proptest|cli|bundle)\//;

/** Faults make requests fail. Misuse of the client is a bug in the workload. */
const isExpected = (error: unknown): boolean =>
  error instanceof ClientError && error.reason !== "misuse";

const outcomeOf = (error: unknown): "refused" | "unknown" =>
  error instanceof ClientError && error.reason !== "undetermined" ? "refused" : "unknown";
