/**
 * Tells code that runs in a simulation from all other code of the same process: test runners, other
 * tests, whoever else is at work meanwhile. What it begins belongs to it, whenever that goes on.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { overrideClients } from "../../runtime/client/override.ts";
import type { SimulatedProcess } from "../../sim/simulation/process.ts";
import type { Asked } from "./ambience.ts";

export interface Inside {
  /** Whose code it is. */
  readonly process: SimulatedProcess;
  /** Told of what it asks the real world. */
  readonly asked: Asked;
  /** The same for all code of one simulation, and for no other. */
  readonly simulation: object;
}

/** Holds nothing outside of simulations. */
export const inside: AsyncLocalStorage<Inside> = new AsyncLocalStorage();

overrideClients(() => inside.getStore()?.process);
