/**
 * Tests a shop as the manual shows, with the bundle of a build, and prints CPU-seconds as JSON.
 * Arguments: root, runs.
 */
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import fc from "fast-check";
import type { Transaction } from "../../engine/client/txn/transaction.ts";
import type { SimulatedProcess, Simulation } from "../../simhost/simulation/index.ts";

const [root = "", runs] = process.argv.slice(2);
const load = (name: string): Promise<unknown> =>
  import(pathToFileURL(join(root, `dist/runtime/bundle/${name}.js`)).href);
const { simulate } = (await load(
  "simulation",
)) as typeof import("../../simhost/simulation/index.ts");
const { arbitraryScenario, shrinkFaults } = (await load(
  "arbitrary",
)) as typeof import("../../simhost/simulation/arbitrary.ts");

const STOCK = 3;
const SHRUNK_SEEDS = [1, 2, 3];

type Isolation = "snapshot" | "serializable";

async function countOrders(t: Transaction): Promise<number> {
  let count = 0;
  for await (const _ of t.scan({ prefix: "order/" })) count += 1;
  return count;
}

async function order(
  own: SimulatedProcess,
  pauses: readonly number[],
  isolation: Isolation,
): Promise<void> {
  for (const [i, ms] of pauses.entries()) {
    await own.sleep(ms);
    const body = async (t: Transaction): Promise<void> => {
      if ((await countOrders(t)) >= STOCK) return;
      for (const table of ["order", "job"]) await t.put(`${table}/${own.name}/${i}`, "placed");
    };
    await own.txn.transaction(body, { isolation }).catch(() => undefined);
  }
}

async function ship({ txn, sleep }: SimulatedProcess): Promise<never> {
  const body = async (t: Transaction): Promise<void> => {
    for await (const { key } of t.scan({ prefix: "job/", limit: 1 })) await t.delete(key);
  };
  for (;;) {
    await txn.transaction(body).catch(() => undefined);
    await sleep(250);
  }
}

const anyPauses = fc.array(fc.constantFrom(0, 100, 1000), { minLength: 1, maxLength: 5 });

/** Two customers order, and a worker polls. Snapshot isolation lets them order too much. */
const propertyOf = (isolation: Isolation) =>
  fc.asyncProperty(
    arbitraryScenario(),
    fc.tuple(anyPauses, anyPauses),
    async (world, customers) => {
      await simulate(async (sim: Simulation) => {
        void sim.process(ship, { restart: true });
        await Promise.all(
          customers.map((pauses) => sim.process((own) => order(own, pauses, isolation))),
        );
        await sim.heal();
        if ((await sim.txn.transaction(countOrders)) > STOCK) throw new Error("too many orders");
      }, world);
    },
  );

async function cpuSecondsOf(work: () => Promise<unknown>): Promise<number> {
  const before = process.cpuUsage();
  await work();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1e6;
}

const passing = await cpuSecondsOf(() =>
  fc.assert(propertyOf("serializable"), { seed: 1, numRuns: Number(runs) }),
);
let shrinking = 0;
for (const seed of SHRUNK_SEEDS) {
  const property = propertyOf("snapshot");
  const { counterexamplePath: path } = await fc.check(property, { seed, endOnFailure: true });
  if (path === null) throw new Error(`seed ${seed} does not find the write skew`);
  shrinking += await cpuSecondsOf(async () =>
    shrinkFaults(await fc.check(property, { seed, path })).catch(() => undefined),
  );
}
console.log(
  JSON.stringify({
    [`${runs} passing runs`]: passing,
    [`shrinking ${SHRUNK_SEEDS.length} failures`]: shrinking,
  }),
);
