/** What must hold of the service, whatever happens around it. */
import * as fc from "fast-check";
import type { Snapshot } from "rutile/client";
import { simulate, type SimulatedProcess, type Simulation } from "rutile/sim";
import { arbitraryScenario } from "rutile/sim/fast-check";

const STOCK = 30;

const setup = ({ txn }: Simulation) => txn.put("stock/ring", `${STOCK}`);

async function invariant(snapshot: Snapshot): Promise<void> {
  let sold = 0;
  for await (const _ of snapshot.scan({ prefix: "order/" })) sold += 1;
  const left = Number(new TextDecoder().decode(await snapshot.get("stock/ring")));
  if (sold + left > STOCK) throw new Error(`${sold} of ${STOCK} rings are sold, ${left} left`);
}

export function neverOversold(service: string): fc.Property<unknown> {
  const customer = async ({ name, txn, load }: SimulatedProcess, orders: number) => {
    const { checkout } = await load<typeof import("./checkout.js")>(service);
    for (let i = 1; i <= orders; i++) await checkout(txn, "ring", `${name}/${i}`).catch(String);
  };
  const anyCustomers = fc.array(fc.integer({ min: 1, max: 5 }), { minLength: 1, maxLength: 3 });
  return fc.property(arbitraryScenario(), anyCustomers, async (world, customers) => {
    await simulate(
      (sim) => Promise.all(customers.map((orders) => sim.process((p) => customer(p, orders)))),
      { ...world, setup, invariant },
    );
  });
}
