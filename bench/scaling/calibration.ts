/** Compares the simulated costs with those of real processes, and measures PD's limit. */
import { setTimeout as sleep } from "node:timers/promises";
import { Key } from "../../engine/base/bytes.ts";
import type { TxnClient } from "../../client/index.ts";
import type { Cluster } from "../cluster/rutile.ts";
import { rangeStarts, spreadRegions } from "../cluster/spread.ts";
import { printTable } from "../measure.ts";
import {
  Callers,
  CALLERS_PER_CLIENT,
  keyOf,
  type Load,
  type Measurement,
  OPERATIONS,
  ROWS,
  sum,
} from "./loads.ts";
import { FIRST_STORES, measureFor, withRealCluster } from "./real.ts";
import { SimulatedCluster } from "./simulated.ts";

const LOADS: readonly Load[] = OPERATIONS.map((operation) => ({ operation, keys: "uniform" }));
const REGIONS = [1, FIRST_STORES];
const NO_SPLITS = "[split]\nqps-threshold = 0\nbyte-threshold = 0\n";
const TIMESTAMP_CLIENTS = 32;

export async function calibrate(seconds: number): Promise<void> {
  const real = await measureReal(seconds);
  const simulated = await measureSimulated();
  const errors: number[] = [];
  const compare = (realUs: number, simulatedUs: number): readonly string[] => {
    const percent = 100 * (simulatedUs / realUs - 1);
    errors.push(Math.abs(percent));
    return [realUs.toFixed(0), simulatedUs.toFixed(0), `${percent.toFixed(0)} %`];
  };
  const names = REGIONS.flatMap((count) => OPERATIONS.map((name) => [name, String(count)]));
  printTable(
    [
      "µs an operation",
      "regions",
      "busiest store",
      "simulated",
      "error",
      "all stores",
      "simulated",
      "error",
      "PD",
      "simulated",
    ],
    real.map(({ storeUs, pdUs }, i) => [
      ...names[i]!,
      ...compare(storeUs[0]!, simulated[i]!.storeUs[0]!),
      ...compare(sum(storeUs), sum(simulated[i]!.storeUs)),
      pdUs.toFixed(1),
      simulated[i]!.pdUs.toFixed(1),
    ]),
  );
  const mean = sum(errors) / errors.length;
  console.log(
    `The mean error is ${mean.toFixed(0)} %, the largest ${Math.max(...errors).toFixed(0)} %.`,
  );
}

function measureReal(seconds: number): Promise<readonly Measurement[]> {
  return withRealCluster({ storeConfig: NO_SPLITS }, async (cluster, connect) => {
    const clients = connect(FIRST_STORES);
    const results: Measurement[] = [];
    for (const regions of REGIONS) {
      if (regions > 1)
        await spreadRegions(
          cluster,
          rangeStarts(ROWS, regions).map((row) => Key(keyOf(row))),
        );
      for (const load of LOADS) {
        const callers = new Callers(clients, CALLERS_PER_CLIENT, load, Math.random);
        await sleep(1000 * seconds);
        results.push(await measureFor(cluster, callers, seconds));
        await callers.stop();
      }
    }
    await printTimestampLimit(cluster, connect(TIMESTAMP_CLIENTS), seconds);
    return results;
  });
}

/** Each client has one caller, so no two timestamps share a request. */
async function printTimestampLimit(
  cluster: Cluster,
  clients: readonly TxnClient[],
  seconds: number,
): Promise<void> {
  const counts = { succeeded: 0, failed: 0 };
  const untilMs = performance.now() + 2000 * seconds;
  const calling = clients.map(async (client) => {
    for (; performance.now() < untilMs; counts.succeeded++) await client.timestamp();
  });
  const measuring = sleep(1000 * seconds).then(() => measureFor(cluster, counts, seconds));
  const [{ pdUs }] = await Promise.all([measuring, ...calling]);
  console.log(
    `A request for timestamps takes PD ${pdUs.toFixed(0)} µs, so ${Math.round(1e6 / pdUs)} a second fill its core.`,
  );
}

async function measureSimulated(): Promise<readonly Measurement[]> {
  const cluster = new SimulatedCluster({ stores: FIRST_STORES, nodes: 0, seed: "1" });
  await cluster.growTo(FIRST_STORES);
  const results: Measurement[] = [];
  for (const regions of REGIONS) {
    if (regions > 1) await cluster.spread({ operation: "inserts", keys: "uniform" });
    if (cluster.regions !== regions) throw new Error(`${cluster.regions} regions, not ${regions}`);
    for (const load of LOADS) results.push(await cluster.capacity(load));
  }
  return results;
}
