/**
 * Detects simulated code that uses real clocks, timers, randomness or I/O, and names the call site.
 * The first three throw or are simulated (`ambience.ts`). Real I/O may be started, as loggers do,
 * but not awaited (`outside.ts`).
 */
import { type Asked, type Callable, type Matter, trapAmbience } from "./ambience.ts";
import { type Caller, findCaller } from "./callers.ts";
import { inside } from "./context.ts";
import { type Steps, Turns } from "./outside.ts";
import type { SimulatedProcess } from "../../sim/frontends/simulation/process.ts";
import type { Simulation, Watch } from "../../sim/frontends/simulation/simulation.ts";
import { simulated } from "./virtual.ts";

/** Whether real clocks, timers and randomness throw or are simulated. */
export type Ambient = "refuse" | "simulate";

/** The deterministic alternatives. */
const HINTS: Readonly<Record<Exclude<Matter, "clearing">, string>> = {
  clock: 'use nowMs() instead, or set the option ambient: "simulate"',
  timer: 'use sleep() instead, or set the option ambient: "simulate"',
  chance: 'use random() instead, or set the option ambient: "simulate"',
  network: "use a client of the cluster instead",
};

const REAL = "the real world is not part of the simulation";

/** Simulated code used a source of nondeterminism. */
export class NondeterminismError extends Error {
  override readonly name = "NondeterminismError";
}

/** The active guards. */
const guards = new Set<Guard>();
let restore: () => void = () => undefined;

/** Watches one simulation until `end`. */
export class Guard implements Watch {
  readonly #ambient: Ambient;
  readonly #turns = new Turns((call) => this.#catch(whyNot(call)));
  #caught: NondeterminismError | undefined;

  constructor(ambient: Ambient) {
    this.#ambient = ambient;
    // A module loaded during a simulation may keep a trap, which later passes calls through.
    const asked: Asked = (name, matter) => inside.getStore()?.asked(name, matter);
    if (guards.size === 0) restore = trapAmbience(asked);
    guards.add(this);
  }

  end(): void {
    this.#turns.end();
    guards.delete(this);
    if (guards.size === 0) restore();
  }

  /** The first call that was caught, also where the code under simulation has swallowed it. */
  get caught(): NondeterminismError | undefined {
    return this.#caught;
  }

  isSpoilt(): boolean {
    return this.#caught !== undefined;
  }

  drain(steps: Steps): Promise<void> {
    return this.#turns.next(steps);
  }

  whyIdle(): string {
    const last = this.#turns.lastBegun();
    if (last?.isBack === false) return whyNot(last.call);
    const waits = "the code waits for something outside the simulation";
    if (last !== undefined) return `${waits}; it began ${last.call.called}${at(last.call)}`;
    return `${waits}: a promise that never settles, or a module that was not loaded before`;
  }

  /** Wraps `body` so that it and the processes it starts are guarded. */
  watched<T>(body: (simulation: Simulation) => Promise<T>): (given: Simulation) => Promise<T> {
    return (given) => {
      const process: Simulation["process"] = (next, options) =>
        given.process((process) => this.within(process, next), options);
      return this.within({ ...given, process }, body);
    };
  }

  /** Runs `body`, and everything that it starts, as code of `process`. */
  within<P extends SimulatedProcess, R>(process: P, body: (process: P) => R): R {
    const asked: Asked = (name, matter) => this.#answer(name, matter, process);
    return inside.run({ process, asked, simulation: this.#turns }, body, process);
  }

  #answer(name: string, matter: Matter, process: SimulatedProcess): Callable | undefined {
    if (!guards.has(this)) return undefined;
    const own = this.#ambient === "simulate" ? simulated(name, process) : undefined;
    if (own !== undefined || matter === "clearing") return own;
    const call = findCaller();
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
  if (call.isOurs) return `a client was connected outside of the simulation, and used${at(call)}`;
  const waits = `${call.called}${at(call)}: the code waits for it, and ${REAL}`;
  return call.called === "import()" ? `${waits}; load the module before` : waits;
}

function at({ line, library }: Caller): string {
  if (line === undefined) return "";
  return library === undefined ? ` at ${line}` : ` at ${line} (by ${library})`;
}
