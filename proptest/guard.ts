/**
 * Detects simulated code that uses real clocks, timers, randomness or I/O, and names the call site.
 * The first three throw or are simulated (`ambience.ts`). Real I/O may be started, as loggers do,
 * but not awaited (`outside.ts`). An error that nothing catches fails the run too.
 */
import { types } from "node:util";
import {
  type Asked,
  type Callable,
  isRealFetch,
  type Matter,
  trapAmbience,
  trapNamedImports,
  trapNewFetch,
} from "./ambience.ts";
import { type Caller, findCaller } from "./callers.ts";
import { routeCalls, sharedClients } from "./clients.ts";
import { type Inside, inside, unlessCrashed } from "./context.ts";
import { callMock } from "./mocked-fetch.ts";
import { createLoad, disposeModules } from "./modules/load.ts";
import { refuseUnknownOptions } from "./option-checks.ts";
import { type Steps, Turns } from "./outside.ts";
import type { Watch } from "../sim/frontends/proptest/simulation.ts";
import { lifeOf } from "../sim/frontends/proptest/supervisor.ts";
import { watchListeners } from "./process-listeners.ts";
import { keepRealProcess, trapRealProcess } from "./real-process.ts";
import { recordCollectionCalls } from "./report/collections.ts";
import { errorText, messageOf } from "./report/text.ts";
import { DEFAULT_TIME_ZONE, holdTimeZone } from "./time-zone.ts";
import { trapUncaughtErrors } from "./uncaught.ts";
import { simulated } from "./virtual.ts";
import type { SimulatedProcess, Simulation } from "../sim/frontends/proptest/first-process.ts";
import { type Ambient, NondeterminismError } from "./nondeterminism.ts";

/** The deterministic alternatives. */
const HINTS: Readonly<Record<Exclude<Matter, "clearing">, string>> = {
  clock: 'use nowMs() instead, or set the option ambient: "simulate"',
  timer: 'use sleep() instead, or set the option ambient: "simulate"',
  chance: 'use random() instead, or set the option ambient: "simulate"',
  network: "replace fetch by a mock",
};

const EARLIER_SLEEP = "uses the sleep() of an earlier simulation; make mocks anew in each one";
const MOCK =
  "If that code must finish, as that of a shared mock may, run it in a loop of the first process.";
const KEPT_PROMISE =
  "If a module keeps a promise, a crash in this or an earlier run may have left it pending. Await it in setup. With load(), each process has its own modules.";
const REAL = "the real world is not part of the simulation";

/** The active guards. */
const guards = new Set<Guard>();
const undo: (() => void)[] = [];

/** A module may keep a trap, which passes calls through outside of simulations. */
const asked: Asked = (...given) => inside.getStore()?.asked(...given);

// Now, before a test installs its mocks.
trapRealProcess();
trapNamedImports(asked);
routeCalls();
recordCollectionCalls();

/** Watches one simulation until `end`. */
export class Guard implements Watch {
  readonly #ambient: Ambient;
  readonly #onTurn: (() => void) | undefined;
  readonly #turns = new Turns((call) => this.#catch(whyNot(call)));
  readonly #restoreProcess = keepRealProcess(this.#turns);
  readonly #removeListeners = watchListeners(this.#turns);
  readonly #releaseZone: () => void;
  #caught: Error | undefined;
  #note: Simulation["note"] | undefined;
  readonly #processes: SimulatedProcess[] = [];
  /** Describes the first sleep of another process that a crashed process has tried to begin. */
  #stoppedSleep: string | undefined;
  /** The world runs a few milliseconds beyond the program. Errors of that time do not count. */
  #phase: "running" | "last turn" | "over" = "running";

  constructor(ambient: Ambient, onTurn?: () => void, timeZone: string = DEFAULT_TIME_ZONE) {
    this.#releaseZone = holdTimeZone(timeZone);
    this.#ambient = ambient;
    this.#onTurn = onTurn;
    trapNamedImports(asked);
    if (guards.size === 0) undo.push(trapAmbience(asked));
    guards.add(this);
    trapUncaughtErrors();
  }

  end(): void {
    this.#turns.end();
    disposeModules(this.simulation);
    this.#removeListeners();
    this.#restoreProcess();
    if (guards.delete(this)) this.#releaseZone();
    if (guards.size === 0) for (const one of undo.splice(0).reverse()) one();
  }

  /** See `Inside.simulation`. */
  get simulation(): object {
    return this.#turns;
  }

  /** The first uncaught error or refused call, even if the code has swallowed the refusal. */
  get caught(): Error | undefined {
    return this.#caught;
  }

  isSpoilt(): boolean {
    return this.#caught !== undefined;
  }

