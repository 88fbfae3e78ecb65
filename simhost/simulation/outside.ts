/**
 * Detects simulated code that is resumed by real I/O or a real timer, whose timing no seed
 * controls. In each turn of the event loop, code woken by a simulated event runs first. Real
 * callbacks follow, announced by `async_hooks`; any further progress of the simulation was caused
 * by one of them.
 */
import { AsyncResource, createHook, executionAsyncResource } from "node:async_hooks";
import { setImmediate } from "node:timers";
import { types } from "node:util";
import { type Caller, findCaller } from "./callers.ts";
import { inside } from "./context.ts";

/** A counter of the simulated code's progress. */
export type Steps = () => number;

/** Captured at load time, before a trap replaces it. */
const afterThisTurn = setImmediate;

/** A real asynchronous operation started by simulated code. */
export interface Begun {
  /** See `Inside.simulation`. */
  readonly simulation: object;
  readonly call: Caller;
  /** True once a callback has run. */
  isBack: boolean;
}

/** The map's keys are the ids of `async_hooks`. */
const begun = new Map<number, Begun>();
/** The operation whose callback is running, if simulated code started it. */
let back: Begun | undefined;
const watching = new Set<Turns>();

/** Promises are of no interest here. Releases of Node.js without this option report them anyway. */
const WITHOUT_PROMISES = { trackPromises: false };

const hook = createHook({
  ...WITHOUT_PROMISES,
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
  // Node does not export the class of ticks, and in older releases they are plain objects.
  resource.constructor?.name === "TickObject" ||
  resource.constructor?.name === "Object";

/** The turns of the event loop that one simulation takes; its code has this as `simulation`. */
export class Turns {
  readonly #found: (call: Caller | undefined) => void;
  /** The progress counter; undefined between turns. */
  #steps: Steps | undefined;
  /** Its value when the last callback started. */
  #seen: number | undefined;

  /** `found` receives the real call that resumed the code, if known. */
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

  /** Waits for the next turn. */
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

  /** Called before each callback; `call` belongs to the previous one. */
  look(call: Caller | undefined): void {
    const steps = this.#steps?.();
    if (this.#seen !== undefined && steps !== this.#seen) this.#found(call);
    this.#seen = steps;
  }

  /** The latest pending real operation, or else the latest completed one. */
  lastBegun(): Begun | undefined {
    const own = [...begun.values()].filter(({ simulation }) => simulation === this);
    return own.findLast(({ isBack }) => !isBack) ?? own.at(-1);
  }
}
