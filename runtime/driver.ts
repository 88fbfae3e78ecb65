/**
 * The loop of one state machine. The inputs of one turn of the event loop go into one step, whose
 * effects are then performed in order. One disk write therefore serves all requests of a turn, from
 * all connections.
 *
 * By default steps run in the check phase (`setImmediate`), which comes right after all sockets and
 * files that were ready have been read; a microtask would run after the first of them.
 */
import type { Now } from "../engine/base/time.ts";
import { WriteGroup } from "../engine/service/write-group.ts";
import { readClocks } from "./clock.ts";
import { TickTimer } from "../engine/service/tick-timer.ts";
import { TIMERS } from "./timers.ts";

export interface Machine<State, Input, Effect> {
  readonly step: (
    state: State,
    now: Now,
    inputs: readonly Input[],
  ) => { readonly state: State; readonly effects: readonly Effect[] };
}

/** For a node that shares its thread with an application. */
export interface Pacing {
  /** Runs `turn` later, never within the call. The owner then also pushes the periodic ticks. */
  readonly schedule?: ((turn: () => void) => void) | undefined;
}

export interface DriverOptions<State, Input, Effect> extends Pacing {
  readonly machine: Machine<State, Input, Effect>;
  readonly state: State;
  /** The effects of opening the state machine. They are performed before the first step. */
  readonly effects: readonly Effect[];
  readonly perform: (effect: Effect) => void;
  readonly tick: Input;
  readonly tickMs: number;
  /** For a machine that needs fewer ticks while it is idle; see `TickTimerPorts`. */
  readonly skipping?: {
    readonly skippable: (state: State) => number;
    readonly tick: (skipped: number) => Input;
  };
  /** Whether `count` inputs given to `pushGrouped` wait for a later step, and how long at most. */
  readonly grouping?: {
    readonly holds: (state: State, count: number) => boolean;
    readonly maxMs: number;
  };
  /** Runs before the step of each turn, and may push inputs. True asks for another turn. */
  readonly admit?: () => boolean;
  /**
   * Called if an assertion has failed or an effect has thrown. The driver has stopped.
   */
  readonly failed: (error: unknown) => void;
}

export interface Driver<State, Input> {
  /** Queues an input for the step at the end of this turn. */
  readonly push: (input: Input) => void;
  /** Queues an input that may wait for others of its kind, in order; see `grouping`. */
  readonly pushGrouped: (input: Input) => void;
  /**
   * Queues an input for a second step of the next turn, so that the replies to what has arrived by
   * then do not wait for the long work that it starts.
   */
  readonly defer: (input: Input) => void;
  /** Queues the inputs of `pushGrouped` for the next step. */
  readonly releaseGroup: () => void;
  /** Schedules a turn, even without inputs. */
  readonly wake: () => void;
  start(): void;
  /** Takes no more inputs and makes no more steps. */
  stop(): void;
  readonly isStopped: boolean;
  readonly state: State;
  /** For a transition between two steps, which has no effects. */
  replaceState(state: State): void;
  /** Counts for the metrics. */
  readonly counts: DriverCounts;
}

export interface DriverCounts {
  steps: number;
  inputs: number;
  effects: number;
  /** Milliseconds spent in steps and in performing effects. */
  busyMs: number;
}

export function createDriver<State, Input, Effect>(
  options: DriverOptions<State, Input, Effect>,
): Driver<State, Input> {
  const { machine, perform, grouping, skipping } = options;
  const counts: DriverCounts = { steps: 0, inputs: 0, effects: 0, busyMs: 0 };
  let state = options.state;
  let queue: Input[] = [];
  const deferred: Input[] = [];
  const group = new WriteGroup<Input>({
    timers: TIMERS,
    maxMs: grouping?.maxMs ?? 0,
    holds: (count) => grouping?.holds(state, count) === true,
    push: (input) => push(input),
  });
  const ticks = new TickTimer({
    timers: TIMERS,
    tickMs: options.tickMs,
    skippable: () => skipping?.skippable(state) ?? 0,
    tick: (skipped) => push(skipping?.tick(skipped) ?? options.tick),
  });
  let scheduled = false;
  let stopped = false;

  const stop = (): void => {
    stopped = true;
    queue = [];
    group.take();
    ticks.stop();
  };

  const turn = (): void => {
    const isBusy = admit();
    scheduled = false;
    const inputs = queue;
    queue = [];
    run(inputs);
    // The grouped inputs get their own step, because the previous step has completed what they
    // waited for.
    if (group.isDue()) run(group.take());
    if (isBusy) schedule();
  };

  const admit = (): boolean => {
    try {
      return !stopped && options.admit?.() === true;
    } catch (error) {
      stop();
      options.failed(error);
      return false;
    }
  };

  const pushGrouped = (input: Input): void => {
    if (!stopped) group.add(input);
  };

  const run = (inputs: readonly Input[]): void => {
    if (stopped || inputs.length === 0) return;
    const now = readClocks();
    try {
      const next = machine.step(state, now, inputs);
      state = next.state;
      performAll(next.effects);
    } catch (error) {
      stop();
      options.failed(error);
    }
    ticks.stepped(now.monotonicMs);
    counts.steps += 1;
    counts.inputs += inputs.length;
    counts.busyMs += performance.now() - now.monotonicMs;
  };

  const performAll = (effects: readonly Effect[]): void => {
    counts.effects += effects.length;
    for (const effect of effects) {
      // A `stop` effect cancels the remaining effects.
      if (stopped) return;
      perform(effect);
    }
  };

  const push = (input: Input): void => {
    if (stopped) return;
    queue.push(input);
    schedule();
  };

  const schedule = (): void => {
    if (scheduled) return;
    scheduled = true;
    (options.schedule ?? setImmediate)(turn);
  };

  const defer = (input: Input): void => {
    if (deferred.push(input) > 1) return;
    schedule();
    setImmediate(() => run(deferred.splice(0)));
  };

  return {
    push,
    pushGrouped,
    defer,
    releaseGroup: group.release,
    wake: schedule,
    stop,
    counts,
    get state() {
      return state;
    },
    get isStopped() {
      return stopped;
    },
    replaceState(next) {
      state = next;
    },
    start() {
      try {
        performAll(options.effects);
      } catch (error) {
        stop();
        options.failed(error);
      }
      if (options.schedule === undefined) ticks.fire();
      else push(options.tick);
    },
  };
}
