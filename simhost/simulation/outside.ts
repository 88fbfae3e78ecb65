/**
 * Finds out when simulated code goes on because something real has come back: a file, a socket, a
 * timer. When that is, no seed decides.
 *
 * The simulation lets its code go on by a turn of the event loop. All that an event has woken runs
 * first. Callbacks of real things follow, each announced by `async_hooks`; if the simulation has
 * then got on, that was their doing. Loggers and the like may come and go.
 */
import { AsyncResource, createHook, executionAsyncResource } from "node:async_hooks";
import { setImmediate } from "node:timers";
import { types } from "node:util";
import { type Caller, findCaller } from "./callers.ts";
import { inside } from "./context.ts";

/** Grows with whatever simulated code does. */
export type Steps = () => number;

/** Taken out of its module at once: there is a trap in its place while a simulation runs. */
const afterThisTurn = setImmediate;

/** Something real that simulated code has begun. */
export interface Begun {
  /** As in `Inside`. */
  readonly simulation: object;
  readonly call: Caller;
  /** Whether it has called back, be it for the last time or not. */
  isBack: boolean;
}

/** By their ids in `async_hooks`. */
const begun = new Map<number, Begun>();
/** Whose callback runs; undefined where no simulated code has begun it. */
let back: Begun | undefined;
const watching = new Set<Turns>();

const hook = createHook({
  init(id, type, trigger, resource) {
    if (type === "PROMISE" || isInner(resource)) return;
    const here = inside.getStore();
    if (here === undefined) return;
    // One call may take several steps, as to open a file, to read it and to close it.
    const call = (back ?? begun.get(trigger))?.call ?? findCaller();
    begun.set(id, { simulation: here.simulation, call, isBack: false });
  },
  before(id) {
    if (isInner(executionAsyncResource())) return;
    for (const turns of watching) turns.look(back?.call);
    back = begun.get(id);
    if (back !== undefined) back.isBack = true;
  },
});

/** Promises, ticks and whatever a program calls a resource run on behalf of something else. */
const isInner = (resource: object): boolean =>
  types.isPromise(resource) ||
  resource instanceof AsyncResource ||
  // Ticks are plain objects, of another realm than this one in some test runners.
  resource.constructor?.name === "Object";

/** The turns of the event loop that one simulation takes; its code has this as `simulation`. */
export class Turns {
  readonly #found: (call: Caller | undefined) => void;
  /** Those of the present turn; undefined between turns. */
  #steps: Steps | undefined;
  /** How many there were when the last callback began. */
  #seen: number | undefined;

  /** `found` is told of what has made the simulated code go on, where it is known. */
  constructor(found: (call: Caller | undefined) => void) {
    this.#found = found;
    if (watching.size === 0) {
      back = undefined;
      hook.enable();
    }
    watching.add(this);
  }

  end(): void {
    watching.delete(this);
    for (const [id, { simulation }] of begun) if (simulation === this) begun.delete(id);
    if (watching.size === 0) hook.disable();
  }

  /** The next one. */
  next(steps: Steps): Promise<void> {
    this.#steps = steps;
    this.#seen = undefined;
    return new Promise((resolve) => {
      afterThisTurn(() => {
        this.#steps = undefined;
        this.#seen = undefined;
        resolve();
      });
    });
  }

  /** Before a callback begins; `call` is what the last one has answered. */
  look(call: Caller | undefined): void {
    const steps = this.#steps?.();
    if (this.#seen !== undefined && steps !== this.#seen) this.#found(call);
    this.#seen = steps;
  }

  /**
   * The last real thing that the simulated code has begun, of those that are not back if any is.
   */
  lastBegun(): Begun | undefined {
    const own = [...begun.values()].filter(({ simulation }) => simulation === this);
    return own.findLast(({ isBack }) => !isBack) ?? own.at(-1);
  }
}
