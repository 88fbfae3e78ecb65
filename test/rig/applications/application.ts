/** The shape of an application under test, and the helpers that all of them use. */
import type * as fc from "fast-check";
import { ClientError } from "../../../client/index.ts";
import type { SimulatedProcess, Simulation } from "../../../proptest/index.ts";

export interface Bug {
  readonly id: string;
  readonly description: string;
  /** The public report that the bug is adapted from. */
  readonly source: string;
}

export interface Application {
  readonly name: string;
  readonly bugs: readonly Bug[];
  /** The application's test. It must pass unless `bug` is the id of one of `bugs`. */
  readonly property: (bug?: string) => fc.Property<unknown>;
}

/** Refuses an unknown id, which would otherwise test the correct application. */
export function application<Id extends string, Inputs>(
  name: string,
  bugs: readonly (Bug & { readonly id: Id })[],
  property: (bug: Id | undefined) => fc.Property<Inputs>,
): Application {
  return {
    name,
    bugs,
    property: (id) => {
      const bug = bugs.find((one) => one.id === id);
      if (id !== undefined && bug === undefined) throw new Error(`${name} has no bug ${id}`);
      return property(bug?.id);
    },
  };
}

/** Ignores the errors that faults can cause. */
export function mayFail(error: unknown): undefined {
  if (!(error instanceof ClientError) || error.reason === "misuse") throw error;
  return undefined;
}

export async function retry<T>({ sleep }: SimulatedProcess, call: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await call();
    } catch (error) {
      mayFail(error);
      await sleep(500);
    }
  }
}

/** Waits for the processes. The faults end after three minutes at most, so that retries end too. */
export async function finish(
  sim: Simulation,
  processes: readonly Promise<unknown>[],
): Promise<void> {
  const all = Promise.all(processes);
  await Promise.race([all, sim.sleep(180_000)]);
  await sim.heal();
  await all;
}

export async function list<T>(scan: AsyncIterable<T>): Promise<T[]> {
  const found: T[] = [];
  for await (const entry of scan) found.push(entry);
  return found;
}
