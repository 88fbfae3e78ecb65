/**
 * Detects simulated code that is resumed by real I/O or a real timer, whose timing no seed
 * controls. In each turn of the event loop, code woken by a simulated event runs first. Real
 * callbacks follow, announced by `async_hooks`; any further progress of the simulation was caused
 * by one of them.
 */
import { AsyncResource, createHook, executionAsyncResource } from "node:async_hooks";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { Socket } from "node:net";
import { setImmediate } from "node:timers";
import { types } from "node:util";
import { type Caller, findCaller } from "./callers.ts";
import { type Inside, inside } from "./context.ts";
import { type Computation, interceptComputation } from "./pool.ts";
import { makeVirtual } from "./virtual.ts";

/** A counter of the simulated code's progress. */
export type Steps = () => number;

/** Captured at load time, before a trap replaces it. */
const afterThisTurn = setImmediate;

/** A real asynchronous operation started by simulated code. */
export interface Begun {
  /** See `Inside.simulation`. */
  readonly simulation: object;
  readonly call: Caller;
  readonly resource: { readonly hasRef?: () => boolean };
  /** True once a callback has run. */
  isBack: boolean;
}

/** The map's keys are the ids of `async_hooks`. */
const begun = new Map<number, Begun>();
/** The operation whose callback is running, if simulated code started it. */
let back: Begun | undefined;
const watching = new Set<Turns>();

const isTimer = (type: string): boolean => type === "Timeout" || type === "Immediate";
const isTimerOfMock = ({ isInMock = false }: Inside, call: Caller): boolean =>
  (isInMock || call.isHttpMock) && /set(?:Timeout|Immediate)/.test(call.called);
const CONNECTING = ["GETADDRINFOREQWRAP", "TCPCONNECTWRAP", "PIPECONNECTWRAP"];
const PASSED_ON =
  "uses a real connection from a mock of fetch(); let the mock answer every request";

const SENDING = "undici:client:sendHeaders";

/** A request may use a connection from before the run. The socket of a mock has no descriptor. */
function refuseRealRequest(message: unknown): void {
  const { _handle: handle } = (message as { socket: { _handle?: { fd: number } } }).socket;
  const here = inside.getStore();
  if (here?.isInMock === true && (handle?.fd ?? -1) >= 0) here.refuse(PASSED_ON);
}

function computationsOfCaller(): Computation[] | undefined {
  const turns = inside.getStore()?.simulation as Turns;
  return watching.has(turns) ? turns.computations : undefined;
}

const hook = createHook({
  trackPromises: false,
  init(id, type, trigger, resource) {
    if (isInner(resource)) return;
    const here = inside.getStore();
    if (here === undefined || interceptComputation(type, resource, computationsOfCaller)) return;
    // A virtual timeout could end the wait for the answer, and the run would pass.
    if (here.isInMock === true && CONNECTING.includes(type)) here.refuse(PASSED_ON);
    if (isTimer(type) && isTimerOfMock(here, findCaller()))
      return makeVirtual(resource, here.process);
    // One call may take several steps, as to open a file, to read it and to close it.
    const call = (back ?? begun.get(trigger))?.call ?? findCaller();
    begun.set(id, { simulation: here.simulation, call, resource, isBack: false });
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
  isHttpParser(resource) ||
  // Node does not export the class of ticks, and in Node 26.1 they are plain objects.
  resource.constructor?.name === "TickObject" ||
  resource.constructor?.name === "Object";

/**
 * An HTTP parser gets its bytes from a stream, which has its own callbacks if it is a real socket.
 * Only the parser of a server reads a real socket by itself.
 */
function isHttpParser(resource: object): boolean {
  const name = resource.constructor?.name;
  if (name !== "HTTPServerAsyncResource") return name === "HTTPClientAsyncResource";
  return !((resource as { readonly socket?: unknown }).socket instanceof Socket);
}

/** The turns of the event loop that one simulation takes; its code has this as `simulation`. */
export class Turns {
  readonly computations: Computation[] = [];
  readonly #found: (call: Caller | undefined) => void;
  /** The progress counter; undefined between turns. */
  #steps: Steps | undefined;
  /** The value of the progress counter when the last callback started. */
  #seen: number | undefined;

  /** `found` receives the real call that resumed the code, if known. */
  constructor(found: (call: Caller | undefined) => void) {
    this.#found = found;
    if (watching.size === 0) {
      back = undefined;
      hook.enable();
      subscribe(SENDING, refuseRealRequest);
    }
    watching.add(this);
  }

  end(): void {
    watching.delete(this);
    for (const [id, { simulation }] of begun) if (simulation === this) begun.delete(id);
    if (watching.size > 0) return;
    hook.disable();
    unsubscribe(SENDING, refuseRealRequest);
  }

  /** Waits until the code can do nothing more without a simulated event. */
  async next(steps: Steps): Promise<void> {
    await this.#turn(steps);
    while (this.computations.length > 0) {
      [this.#steps, this.#seen] = [steps, steps()];
      const tell = await this.computations.shift()!;
      // The result always arrives in a turn of its own, however early the pool has finished.
      await new Promise((resolve) => afterThisTurn(resolve));
      tell();
      await this.#turn(steps);
    }
  }

  #turn(steps: Steps): Promise<void> {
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

  /**
   * The latest pending real operation, or else the latest completed one. Node waits for none that
   * is unreferenced, such as the timer of its `Date` header.
   */
  lastBegun(): Begun | undefined {
    const own = [...begun.values()].filter(
      ({ simulation, resource }) => simulation === this && resource.hasRef?.() !== false,
    );
    return own.findLast(({ isBack }) => !isBack) ?? own.at(-1);
  }
}
