/** The activities of one run, and the wrapper through which a method's calls become steps. */
import type { Cluster } from "../../client/core/routing/cluster.ts";
import { connectionOf } from "../../client/core/connection.ts";
import { clientOfCaller } from "../../client/node/override.ts";
import { publishedOf } from "../../sim/checkers/published-state.ts";
import type { World } from "../../sim/kernel/world.ts";
import type { CallStack } from "../callers.ts";
import { inside, unlessCrashed } from "../context.ts";
import { type Activity, isWrite, MAX_STEPS, type ReadWindow, type Step } from "./activity.ts";
import { errorText } from "./text.ts";
import type { Watching } from "./watches.ts";

/** Beyond this number, half are forgotten, old reads first. */
const MAX_ACTIVITIES = 20_000;

const EARLIER_OBJECT =
  "uses a transaction, snapshot, scan or watch of an earlier simulation; begin it anew in each one";
const CLIENT_IN_INVARIANT = "uses a client, but an invariant must read from its snapshot";

export class Recording {
  readonly world: World;
  activities: Activity[] = [];
  readonly watches: Watching[] = [];
  /** The guard's name for this simulation, once its program has ended. */
  ended: object | undefined;
  #order = 0;
  /** An error passes through several calls, and is shown at the innermost. */
  readonly #shownErrors = new WeakMap<object, Activity | undefined>();

  constructor(world: World) {
    this.world = world;
  }

  begin(kind: Activity["kind"], process: string, target: object, stack?: CallStack): Activity {
    const activity: Activity = {
      kind,
      process,
      cluster: connectionOf(target) as Cluster | undefined,
      begunUs: this.world.timeUs,
      steps: [],
      omittedSteps: 0,
      stack,
      startTimestamps: [],
      state: "open",
      last: this.#now(),
    };
    if (this.activities.push(activity) > MAX_ACTIVITIES) this.#forget();
    return activity;
  }

  add(activity: Activity, step: Step): void {
    activity.last = this.#now();
    if (activity.steps.length === MAX_STEPS) activity.omittedSteps += 1;
    else activity.steps.push({ step, timeUs: this.world.timeUs });
  }

  setState(activity: Activity, state: Activity["state"]): void {
    activity.state = state;
    activity.last = this.#now();
  }

  /** True only the first time that it is asked about an error, which `activity` then shows. */
  isNewError(error: unknown, activity?: Activity): boolean {
    if (typeof error !== "object" || error === null) return true;
    if (this.#shownErrors.has(error)) return false;
    this.#shownErrors.set(error, activity);
    return true;
  }

  addError(activity: Activity, what: string, error: unknown): void {
    activity.hasFailed = true;
    if (typeof error === "object" && error !== null) this.#shownErrors.set(error, activity);
    this.add(activity, { type: "remark", text: () => `${what} threw ${errorText(error)}` });
  }

  /** The error may have come from a transaction of the library, which no report shows. */
  addFailedCall(process: string, stack: CallStack, what: string, error: unknown): void {
    if (this.ended !== undefined) return;
    const failedIn = this.#shownErrors.get(error as object);
    const activity = Object.assign(this.begin("call", process, {}, stack), { failedIn });
    this.addError(activity, what, error);
  }

  /** Call it when a read begins, and its result when the read has ended. */
  window(readTs: bigint | undefined): () => ReadWindow {
    if (readTs !== undefined) return () => [readTs, readTs];
    const published = publishedOf(this.world);
    const from = published.issuedTs;
    // An asynchronous commit may take the timestamp after the last one that was issued.
    return () => [from, published.issuedTs + 1n];
  }

  /** Replaces an asynchronous method of one object. `around` must call `proceed` at once. */
  wrap<Args extends unknown[], Result>(
    target: object,
    method: string,
    around: (proceed: (...args: Args) => Promise<Result>, ...args: Args) => Promise<Result>,
  ): void {
    replace<Args, Promise<Result>>(target, method, (proceed, ...args) => {
      const here = inside.getStore();
      if (this.ended === undefined || here === undefined)
        return unlessCrashed(() => around(proceed, ...args));
      const error = here.refuse(
        here.simulation === this.ended ? CLIENT_IN_INVARIANT : EARLIER_OBJECT,
      );
      return error === undefined ? proceed(...args) : Promise.reject(error);
    });
  }

  #forget(): void {
    const isKept = ({ steps }: Activity, index: number): boolean =>
      index > 0.75 * MAX_ACTIVITIES || steps.some(({ step }) => isWrite(step));
    this.activities = this.activities.filter(isKept).slice(-MAX_ACTIVITIES / 2);
  }

  #now(): Activity["last"] {
    const { timeUs, trace } = this.world;
    return { timeUs, lines: trace.lines.length, order: (this.#order += 1) };
  }
}

/** Gives one object its own version of a method of its class. */
export function replace<Args extends unknown[], Result>(
  target: object,
  method: string,
  around: (proceed: (...args: Args) => Result, ...args: Args) => Result,
): void {
  const methods = Object.getPrototypeOf(target) as Record<string, (...args: Args) => Result>;
  const proceed = (...args: Args): Result => methods[method]!.apply(target, args);
  const value = (...args: Args): Result => {
    const own = clientOfCaller(target) as typeof methods;
    return own === target ? around(proceed, ...args) : own[method]!(...args);
  };
  Object.defineProperty(target, method, { value, writable: true, configurable: true });
}
