/**
 * Distinguishes simulated code, including its asynchronous continuations, from other code in the
 * same process.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import type { KeyTranslation } from "../../engine/client/ports.ts";
import { overrideHost } from "../../runtime/client/override.ts";
import { backUpToNowhere } from "../../runtime/embedded/backup.ts";
import {
  type ConnectedProcess,
  CONNECTION,
  type SimulatedProcess,
} from "../../sim/frontends/simulation/process.ts";
import { lifeOf } from "../../sim/frontends/simulation/supervisor.ts";
import type { Asked } from "./ambience.ts";
import type { CallStack } from "./callers.ts";
import { databaseKeys } from "./database-keys.ts";

export interface Inside {
  /** The simulated process that runs the code. */
  readonly process: SimulatedProcess;
  /** Handles intercepted calls. */
  readonly asked: Asked;
  /** Identifies the simulation. */
  readonly simulation: object;
  /** Fails the run with an error that nothing has caught. False if the run is over. */
  readonly uncaught: (error: unknown) => boolean;
  /** Fails the run because of the current call, and returns the error unless the run is over. */
  readonly refuse: (problem: string) => Error | undefined;
  /** Where the program has made the client's call that is running. */
  readonly stack?: CallStack;
}

/** Holds nothing outside of simulations. */
export const inside: AsyncLocalStorage<Inside> = new AsyncLocalStorage();

/**
 * Runs `act` for the calling process, and never settles once that has crashed. Otherwise the code
 * of a crashed process could go on with the clock or the clients of another one.
 */
export async function unlessCrashed<T>(act: () => Promise<T>): Promise<T> {
  const life = lifeOf(inside.getStore()?.process);
  const hasCrashed = (): boolean => life?.hasCrashed === true;
  if (hasCrashed()) await new Promise(() => undefined);
  try {
    return await act();
  } finally {
    if (hasCrashed()) await new Promise(() => undefined);
  }
}

/** For each simulation, the embedded databases in the order in which they were first opened. */
const databases = new WeakMap<object, (string | undefined)[]>();

overrideHost(() => {
  const here = inside.getStore();
  if (here === undefined) return undefined;
  const { ports, endpoints, keyspaces } = (here.process as ConnectedProcess)[CONNECTION];
  const keysOfDatabase = (name: string | undefined): KeyTranslation => {
    const opened = databases.get(here.simulation) ?? [];
    databases.set(here.simulation, opened);
    const isKnown = name !== undefined && opened.includes(name);
    return databaseKeys(isKnown ? opened.indexOf(name) : opened.push(name) - 1);
  };
  return { ports, endpoints, keyspace: keyspaces[0], keysOfDatabase, backUp: backUpToNowhere };
});