  drain(steps: Steps): Promise<void> {
    if (this.#phase === "last turn") this.#phase = "over";
    this.#onTurn?.();
    return this.#turns.next(steps);
  }

  /** Runs the program or its invariant. No uncaught error replaces the error of `act`. */
  async toEnd<T>(act: () => Promise<T>): Promise<T> {
    this.#phase = "running";
    try {
      const result = await act();
      this.#phase = "last turn";
      return result;
    } catch (error) {
      this.#phase = "over";
      throw error;
    }
  }

  /** Returns a line for the report of a failure, if a crash may have stopped a shared mock. */
  stoppedMock(): readonly string[] {
    return this.#stoppedSleep === undefined ? [] : [`${this.#stoppedSleep}. ${MOCK}`];
  }

  whyIdle(): string {
    const last = this.#turns.lastBegun();
    const [crash] = this.lostWork();
    if (last?.isBack === false && crash === undefined) return whyNot(last.call);
    const waits = "the code waits for something outside the simulation";
    const work = crash === undefined ? "" : `; ${crash}`;
    if (last !== undefined) return `${waits}${work}; it began ${last.call.called}${at(last.call)}`;
    return `${waits}: a promise that never settles, or a module that was not loaded before${work}\n${KEPT_PROMISE}`;
  }

  /** Names the crashes that may be why the code has not returned. */
  lostWork(): readonly string[] {
    const crashed = this.#processes.filter((one) => lifeOf(one)?.hasCrashed);
    const names = [...new Set(crashed.map(({ name }) => name))].join(" or ");
    return names === "" ? [] : [`it may wait for work that ${names} began before its crash`];
  }

  /** Wraps `body` so that it and the processes it starts are guarded. */
  watched<T>(body: (simulation: Simulation) => Promise<T>): (given: Simulation) => Promise<T> {
    return (given) => {
      this.#note = given.note;
      // The first process supervises all others, whichever of them starts one.
      const process: Simulation["process"] = (next, options) => {
        refuseUnknownOptions("process()", options ?? {}, ["restart"]);
        return this.within(given, () => given.process((own) => this.#run(own, next), options));
      };
      return this.#run({ ...given, process }, body);
    };
  }

  /** Call at each start of a process. The first one must never crash. */
  add(process: SimulatedProcess): void {
    this.#processes.push(process);
  }

  #run<P extends SimulatedProcess, R>(process: P, body: (process: P) => R): R {
    this.add(process);
    const untrap = guards.has(this) ? trapNewFetch(asked) : undefined;
    if (untrap !== undefined) undo.push(untrap);
    const sleep = (ms: number): Promise<void> => {
      const error = guards.has(this) ? undefined : inside.getStore()?.refuse(EARLIER_SLEEP);
      return error ? Promise.reject(error) : this.#sleep(process, ms);
    };
    const keyspace: SimulatedProcess["keyspace"] = (name) =>
      this.within(process, () => sharedClients((caller) => caller.keyspace(name)));
    return this.within({ ...process, sleep }, (own) =>
      body({ ...own, ...sharedClients((caller) => caller), keyspace, load: createLoad() }),
    );
  }

  /**
   * A sleep of another process ends as usual, so that a shared mock finishes the request that it
   * has received. A crashed process cannot begin one.
   */
  #sleep(owner: SimulatedProcess, ms: number): Promise<void> {
    const caller = inside.getStore()?.process;
    if (caller === undefined || caller.name === owner.name)
      return unlessCrashed(() => owner.sleep(ms));
    if (lifeOf(caller)?.hasCrashed !== true) return owner.sleep(ms);
    this.#stoppedSleep ??= `${caller.name} has crashed, and so never returns from the sleep() of ${owner.name}`;
    return new Promise(() => undefined);
  }

  /** Runs `body`, and everything that it starts, as code of `process`. */
  within<P extends SimulatedProcess, R>(process: P, body: (process: P) => R): R {
    const here: Inside = {
      process,
      asked: (name, matter, original) => this.#answer(name, matter, process, original),
      processes: this.#processes,
      simulation: this.#turns,
      uncaught: (error) => this.#uncaught(error, process),
      refuse: (problem) =>
        guards.has(this) ? this.#catch(`the call${at(findCaller())} ${problem}`) : undefined,
    };
    return inside.run(here, body, process);
  }

  #uncaught(error: unknown, process: SimulatedProcess): boolean {
    if (!guards.has(this)) return false;
    if (this.#phase === "over") return true;
    // A shared promise may wake the code of a crashed process, which in reality would not run.
    if (lifeOf(process)?.hasCrashed === true || this.#caught !== undefined) return true;
    this.#note?.(`nothing has caught ${errorText(error)}`);
    const isError = error instanceof Error || types.isNativeError(error);
    this.#caught = isError ? error : new Error(messageOf(error), { cause: error });
    return true;
  }

  #answer(
    name: string,
    matter: Matter,
    process: SimulatedProcess,
    original?: Callable,
  ): Callable | undefined {
    if (!guards.has(this)) return undefined;
    if (matter === "network" && !isRealFetch(original!))
      return (...args) => callMock(process, original!, args);
    // MSW and nock use timers and random ids.
    const isSimulated = this.#ambient === "simulate" || inside.getStore()?.isInMock === true;
    const own = isSimulated ? simulated(name, process) : undefined;
    if (own !== undefined || matter === "clearing") return own;
    const call = findCaller();
    if (call.isHttpMock && matter !== "network") return simulated(name, process);
    throw this.#catch(call.isOurs ? whyNot(call) : `${name}${at(call)}: ${REAL}; ${HINTS[matter]}`);
  }

  #catch(problem: string): NondeterminismError {
    const error = new NondeterminismError(problem);
    this.#caught ??= error;
    return error;
  }
}

/** The error message for awaiting real I/O. */
function whyNot(call: Caller | undefined): string {
  if (call === undefined) return `the code was resumed by an external event: ${REAL}`;
  if (call.isOurs)
    return `a database or transaction was opened outside of the simulation, and used${at(call)}; open it inside`;
  const waits = `${call.called}${at(call)}: the code waits for it, and ${REAL}`;
  return call.called === "import()" ? `${waits}; load the module before` : waits;
}

function at({ line, library }: Caller): string {
  if (line === undefined) return "";
  return library === undefined ? ` at ${line}` : ` at ${line} (by ${library})`;
}
