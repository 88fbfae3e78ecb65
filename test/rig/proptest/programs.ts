/** Small programs and calm worlds for the tests of `rutile/sim`. */
import { simulate, type Simulation, SimulationError, type SimulationOptions } from "rutile/sim";

export const CALM: SimulationOptions = { seed: 7, faults: [], members: 1, settings: "usual" };
export const SMALL: SimulationOptions = { ...CALM, stores: 1 };

/** A little work by two processes. */
export async function count(simulation: Simulation): Promise<number> {
  const worker = async ({ txn, sleep, below }: typeof simulation): Promise<void> => {
    for (let i = 0; i < 3; i++) {
      await txn.transaction(async (t) => {
        const before = Number(new TextDecoder().decode(await t.get("count")));
        await t.put("count", String(before + 1));
      });
      await sleep(below(100));
    }
  };
  await Promise.all([
    simulation.process((process) => worker({ ...simulation, ...process })),
    worker(simulation),
  ]);
  const value = await simulation.txn.transaction((t) => t.get("count"));
  return Number(new TextDecoder().decode(value));
}

/** What the simulation rejects with. */
export async function failureOf(
  body: (simulation: Simulation) => Promise<unknown>,
  options: SimulationOptions = CALM,
): Promise<SimulationError> {
  try {
    await simulate(body, options);
  } catch (error) {
    if (error instanceof SimulationError) return error;
    throw error;
  }
  throw new Error("the simulation did not fail");
}
