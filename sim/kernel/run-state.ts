/** State and events that belong to one run. Modules declare their own, so `World` lists none. */
import { failSimulator } from "./simulator-error.ts";
import type { World } from "./world.ts";

/** Returns a module's mutable state in a run. */
export type PerRun<State> = (world: World) => State;

/** Declares state that each run creates at its first use. */
export function perRun<State extends object>(create: (world: World) => State): PerRun<State> {
  const get = (world: World): State => {
    let state = world.moduleStates.get(get) as State | undefined;
    if (state === undefined) {
      state = create(world);
      world.moduleStates.set(get, state);
    }
    return state;
  };
  return get;
}

export type Listener<Args extends unknown[]> = (world: World, ...args: Args) => void;

export type EventType<Args extends unknown[]> = PerRun<{ listeners: readonly Listener<Args>[] }>;

export const eventType = <Args extends unknown[]>(): EventType<Args> =>
  perRun(() => ({ listeners: [] }));

/** Subscribes to an event. Returns a function that unsubscribes. */
export function on<Args extends unknown[]>(
  world: World,
  type: EventType<Args>,
  listener: NoInfer<Listener<Args>>,
): () => void {
  const state = type(world);
  state.listeners = [...state.listeners, listener];
  return () => {
    state.listeners = state.listeners.filter((other) => other !== listener);
  };
}

/** Calls the current listeners synchronously, in the order in which they subscribed. */
export function emit<Args extends unknown[]>(
  world: World,
  type: EventType<Args>,
  ...args: NoInfer<Args>
): void {
  try {
    for (const listener of type(world).listeners) listener(world, ...args);
  } catch (error) {
    failSimulator(world, error);
    if (world.checks.error !== undefined) throw world.checks.error;
  }
}
