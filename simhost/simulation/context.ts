/**
 * Distinguishes simulated code, including its asynchronous continuations, from other code in the
 * same process.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { overrideClients } from "../../runtime/client/override.ts";
import type { SimulatedProcess } from "../../sim/simulation/process.ts";
import type { Asked } from "./ambience.ts";

export interface Inside {
  /** The simulated process that runs the code. */
  readonly process: SimulatedProcess;
  /** Handles intercepted calls. */
  readonly asked: Asked;
  /** Identifies the simulation. */
  readonly simulation: object;
}

/** Holds nothing outside of simulations. */
export const inside: AsyncLocalStorage<Inside> = new AsyncLocalStorage();

overrideClients((keyspace) => {
  const process = inside.getStore()?.process;
  return keyspace === undefined ? process : process?.keyspace(keyspace);
});
