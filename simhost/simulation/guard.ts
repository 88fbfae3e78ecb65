/**
 * Catches code under simulation that asks the real world: its clock, its timers, its chance, or
 * anything that takes real time. Such a run could not be repeated. The call is named, with the line
 * that made it.
 *
 * Clocks, timers and chance are replaced while simulations run (`ambience.ts`), and throw, or are
 * simulated if the user wants that. Whatever else is real may be begun, as loggers do; but the code
 * must not go on because of it (`outside.ts`).
 */
import { type Asked, type Callable, type Matter, trapAmbience } from "./ambience.ts";
import { type Caller, findCaller } from "./callers.ts";
import { inside } from "./context.ts";
import { type Steps, Turns } from "./outside.ts";
import type { SimulatedProcess } from "../../sim/simulation/process.ts";
import type { Simulation, Watch } from "../../sim/simulation/simulation.ts";
import { simulated } from "./virtual.ts";

/** What code under simulation gets that asks for the time, for a timer or for chance. */
export type Ambient = "refuse" | "simulate";

/** What a simulation has instead. */
const HINTS: Readonly<Record<Exclude<Matter, "clearing">, string>> = {
  clock: 'use nowMs() instead, or set the option ambient: "simulate"',
  timer: 'use sleep() instead, or set the option ambient: "simulate"',
  chance: 'use random() instead, or set the option ambient: "simulate"',
  network: "use a client of the cluster instead",
};

const REAL = "the real world is not part of the simulation";

/** What a simulation was found to ask. */
export class NondeterminismError extends Error {
  override readonly name = "NondeterminismError";
}

/** All that watch. */
const guards = new Set<Guard>();
let restore: () => void = () => undefined;

/** Watches one simulation until `end`. */
export class Guard implements Watch {
  readonly #ambient: Ambient;
  readonly #turns = new Turns((call) => this.#catch(whyNot(call)));
  #caught: NondeterminismError | undefined;

  constructor(ambient: Ambient) {
    this.#ambient = ambient;
    // Modules that are loaded during a simulation may keep a trap: later it lets everybody pass.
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

  /** `body` for the simulation to run; the processes that it starts are watched, too. */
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

/** Why a call that takes real time is none for simulated code. */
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
